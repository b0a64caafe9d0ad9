package assent

import (
	"sync"
	"time"
)

const (
	retryTokensMax = 100
	// Lets a client without successes find out that the overload has ended.
	retryTokensPerSecond  = 10
	retryTokensPerSuccess = 0.1
	// A successful retry earns more than its token, so that waiting requests drain quickly once the cluster has
	// capacity.
	retryTokensPerSuccessfulRetry = 1.5
	// The mean wait after an overload, which is what the nodes ask for with Retry-After.
	overloadPause = time.Second
)

// A retryBudget limits a client's retries after the cluster has refused a request for overload, so that they
// cannot multiply the load. Its zero value is full.
type retryBudget struct {
	mu     sync.Mutex
	spent  float64
	filled time.Time
}

func (b *retryBudget) tryTake(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.After(b.filled) {
		b.spent, b.filled = max(0, b.spent-now.Sub(b.filled).Seconds()*retryTokensPerSecond), now
	}
	if b.spent+1 > retryTokensMax {
		return false
	}
	b.spent++
	return true
}

func (b *retryBudget) succeeded(wasRetry bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	tokens := retryTokensPerSuccess
	if wasRetry {
		tokens = retryTokensPerSuccessfulRetry
	}
	b.spent = max(0, b.spent-tokens)
}

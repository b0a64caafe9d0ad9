package assent

import (
	"testing"
	"time"
)

func TestRetryBudgetIsRefilledByTimeAndBySuccesses(t *testing.T) {
	var budget retryBudget
	now := time.Now()
	expect := func(want int) {
		t.Helper()
		got := 0
		for got <= retryTokensMax && budget.tryTake(now) {
			got++
		}
		if got != want {
			t.Fatalf("got %d retries, want %d", got, want)
		}
	}
	expect(100)
	now = now.Add(time.Second)
	expect(10)
	budget.succeeded(true)
	budget.succeeded(true)
	expect(3)
	for range 25 {
		budget.succeeded(false)
	}
	expect(2)
}

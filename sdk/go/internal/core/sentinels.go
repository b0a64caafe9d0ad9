package core

import (
	"sync"
	"sync/atomic"
)

// The failures that a program has created at startup. A function may compare them with ==, so a barrier
// gives a repeat the same value.
var sentinels struct {
	sync.Mutex
	all      []error
	isClosed atomic.Bool
}

const sentinelsMax = 256

// NoteFailure records err until [EndStartup] is called, and returns it.
func NoteFailure(err error) error {
	if sentinels.isClosed.Load() {
		return err
	}
	sentinels.Lock()
	defer sentinels.Unlock()
	if len(sentinels.all) < sentinelsMax {
		sentinels.all = append(sentinels.all, err)
	}
	return err
}

// EndStartup is called by the first barrier call.
func EndStartup() { sentinels.isClosed.Store(true) }

// SentinelsWith returns the recorded failures that have this message.
func SentinelsWith(message string) (found []error) {
	sentinels.Lock()
	defer sentinels.Unlock()
	for _, err := range sentinels.all {
		if err.Error() == message {
			found = append(found, err)
		}
	}
	return found
}

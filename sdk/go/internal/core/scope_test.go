package core

import (
	"runtime"
	"testing"
)

func TestEndWaitsForACallThatNobodyWaitedFor(t *testing.T) {
	var scope Scope
	end, _ := scope.StartBarrier(1)
	go func() {
		// Until End has begun, the number is merely in use.
		for {
			if _, err := scope.StartBarrier(1); err == errEnded {
				end(true)
				return
			}
			runtime.Gosched()
		}
	}()
	if err := scope.End(); err == nil || !scope.barriers[1] {
		t.Fatalf("got %v and %v", err, scope.barriers)
	}
}

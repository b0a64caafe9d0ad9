package assenttest_test

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"

	"assent.example/assent/assenttest"
)

// Linux takes the thread that has started a process for its parent, and Go ends the thread of a goroutine
// that returns while it is locked to it.
func TestTheNodeOutlivesTheThreadOfItsStart(t *testing.T) {
	var node *assenttest.Node
	thread := make(chan int)
	var start func()
	start = func() {
		runtime.LockOSThread()
		// The main thread never ends, so this goroutine keeps it from the next one.
		if syscall.Gettid() == os.Getpid() {
			go start()
			<-t.Context().Done()
			runtime.UnlockOSThread()
			return
		}
		defer func() { thread <- syscall.Gettid() }()
		node = assenttest.Start(t)
	}
	go start()
	for path := fmt.Sprintf("/proc/self/task/%d", <-thread); syscall.Access(path, 0) == nil; {
		runtime.Gosched()
	}
	node.Skip(0)
}

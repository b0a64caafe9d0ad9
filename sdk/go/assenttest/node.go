// Package assenttest starts a real node for a test, and skips its time. It also checks that handlers and
// workflows survive repeats and crashes.
//
// It runs the program that $ASSENT_NODE names, or else assent-node from $PATH.
package assenttest

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

const (
	startTimeout   = time.Minute
	outputBytesMax = 64 << 10
)

var greeting = regexp.MustCompile(`HTTP API +(\S+)/api/dtmsvr\n`)

// A Node is a cluster of one, on free loopback ports and in a temporary folder.
type Node struct {
	// URL is its endpoint, such as http://127.0.0.1:40123.
	URL string

	t testing.TB
	// observer makes the kit's own requests.
	observer   *assent.Client
	reportOnce sync.Once
}

// Start starts a node, and waits until it is ready. Flags are passed to assent-node, such as
// "--participants.signingKeysFile", "keys.json". The node ends with the test. If the test has failed, the
// node's output is logged.
func Start(t testing.TB, flags ...string) *Node {
	t.Helper()
	command := []string{cmp.Or(os.Getenv("ASSENT_NODE"), "assent-node")}
	if slices.Contains([]string{".js", ".cjs", ".mjs"}, filepath.Ext(command[0])) {
		command = []string{"node", command[0]}
	}
	command = append(command, "--dev", "--time-skipping", "--node.dataDir", t.TempDir(),
		"--listen.httpPort", "0", "--listen.grpcPort", "0", "--listen.peerPort", "0")
	cmd := exec.Command(command[0], append(command[1:], flags...)...)
	out := &output{ready: make(chan string, 1)}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = out, out, time.Second
	endWithParent(cmd)
	started, exited := make(chan error), make(chan struct{})
	go func() {
		// The node's parent is this thread, which another goroutine could otherwise end.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait() // The output says more than the status.
		close(exited)
	}()
	if err := <-started; err != nil {
		t.Fatalf("assenttest: %v; put assent-node on $PATH, or set $ASSENT_NODE to its path", err)
	}
	t.Cleanup(func() {
		select {
		case <-exited:
		default:
			kill(cmd.Process)
			<-exited
		}
		if t.Failed() {
			t.Logf("assenttest: output of the node:\n%s", out.text())
		}
	})

	node := &Node{t: t}
	select {
	case node.URL = <-out.ready:
	case <-exited:
		t.Fatalf("assenttest: the node ended with %v", cmd.ProcessState)
	case <-time.After(startTimeout):
		t.Fatalf("assenttest: the node was not ready after %v", startTimeout)
	}
	node.observer = node.newClient(assent.Options{TotalTimeout: 5 * time.Second})
	return node
}

// kill ignores errors, because the process may have exited.
func kill(process *os.Process) {
	// There npm installs a batch file, whose child is the node.
	if runtime.GOOS == "windows" {
		_ = exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(process.Pid)).Run()
	}
	_ = process.Kill()
}

// NewClient takes the options of your program's client, and sets their Endpoints. The test fails if a call is parked
// because it has succeeded without a receipt.
func (n *Node) NewClient(options assent.Options) *assent.Client {
	n.t.Helper()
	client := n.newClient(options)
	n.watchReceipts(client)
	return client
}

func (n *Node) newClient(options assent.Options) *assent.Client {
	n.t.Helper()
	options.Endpoints = []string{n.URL}
	client, err := durable.NewClient(options)
	if err != nil {
		n.t.Fatalf("assenttest: %v", err)
	}
	n.t.Cleanup(client.Close)
	return client
}

// output keeps the end of what the node prints, and finds its URL there.
type output struct {
	ready chan string

	mu      sync.Mutex
	tail    []byte
	isReady bool
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tail = append(o.tail[max(0, len(o.tail)-outputBytesMax):], p...)
	if !o.isReady {
		if match := greeting.FindSubmatch(o.tail); match != nil {
			o.isReady = true
			o.ready <- string(match[1])
		}
	}
	return len(p), nil
}

// text leaves out the greeting.
func (o *output) text() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, log, ok := bytes.Cut(o.tail, []byte("Press Ctrl+C to stop.\n")); ok {
		return log
	}
	return o.tail
}

// Chaosworker runs the workflows of test/cluster/chaos, as their TypeScript definitions do. So each can take over the
// other's journals.
//
// Arguments: the origin of the services and the callback, then the nodes. It prints its URL, logs what has
// stopped a run to standard error, and ends with its standard input.
package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var origin string

func main() {
	origin = os.Args[1]
	// The test kills leaders, so these are expected.
	markOutages := func(_ []string, a slog.Attr) slog.Attr {
		if err, ok := a.Value.Any().(error); ok && errors.Is(err, assent.ErrUnavailable) {
			return slog.Bool("outage", true)
		}
		return a
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{ReplaceAttr: markOutages}))
	client, err := durable.NewClient(assent.Options{Endpoints: os.Args[2:], Logger: logger})
	if err != nil {
		log.Fatal(err)
	}
	worker, err := durable.NewWorker(client, durable.WorkerOptions{
		Verifier:  durable.Unsigned{},
		Queue:     "chaos",
		Callback:  origin + "/assent",
		Workflows: append(append(families(), payouts()...), planned, order),
	})
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(http.Serve(listener, worker)) }()
	fmt.Printf("http://%s\n", listener.Addr())
	_, _ = io.Copy(io.Discard, os.Stdin)
}

package assent_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

var kinds = []error{
	assent.ErrFailure, assent.ErrOngoing, assent.ErrRefused, assent.ErrRolledBack, assent.ErrGIDTaken, assent.ErrNotFound,
	assent.ErrInvalidRequest, assent.ErrUnavailable, assent.ErrOutcomeUnknown, assent.ErrUsage, context.Canceled, context.DeadlineExceeded,
}

// is demands an error of exactly these kinds, or without any kind no error.
func is(t *testing.T, err error, want ...error) {
	t.Helper()
	if len(want) == 0 && err != nil {
		t.Fatalf("got %v, want no error", err)
	}
	for _, kind := range kinds {
		if got := errors.Is(err, kind); got != slices.Contains(want, kind) {
			t.Fatalf("got %v, for which errors.Is(%v) is %v", err, kind, got)
		}
	}
}

func says(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want %q", err, want)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func reply(status int, body string, header ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for pair := range slices.Chunk(header, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// hangUp takes the request, and closes the connection without a response.
func hangUp(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	panic(http.ErrAbortHandler)
}

// down is the address of a server that has stopped.
func down() string {
	server := httptest.NewServer(nil)
	server.Close()
	return server.URL
}

func newClient(t *testing.T, options assent.Options) *assent.Client {
	t.Helper()
	if options.Endpoints == nil {
		options.Endpoints = []string{down()}
	}
	options.Backoff, options.Logger = cmp.Or(options.Backoff, time.Millisecond), slog.New(slog.DiscardHandler)
	client, err := durable.NewClient(options)
	is(t, err)
	t.Cleanup(client.Close)
	return client
}

// A service records its calls as "path body". Its responses depend on the path, and have a receipt.
type service struct {
	url   string
	mu    sync.Mutex
	calls []string
}

func newService(t *testing.T, routes map[string]http.HandlerFunc) *service {
	s := &service{}
	s.url = serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		s.calls = append(s.calls, r.URL.Path+" "+string(body))
		s.mu.Unlock()
		w.Header().Set(core.ReceiptHeader, core.EmptyReceipt)
		if route := routes[r.URL.Path]; route != nil {
			route(w, r)
		}
	})
	return s
}

func (s *service) got(t *testing.T, want ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.calls, want) {
		t.Fatalf("got the calls %q, want %q", s.calls, want)
	}
}

// bare takes the receipt out of a service's response.
func bare(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Del(core.ReceiptHeader)
		next(w, r)
	}
}

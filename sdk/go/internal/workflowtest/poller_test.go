package workflowtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

type queueRequest struct {
	Seq, Room           int
	Leaving             bool
	Workflows, Barriers []string
	Answers             []struct{ GID, Outcome string }

	reply chan<- string
}

// A scriptedQueue is a node at which the test answers each poll. A reply is a status or a body.
type scriptedQueue struct {
	t              *testing.T
	client         *assent.Client
	polls, answers chan queueRequest
	log            chan string
}

func (q *scriptedQueue) Write(line []byte) (int, error) {
	q.log <- string(line)
	return len(line), nil
}

func newScriptedQueue(t *testing.T) *scriptedQueue {
	q := &scriptedQueue{t: t, polls: make(chan queueRequest, 100), answers: make(chan queueRequest, 100), log: make(chan string, 100)}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply := make(chan string, 1)
		request := queueRequest{reply: reply}
		_ = json.NewDecoder(r.Body).Decode(&request)
		if strings.HasSuffix(r.URL.Path, "answerQueue") {
			q.answers <- request
			reply <- "{}"
		} else {
			q.polls <- request
		}
		select {
		case text := <-reply:
			if status := 0; json.Unmarshal([]byte(text), &status) == nil {
				w.WriteHeader(status)
			}
			fmt.Fprint(w, text)
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(node.Close)
	client, err := durable.NewClient(assent.Options{Endpoints: []string{node.URL}, Logger: slog.New(slog.NewTextHandler(q, nil))})
	must(t, err)
	q.client = client
	return q
}

func (q *scriptedQueue) start(options durable.WorkerOptions) *durable.Worker {
	options.Queue = "shop"
	worker, err := durable.NewWorker(q.client, options)
	must(q.t, err)
	q.t.Cleanup(func() { _ = worker.Close() })
	return worker
}

func receive[T any](t *testing.T, from <-chan T) (next T) {
	t.Helper()
	select {
	case next = <-from:
	case <-time.After(30 * time.Second):
		t.Fatal("nothing has come")
	}
	return next
}

func (q *scriptedQueue) expectAnswers(want map[string]string) {
	q.t.Helper()
	for len(want) > 0 {
		for _, answer := range receive(q.t, q.answers).Answers {
			if want[answer.GID] != answer.Outcome {
				q.t.Fatalf("got %v, want %v", answer, want)
			}
			delete(want, answer.GID)
		}
	}
}

var idle = []durable.Definition{durable.Define("idle", func(*durable.Flow, int) (int, error) { return 0, nil })}

func TestPollerRetriesEveryErrorAndLogsOnce(t *testing.T) {
	q := newScriptedQueue(t)
	worker := q.start(durable.WorkerOptions{Workflows: idle})
	for at, status := range []string{"404", "401", "503", "{}"} {
		poll := receive(t, q.polls)
		if poll.Seq != at+1 || strings.Join(poll.Workflows, " ") != "assent.fanOut assent.fanOutIndependent idle" {
			t.Fatalf("got %+v", poll)
		}
		poll.reply <- status
	}
	for _, want := range []string{"cannot poll its queue", "polls its queue again"} {
		if line := receive(t, q.log); !strings.Contains(line, want) {
			t.Fatalf("got %s, want %q", line, want)
		}
	}
	if err := worker.Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestPollerReplacesAPollWhoseResponseIsLost(t *testing.T) {
	t.Parallel()
	q := newScriptedQueue(t)
	q.start(durable.WorkerOptions{Workflows: idle, RunsMax: 7})
	receive(t, q.polls).reply <- "{}"
	if lost, next := receive(t, q.polls), receive(t, q.polls); next.Seq != lost.Seq+1 || next.Room != 7 {
		t.Fatalf("got %+v after %+v", next, lost)
	}
}

func TestShutdownGivesBackWhatTheOpenPollReturns(t *testing.T) {
	q := newScriptedQueue(t)
	worker := q.start(durable.WorkerOptions{Workflows: idle})
	receive(t, q.polls).reply <- "{}"
	open, done := receive(t, q.polls), make(chan error, 1)
	go func() { done <- worker.Shutdown(t.Context()) }()
	farewell := receive(t, q.polls)
	if !farewell.Leaving || farewell.Room != 0 || farewell.Seq <= open.Seq {
		t.Fatalf("got %+v", farewell)
	}
	open.reply <- `{"work":[{"id":"1","gid":"late","workflow":"idle"},{"id":"2","gid":"odd"}]}`
	q.expectAnswers(map[string]string{"late": "busy", "odd": "error"})
	farewell.reply <- "{}"
	if err := receive(t, done); err != nil || len(q.polls) > 0 {
		t.Fatalf("got %v, and %d further polls", err, len(q.polls))
	}
}

// A heldBarrier returns what the test sends.
type heldBarrier chan error

func (heldBarrier) DatabaseID(context.Context) (string, error) { return "id", nil }

func (b heldBarrier) CheckBack(ctx context.Context) error {
	select {
	case err := <-b:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A barrierOf has committed only the message with this gid.
type barrierOf string

func (b barrierOf) DatabaseID(context.Context) (string, error) { return "id-" + string(b), nil }

func (b barrierOf) CheckBack(ctx context.Context) error {
	if branch, _ := core.BranchFrom(ctx); branch.GID != string(b) {
		return assent.Fail("no")
	}
	return nil
}

func TestCheckBacksGoToTheDatabaseThatTheyName(t *testing.T) {
	q := newScriptedQueue(t)
	q.start(durable.WorkerOptions{Barriers: []durable.Barrier{barrierOf("orders"), barrierOf("users")}})
	receive(t, q.polls).reply <- "{}"
	receive(t, q.polls).reply <- `{"work":[{"gid":"orders","barrier":"db:id-orders"},{"gid":"by-name","barrier":"orders"},{"gid":"users","barrier":"db:id-users"}]}`
	q.expectAnswers(map[string]string{"orders": "committed", "by-name": "error", "users": "committed"})
}

func TestOnlyABarriersRefusalMeansNotCommitted(t *testing.T) {
	q, b := newScriptedQueue(t), make(heldBarrier)
	q.start(durable.WorkerOptions{Barriers: []durable.Barrier{b}})
	receive(t, q.polls).reply <- "{}"
	for outcome, result := range map[string]error{
		"committed": nil, "not_committed": assent.Fail("no"), "busy": assent.ErrOngoing, "error": errors.Join(assent.Fail("no"), errors.New("lost")),
	} {
		receive(t, q.polls).reply <- `{"work":[{"id":"1","gid":"m","barrier":"db:id"},{"id":"2","gid":"foreign","barrier":"other"}]}`
		b <- result
		q.expectAnswers(map[string]string{"m": outcome, "foreign": "error"})
	}
	receive(t, q.polls).reply <- `{"work":[{"gid":"a","barrier":"db:id"},{"gid":"b","barrier":"db:id"},{"gid":"c","barrier":"db:id"}]}`
	q.expectAnswers(map[string]string{"c": "busy"})
}

package integration

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

func TestOutbox(t *testing.T) {
	node := assenttest.Start(t)
	t.Run("pgx", func(t *testing.T) { testOutbox(t, node, pgxBank(t)) })
	t.Run("pq", func(t *testing.T) { testOutbox(t, node, sqlBank(t, "postgres", "postgresql")) })
	t.Run("MySQL", func(t *testing.T) { testOutbox(t, node, sqlBank(t, "mysql", "mysql")) })
	for kind, driver := range drivers {
		t.Run("sqlx-"+kind, func(t *testing.T) { testOutbox(t, node, sqlxBank(t, driver, kind)) })
		t.Run("GORM-"+kind, func(t *testing.T) { testOutbox(t, node, gormBank(t, driver, kind)) })
	}
}

// A till has a receiver, which adds up its payloads.
type till[Tx any] struct {
	bank[Tx]
	*barrier.Outbox[Tx]
	node     *assenttest.Node
	mux      *http.ServeMux
	url      string
	received atomic.Int32
}

func newTill[Tx any](t *testing.T, node *assenttest.Node, b bank[Tx]) *till[Tx] {
	s := &till[Tx]{bank: b, node: node, mux: http.NewServeMux()}
	s.mux.Handle("/receive", durable.VoidHandler(durable.Unsigned{}, func(_ context.Context, cents int32) error { s.received.Add(cents); return nil }))
	s.mux.Handle("GET /check-back", b.CheckBackHandler())
	server := httptest.NewServer(s.mux)
	t.Cleanup(server.Close)
	s.url, s.Outbox = server.URL, b.Outbox(node.NewClient(assent.Options{}), server.URL+"/check-back")
	return s
}

func (s *till[Tx]) message(cents int) assent.Msg {
	return assent.Msg{Steps: []assent.MsgStep{{Action: s.url + "/receive", Payload: cents}}}
}

// send books and sends the amount under the test's name. Its function ends with result.
func (s *till[Tx]) send(t *testing.T, ctx context.Context, cents int, result error) (isRepeat bool, err error) {
	return s.SendOnCommit(ctx, t.Name(), func(tx Tx) (assent.Msg, error) {
		return s.message(cents), errors.Join(s.book(t.Name(), cents)(tx), result)
	})
}

func (s *till[Tx]) expect(t *testing.T, booked, received int) {
	t.Helper()
	s.node.Skip(10 * time.Minute)
	equal(t, s.balance(t.Name()), booked)
	equal(t, int(s.received.Swap(0)), received)
}

func errorOf[T any](_ T, err error) error { return err }

// commitProbe replaces the commit of a barrier call.
type commitProbe func(commit func() error) error

func (commitProbe) Begin(bool) {}

func (p commitProbe) Commit(commit func() error) error { return p(commit) }
func (commitProbe) Refused(*core.Scope)                {}

func testOutbox[Tx any](t *testing.T, node *assenttest.Node, b bank[Tx]) {
	s := newTill(t, node, b)

	t.Run("failures use up nothing", func(t *testing.T) {
		is(t, errorOf(s.send(t, t.Context(), 1, io.EOF)), io.EOF)
		is(t, errorOf(s.send(t, t.Context(), 2, assent.ErrFailure)), assent.ErrFailure)
		_, err := s.send(t, core.WithProbe(t.Context(), commitProbe(func(func() error) error { return io.EOF })), 4, nil)
		is(t, err, io.EOF)
		equal(t, errors.Is(err, assent.ErrOutcomeUnknown), false)
		for _, invalid := range []assent.Msg{{}, {Steps: s.message(1).Steps, Options: assent.TxOptions{WaitResult: true}}} {
			is(t, errorOf(s.SendOnCommit(t.Context(), t.Name(), func(tx Tx) (assent.Msg, error) { return invalid, b.book(t.Name(), 8)(tx) })), assent.ErrUsage)
		}
		equal(t, must(s.send(t, t.Context(), 16, nil)), false)
		equal(t, must(s.send(t, t.Context(), 32, nil)), true)
		s.expect(t, 16, 16)
	})

	t.Run("a lost commit response", func(t *testing.T) {
		ctx := core.WithProbe(t.Context(), commitProbe(func(commit func() error) error { return errors.Join(commit(), io.EOF) }))
		equal(t, must(s.send(t, ctx, 5, nil)), false)
		s.expect(t, 5, 5)
	})

	t.Run("concurrent attempts", func(t *testing.T) {
		var group sync.WaitGroup
		var commits atomic.Int32
		for range 4 {
			group.Go(func() {
				if !must(s.send(t, t.Context(), 5, nil)) {
					commits.Add(1)
				}
			})
		}
		group.Wait()
		equal(t, commits.Load(), 1)
		s.expect(t, 5, 5)
	})

	for name, ctxOf := range map[string]func(*testing.T) context.Context{
		"alone":       (*testing.T).Context,
		"in a branch": func(t *testing.T) context.Context { return delivery(t, "action") },
	} {
		t.Run("a COMMIT is never done "+name, func(t *testing.T) {
			is(t, errorOf(s.SendOnCommit(ctxOf(t), t.Name(), func(tx Tx) (assent.Msg, error) {
				return s.message(5), errors.Join(b.book(t.Name(), 5)(tx), b.exec(tx, "COMMIT"))
			})), assent.ErrOutcomeUnknown)
			mentions(t, errorOf(s.send(t, ctxOf(t), 5, nil)), "has committed a part")
			s.expect(t, 5, 0)
		})
	}

	t.Run("in a branch", func(t *testing.T) {
		is(t, errorOf(s.send(t, delivery(t, "action"), 1, io.EOF)), io.EOF)
		equal(t, must(s.send(t, delivery(t, "action"), 2, nil)), false)
		equal(t, must(s.send(t, delivery(t, "action"), 4, nil)), true)
		_, err := s.send(t, deliveryOf(t, t.Name()+"-other", "action"), 8, nil)
		mentions(t, err, "another transaction has committed")
		equal(t, assent.IsFailure(err), false)
		is(t, b.Call(delivery(t, "compensate"), b.book(t.Name(), -2)), nil)
		s.expect(t, 0, 2)
	})

	t.Run("a late action is refused", func(t *testing.T) {
		respond := func(op string, cents int) int {
			ctx, response := delivery(t, op), httptest.NewRecorder()
			is(t, b.Call(ctx, b.book(t.Name(), cents)), nil)
			assent.RespondContext(ctx, response, nil)
			return response.Code
		}
		equal(t, [...]int{respond("try", 5), respond("try", 5), respond("cancel", -5), respond("cancel", -5), respond("try", 5)}, [...]int{200, 200, 200, 200, 409})
		equal(t, b.balance(t.Name()), 0)
	})

	t.Run("starts a saga", func(t *testing.T) {
		for _, cents := range []int{5, 7} {
			handle := must(s.StartOnCommit(t.Context(), t.Name(), func(tx Tx) (assent.Saga, error) {
				return assent.Saga{Steps: []assent.SagaStep{{Action: s.url + "/receive", Compensate: assent.NoCall, Payload: cents}}}, b.book(t.Name(), cents)(tx)
			}))
			is(t, handle.Wait(t.Context()), nil)
		}
		s.expect(t, 5, 5)
	})

	t.Run("starts a workflow", func(t *testing.T) {
		order := durable.Define("order", func(flow *durable.Flow, cents int) (int, error) {
			return cents, flow.Call("ship", s.url+"/receive", cents, durable.NoCompensation{})
		})
		worker := must(durable.NewWorker(node.NewClient(assent.Options{}), durable.WorkerOptions{Callback: s.url + "/callback", Verifier: durable.Unsigned{}, Workflows: []durable.Definition{order}}))
		defer worker.Close()
		s.mux.Handle("/callback", worker)
		start := func(cents int, options ...durable.StartOption) (*durable.Handle[int], error) {
			return durable.StartOnCommit(t.Context(), s.Outbox, order, worker, t.Name(), func(tx Tx) (int, error) { return cents, b.book(t.Name(), cents)(tx) }, options...)
		}
		is(t, errorOf(start(1, durable.ConcurrencyKey("k"), durable.RefuseIfHeld())), assent.ErrUsage)
		for _, cents := range []int{5, 7} {
			equal(t, must(must(start(cents)).Result(t.Context())), 5)
		}
		s.expect(t, 5, 5)
	})

	t.Run("pruning keeps open ids", func(t *testing.T) {
		pruned, count := oldRows(t, b, "gone")
		must(b.db.Exec(`INSERT INTO pruned (gid, barrier_id, reason, create_time) VALUES ('open', '01-sent', 'a', '2001-01-01'), ('open', '01', 'rollback', '2001-01-01'),
			('queued', '01-started', 'b', '2001-01-01'), ('broken', '01-sent', 'incomplete:c', '2001-01-01'), ('ended', '01-sent', 'd', '2001-01-01')`))
		client := fakeCluster(t, map[string]string{"open.a": `{"transaction":{"status":"prepared"}}`, "queued.b": `{"transaction":{"status":"submitted"}}`})
		equal(t, must(pruned.Prune(t.Context(), client, barrier.PruneOptions{ClusterID: "c"})), barrier.Pruned{DeletedRows: 2, KeptGIDs: 3})
		equal(t, count(), 4)
	})
}

func TestOnlyTheBarrierSettlesAnUnknownCommit(t *testing.T) {
	node := assenttest.Start(t)
	s := newTill(t, node, sqlBank(t, "pgx", "postgresql"))
	s.mux.HandleFunc("/login", func(http.ResponseWriter, *http.Request) {})
	// start loses the database at the commit.
	start := func(t *testing.T, checkBack string, commits bool) {
		sender := sqlBank(t, "pgx", "postgresql")
		ctx := core.WithProbe(t.Context(), commitProbe(func(commit func() error) error {
			if commits {
				is(t, commit(), nil)
			}
			return errors.Join(sender.db.Close(), io.EOF)
		}))
		is(t, errorOf(sender.Outbox(node.NewClient(assent.Options{}), s.url+checkBack).StartOnCommit(ctx, t.Name(), func(tx *sql.Tx) (assent.Saga, error) {
			return assent.Saga{Steps: []assent.SagaStep{{Action: s.url + "/receive", Compensate: assent.NoCall, Payload: 5}}}, s.book(t.Name(), 5)(tx)
		})), assent.ErrOutcomeUnknown)
	}

	t.Run("a committed order runs", func(t *testing.T) {
		start(t, "/check-back", true)
		s.expect(t, 5, 5)
	})

	t.Run("a stray 200 starts nothing", func(t *testing.T) {
		start(t, "/login", false)
		s.expect(t, 0, 0)
	})
}

func TestACheckBackGivesUpAndLeavesItsConnectionUnchanged(t *testing.T) {
	for _, c := range []struct{ driver, kind, setting string }{
		{"pgx", "postgresql", "SHOW lock_timeout"}, {"postgres", "postgresql", "SHOW lock_timeout"},
		{"mysql", "mysql", "SELECT CONCAT(@@innodb_lock_wait_timeout, ' ', CONNECTION_ID())"},
		{"mysql", "mariadb", "SELECT CONCAT(@@innodb_lock_wait_timeout, ' ', CONNECTION_ID())"},
	} {
		t.Run(c.driver+"-"+c.kind, func(t *testing.T) {
			sender, checker := sqlBank(t, c.driver, c.kind), sqlBank(t, c.driver, c.kind)
			checker.db.SetMaxOpenConns(1)
			setting := func() (value string) {
				must(0, checker.db.QueryRow(c.setting).Scan(&value))
				return value
			}
			message := func() context.Context {
				return assent.WithBranch(t.Context(), &assent.Branch{GID: t.Name(), TransType: "msg", BranchID: "00", Op: "msg"})
			}
			before := setting()
			is(t, sender.Call(message(), func(*sql.Tx) error {
				is(t, checker.CheckBack(message()), assent.ErrOngoing)
				return nil
			}), nil)
			is(t, checker.CheckBack(message()), nil)
			equal(t, setting(), before)
		})
	}
}

// The gid is what 1.0.0-rc.5 gave the first start without one in that call, outside its barrier.
func TestAStartOnCommitFindsTheGIDByPosition(t *testing.T) {
	node := assenttest.Start(t)
	s, client := newTill(t, node, pgxBank(t)), node.NewClient(assent.Options{})
	const byPosition = "VTDYD7E2TNPBLBUA5TBC74NW6J"
	is(t, client.SubmitMsg(t.Context(), byPosition, s.message(1)), nil)
	w := durable.Declare[int, int]("payout")
	_, ofWorkflow := durable.StartOnCommit(deliveryOf(t, "order-1", "action"), s.Outbox, w, durable.Remote(client), "own", func(tx pgx.Tx) (int, error) {
		return 5, s.book(t.Name(), 5)(tx)
	}, durable.Queue("payouts"))
	_, ofMessage := s.send(t, deliveryOf(t, "order-1", "action"), 5, nil)
	for _, err := range []error{ofWorkflow, ofMessage} {
		is(t, err, assent.ErrOutcomeUnknown)
		mentions(t, err, byPosition)
	}
	s.expect(t, 0, 1)
}

func TestCheckBackThroughAQueue(t *testing.T) {
	node, b := assenttest.Start(t), pgxBank(t)
	s := newTill(t, node, b)

	// The sender's submits and aborts are lost, as if it had died.
	dying := node.NewClient(assent.Options{HTTPClient: &http.Client{Transport: onlyPrepares{}}})
	s.Outbox = b.QueueOutbox(dying, "shop")
	is(t, errorOf(s.send(t, core.WithProbe(t.Context(), commitProbe(func(func() error) error { return io.EOF })), 3, nil)), io.EOF)
	is(t, errorOf(s.send(t, t.Context(), 5, nil)), nil)
	// Another database would answer that nothing has committed.
	other := sqlBank(t, "mysql", "mysql").Barrier
	assenttest.NewWorker(t, node.NewClient(assent.Options{}), durable.WorkerOptions{Queue: "shop", Barriers: []durable.Barrier{other}})
	s.expect(t, 5, 0)

	paid := durable.Define("paid", func(_ *durable.Flow, cents int) (int, error) { return cents, nil })
	worker := assenttest.NewWorker(t, dying, durable.WorkerOptions{Queue: "shop", Workflows: []durable.Definition{paid}, Barriers: []durable.Barrier{b.Barrier}})
	handle := must(durable.StartOnCommit(t.Context(), s.Outbox, paid, worker, t.Name()+"-start", func(pgx.Tx) (int, error) { return 7, nil }))
	s.expect(t, 5, 5)
	equal(t, must(handle.Result(t.Context())), 7)
}

type onlyPrepares struct{}

func (onlyPrepares) RoundTrip(r *http.Request) (*http.Response, error) {
	if route := path.Base(r.URL.Path); route == "submit" || route == "abort" {
		return &http.Response{StatusCode: http.StatusBadRequest, Body: http.NoBody}, nil
	}
	return http.DefaultTransport.RoundTrip(r)
}

package integration

// Serves one function as an ordinary route and as a handler, under every combination of a host's wiring.

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
	"gorm.io/plugin/dbresolver"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/barrier/gormbarrier"
	"assent.example/assent/durable"
)

var wirings = []string{"lock", "recovery", "plugin", "replica", "tenant scope", "prepared statements"}

// A visit is one request. The middleware puts it into the context, where hooks and plugins find it.
type visit struct {
	tenant string
	events []string
}

type visitKey struct{}

func note(ctx context.Context, format string, args ...any) {
	v := ctx.Value(visitKey{}).(*visit)
	v.events = append(v.events, fmt.Sprintf(format, args...))
}

type wiredEntry struct {
	ID     int
	Tenant string
	Kind   string
	Cents  int
}

func (e *wiredEntry) BeforeCreate(tx *gorm.DB) error {
	e.Tenant = tx.Statement.Context.Value(visitKey{}).(*visit).tenant
	note(tx.Statement.Context, "before %s", e.Kind)
	return nil
}

func (e *wiredEntry) AfterCreate(tx *gorm.DB) error {
	note(tx.Statement.Context, "after %s", e.Kind)
	return tx.Exec("INSERT INTO wired_entries (tenant, kind, cents) VALUES (?, 'audit', 0)", e.Tenant).Error
}

// charge ends as its payload says.
func charge(ctx context.Context, tx *gorm.DB, end string) (balance int, err error) {
	if err := tx.Create(&wiredEntry{Kind: "debit", Cents: -30}).Error; err != nil {
		return 0, err
	}
	_ = tx.Transaction(func(tx *gorm.DB) error {
		return errors.Join(tx.Create(&wiredEntry{Kind: "bonus", Cents: 5}).Error, io.EOF)
	})
	pool := tx.Statement.ConnPool
	if prepared, ok := pool.(*gorm.PreparedStmtTX); ok {
		pool = prepared.Tx
	}
	if _, err := pool.(*sql.Tx).ExecContext(ctx, "INSERT INTO wired_entries (tenant, kind, cents) VALUES ('a', 'outbox', 0)"); err != nil {
		return 0, err
	}
	err = tx.Model(&wiredEntry{}).Select("SUM(cents)").Find(&balance).Error
	note(ctx, "balance %d", balance)
	switch end {
	case "refusal":
		return 0, assent.Fail("the wallet is frozen")
	case "error":
		return 0, io.ErrUnexpectedEOF
	case "panic":
		panic("a bug")
	}
	return balance, err
}

type host struct {
	wiring []string
	// committed reads through a connection of its own.
	committed func() string
	db        *gorm.DB
	lock      sync.Mutex
}

func (h *host) has(wiring string) bool { return slices.Contains(h.wiring, wiring) }

func (h *host) open(primary, replica *sql.DB) {
	h.db = must(gorm.Open(postgres.New(postgres.Config{Conn: primary}), &gorm.Config{Logger: logger.Discard, PrepareStmt: h.has("prepared statements")}))
	if h.has("replica") {
		must(0, h.db.Use(dbresolver.Register(dbresolver.Config{Replicas: []gorm.Dialector{postgres.New(postgres.Config{Conn: replica})}})))
	}
	if h.has("plugin") {
		h.db = h.db.Set("actor", "shop").Session(&gorm.Session{})
		must(0, h.db.Callback().Create().After("gorm:create").Register("trail", func(tx *gorm.DB) {
			actor, _ := tx.Get("actor")
			note(tx.Statement.Context, "%v has created %d", actor, tx.RowsAffected)
		}))
	}
	if h.has("tenant scope") {
		h.db = h.db.Where("tenant = ?", "a").Session(&gorm.Session{})
	}
}

func (h *host) middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if value := recover(); value != nil {
				note(r.Context(), "recovered from %v", value)
				if h.has("recovery") {
					w.WriteHeader(http.StatusOK)
					io.WriteString(w, `{"code":500}`)
				} else {
					w.WriteHeader(http.StatusInternalServerError)
				}
			}
		}()
		if h.has("lock") {
			h.lock.Lock()
			defer h.lock.Unlock()
			defer func() { note(r.Context(), "unlocks with %s", h.committed()) }()
		}
		next.ServeHTTP(w, r)
	})
}

// byHand serves fn without the SDK's handler.
func byHand(fn func(w http.ResponseWriter, r *http.Request, end string) (int, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var end string
		must(0, json.NewDecoder(r.Body).Decode(&end))
		if balance, err := fn(w, r, end); err != nil {
			assent.RespondContext(r.Context(), w, err)
		} else {
			fmt.Fprint(w, balance)
		}
	}
}

func (h *host) route() http.Handler {
	return byHand(func(_ http.ResponseWriter, r *http.Request, end string) (balance int, err error) {
		err = h.db.WithContext(r.Context()).Transaction(func(tx *gorm.DB) error {
			balance, err = charge(r.Context(), tx, end)
			return err
		})
		return balance, err
	})
}

func (h *host) handler() http.Handler {
	b := gormbarrier.New(h.db)
	return durable.Handler(durable.Unsigned{}, func(ctx context.Context, end string) (int, error) {
		return barrier.Remember(ctx, b, func(tx *gorm.DB) (int, error) { return charge(ctx, tx, end) })
	}, assent.WithLogger(slog.New(slog.DiscardHandler)))
}

func TestAHandlerIsARouteWithABarrier(t *testing.T) {
	primary := sqlBank(t, "pgx", "postgresql").db
	replica := must(sql.Open("pgx", fixtures.Databases["postgresql"]+"?sslmode=disable&default_transaction_read_only=on"))
	defer replica.Close()
	must(primary.Exec("CREATE TABLE wired_entries (id SERIAL, tenant TEXT, kind TEXT, cents INT)"))
	committed := func() (rows string) {
		must(0, primary.QueryRow("SELECT string_agg(concat_ws(' ', tenant, kind, cents), ', ' ORDER BY id) FROM wired_entries").Scan(&rows))
		return rows
	}
	type observed struct {
		rows, events, body string
		status             int
	}
	serve := func(handler http.Handler, end string) observed {
		must(primary.Exec("DELETE FROM wired_entries; INSERT INTO wired_entries (tenant, kind, cents) VALUES ('a', 'opening', 100), ('b', 'opening', 5000)"))
		v, response := &visit{tenant: "a"}, httptest.NewRecorder()
		target := "/?trans_type=saga&branch_id=01&op=action&gid=" + assent.NewGID()
		handler.ServeHTTP(response, httptest.NewRequestWithContext(context.WithValue(t.Context(), visitKey{}, v), http.MethodPost, target, strings.NewReader(`"`+end+`"`)))
		return observed{committed(), strings.Join(v.events, "; "), response.Body.String(), response.Code}
	}

	for chosen := range 1 << len(wirings) {
		h := &host{committed: committed}
		for at, wiring := range wirings {
			if chosen>>at&1 == 1 {
				h.wiring = append(h.wiring, wiring)
			}
		}
		h.open(primary, replica)
		for _, end := range []string{"success", "refusal", "error", "panic"} {
			want, got := serve(h.middleware(h.route()), end), serve(h.middleware(h.handler()), end)
			equal(t, strings.Contains(want.rows, "debit"), end == "success")
			// The host's recovery sees the panic, but does not decide the outcome.
			if end == "panic" {
				want.status, want.body = http.StatusInternalServerError, got.body
			}
			if got != want {
				t.Errorf("a %s with %q:\nthe handler has %+v\n  the route has %+v", end, h.wiring, got, want)
			}
		}
	}
}

package integration

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dtm-labs/dtm/client/dtmcli"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

// TestBesideDtmcli checks docs/from-dtmcli.md, on the table of either client.
func TestBesideDtmcli(t *testing.T) {
	node := assenttest.Start(t)
	for kind, dialect := range map[string]string{"postgresql": "postgres", "mariadb": "mysql", "mysql": "mysql"} {
		t.Run(kind, func(t *testing.T) {
			b := sqlBank(t, dialect, kind)
			dtmcli.SetCurrentDBType(dialect)
			dtmcli.SetBarrierTableName("dtm_barrier.barrier")
			t.Run("CreateTable", func(t *testing.T) { testBesideDtmcli(t, node, b) })

			createDtmTable(b.db, dialect)
			dtmcli.SetBarrierTableName("dtm_script.barrier")
			b.Barrier = b.with(barrier.WithTable("dtm_script.barrier"))
			is(t, b.CreateTable(t.Context()), nil)
			t.Run("script", func(t *testing.T) { testBesideDtmcli(t, node, b) })

			t.Run("script, altered", func(t *testing.T) {
				alterations := regexp.MustCompile(`ALTER TABLE [^;]+`).FindAllString(string(must(os.ReadFile("../../docs/from-dtmcli.md"))), -1)
				must(b.db.Exec(strings.Replace(alterations[map[string]int{"postgres": 0, "mysql": 1}[dialect]], "dtm_barrier", "dtm_script", 1)))
				testResultsBesideDtmcli(t, b)
			})
		})
	}
}

// createDtmTable runs dtm's own script, in another schema.
func createDtmTable(db *sql.DB, dialect string) {
	module := strings.TrimSpace(string(must(exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/dtm-labs/dtm").Output())))
	script := string(must(os.ReadFile(filepath.Join(module, "sqls", "dtmcli.barrier."+dialect+".sql"))))
	for statement := range strings.SplitSeq(strings.ReplaceAll(script, "dtm_barrier", "dtm_script"), ";") {
		if strings.TrimSpace(statement) != "" {
			must(db.Exec(statement))
		}
	}
}

func dtmDelivery(t *testing.T, op string) *dtmcli.BranchBarrier {
	return must(dtmcli.BarrierFrom("saga", t.Name(), "01", op))
}

func testBesideDtmcli(t *testing.T, node *assenttest.Node, b bank[*sql.Tx]) {
	// Each makes two transactions, of amount and of ten times that.
	ours := func(t *testing.T, op string, amount int) error {
		ctx := delivery(t, op)
		if err := b.Call(ctx, b.book(t.Name(), amount)); err != nil {
			return err
		}
		return b.Call(barrier.Nth(ctx, 2), b.book(t.Name(), 10*amount))
	}
	dtms := func(t *testing.T, op string, amount int) error {
		branch := dtmDelivery(t, op)
		if err := branch.CallWithDB(b.db, b.book(t.Name(), amount)); err != nil {
			return err
		}
		return branch.CallWithDB(b.db, b.book(t.Name(), 10*amount))
	}
	for name, pair := range map[string][2]func(*testing.T, string, int) error{"dtmcli first": {dtms, ours}, "dtmcli second": {ours, dtms}} {
		first, second := pair[0], pair[1]
		for do, undo := range map[string]string{"action": "compensate", "try": "cancel"} {
			t.Run(name+" repeats "+do, func(t *testing.T) {
				is(t, first(t, do, 1), nil)
				is(t, second(t, do, 1), nil)
				equal(t, b.balance(t.Name()), 11)
				is(t, second(t, undo, -1), nil)
				is(t, first(t, undo, -1), nil)
				equal(t, b.balance(t.Name()), 0)
			})
			t.Run(name+" overtakes "+do, func(t *testing.T) {
				is(t, first(t, undo, -1), nil)
				is(t, second(t, do, 5), nil)
				equal(t, b.balance(t.Name()), 0)
			})
		}
	}

	t.Run("races", func(t *testing.T) {
		var wg sync.WaitGroup
		for range 4 {
			for _, call := range []func(*testing.T, string, int) error{ours, dtms} {
				wg.Go(func() {
					if err := call(t, "action", 1); err != nil {
						t.Error(err)
					}
				})
			}
		}
		wg.Wait()
		equal(t, b.balance(t.Name()), 11)
	})

	mux := http.NewServeMux()
	mux.Handle("/ours", b.CheckBackHandler())
	mux.HandleFunc("/dtms", func(w http.ResponseWriter, r *http.Request) {
		status, body := dtmcli.Result2HttpJSON(must(dtmcli.BarrierFromQuery(r.URL.Query())).QueryPrepared(b.db))
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	client := node.NewClient(assent.Options{WithoutReceipts: []string{server.URL + "/dtms", server.URL + "/tcc/dtms"}})
	// The sender ends before its submit, and the other client answers the check-back.
	for commits, want := range map[bool]assent.Status{true: assent.StatusSucceeded, false: assent.StatusFailed} {
		ends := func(t *testing.T) {
			t.Helper()
			node.Skip(time.Minute)
			equal(t, must(client.Query(t.Context(), t.Name())).Status, want)
		}
		t.Run(fmt.Sprint("dtmcli sends, ", want), func(t *testing.T) {
			is(t, dtmcli.NewMsg(node.URL+"/api/dtmsvr", t.Name()).Add("", nil).Prepare(server.URL+"/ours"), nil)
			local := func() error {
				return must(dtmcli.BarrierFrom("msg", t.Name(), "00", "msg")).CallWithDB(b.db, b.book(t.Name(), 1))
			}
			if commits {
				is(t, local(), nil)
			}
			ends(t)
			is(t, local(), dtmcli.ErrDuplicated)
		})
		t.Run(fmt.Sprint("dtmcli checks back, ", want), func(t *testing.T) {
			is(t, client.PrepareMsg(t.Context(), t.Name(), assent.Msg{Steps: []assent.MsgStep{{Action: assent.NoCall}}, CheckBack: server.URL + "/dtms"}), nil)
			local := func() error {
				return b.Call(assent.WithBranch(t.Context(), &assent.Branch{GID: t.Name(), TransType: "msg", BranchID: "00", Op: "msg"}), b.book(t.Name(), 1))
			}
			if commits {
				is(t, local(), nil)
			}
			ends(t)
			is(t, local(), barrier.ErrDuplicate)
		})
	}

	t.Run("serves and sends tries", func(t *testing.T) {
		amounts := map[string]int{"try": 1, "confirm": 10, "cancel": 100}
		mux.Handle("/tcc/ours", durable.VoidHandler(durable.Unsigned{}, func(ctx context.Context, _ any) error {
			branch, _ := assent.BranchFrom(ctx)
			return b.Call(ctx, b.book(t.Name(), amounts[branch.Op]))
		}))
		// A service with dtmcli nests a branch, at the address that it finds in the try.
		mux.HandleFunc("/tcc/dtms", func(w http.ResponseWriter, r *http.Request) {
			url := server.URL + "/tcc/ours"
			_, err := must(dtmcli.TccFromQuery(r.URL.Query())).CallBranch(struct{}{}, url, url, url)
			status, body := dtmcli.Result2HttpJSON(err)
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		})
		is(t, client.RunTCC(t.Context(), t.Name(), assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
			return tcc.Try(ctx, assent.TCCBranch{Try: server.URL + "/tcc/dtms", Confirm: assent.NoCall, Cancel: assent.NoCall}, nil)
		}), nil)
		node.Skip(0)
		equal(t, b.balance(t.Name()), 11)
	})
}

func testResultsBesideDtmcli(t *testing.T, b bank[*sql.Tx]) {
	undo := func(t *testing.T) error {
		return barrier.Undo(delivery(t, "compensate"), b.Barrier, func(tx *sql.Tx, amount int) error { return b.book(t.Name(), -amount)(tx) })
	}
	t.Run("stores results", func(t *testing.T) {
		must(barrier.Remember(delivery(t, "action"), b.Barrier, func(tx *sql.Tx) (int, error) { return 5, b.book(t.Name(), 5)(tx) }))
		is(t, dtmDelivery(t, "action").CallWithDB(b.db, b.book(t.Name(), 5)), nil)
		is(t, undo(t), nil)
		equal(t, b.balance(t.Name()), 0)
	})
	t.Run("has none of dtmcli", func(t *testing.T) {
		is(t, dtmDelivery(t, "action").CallWithDB(b.db, b.book(t.Name(), 5)), nil)
		is(t, undo(t), assent.ErrUsage)
		is(t, b.Call(delivery(t, "compensate"), b.book(t.Name(), -5)), nil)
		equal(t, b.balance(t.Name()), 0)
	})
}

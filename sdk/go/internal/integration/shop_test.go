package integration

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

const (
	traceID     = "0af7651916cd43dd8448eb211c80319c"
	traceParent = "00-" + traceID + "-b7ad6b7169203331-01"
)

func TestAnOrdinaryApplicationUnderKillsAndRepeats(t *testing.T) {
	program := filepath.Join(t.TempDir(), "shop")
	if output, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, "./shop").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	node, db, audit := assenttest.Start(t), pgxBank(t).db, openDB(t, "mysql", "mariadb")
	must(db.Exec(`CREATE TABLE visit (id TEXT PRIMARY KEY); CREATE TABLE shop_wallet (owner TEXT PRIMARY KEY, cents INT);
		INSERT INTO shop_wallet VALUES ('a', 1000), ('b', 2000), ('seller', 0)`))
	must(audit.Exec("CREATE TABLE audit (gid TEXT, event TEXT, trace TEXT)"))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	socket, auditURL := must(listener.(*net.TCPListener).File()), must(url.Parse(fixtures.Databases["mariadb"]))
	defer socket.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	var output bytes.Buffer
	var running sync.WaitGroup
	defer func() {
		cancel()
		if running.Wait(); t.Failed() || strings.Contains(output.String(), "WARN") {
			t.Errorf("the application has logged:\n%s", &output)
		}
	}()
	running.Go(func() {
		for _, point := range []string{"refusal", "commit", ""} {
			cmd := exec.CommandContext(ctx, program)
			cmd.Env = []string{
				"KILL_AT=" + point, "ASSENT_URL=" + node.URL, "DATABASE_URL=" + fixtures.Databases["postgresql"],
				fmt.Sprintf("AUDIT_DSN=%s@tcp(%s)%s", auditURL.User, auditURL.Host, auditURL.Path),
			}
			cmd.ExtraFiles, cmd.Stderr = []*os.File{socket}, &output
			if err := cmd.Run(); fmt.Sprint(err) != "signal: killed" {
				cancel()
			}
		}
	})
	// post repeats only a request that a kill has cut off.
	post := func(path string) {
		for ctx.Err() == nil {
			request := must(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+listener.Addr().String()+path, nil))
			request.Header.Set("Traceparent", traceParent)
			if response, err := http.DefaultClient.Do(request); err == nil {
				response.Body.Close()
				equal(t, response.StatusCode, http.StatusOK)
				return
			}
		}
	}
	await := func(db *sql.DB, query, want string) {
		t.Helper()
		for got := ""; got != want; time.Sleep(20 * time.Millisecond) {
			if err := db.QueryRowContext(ctx, query).Scan(&got); err != nil {
				t.Fatalf("%s gives %s, want %s: %v", query, got, want, err)
			}
		}
	}

	const orders, batch = 18, 6
	items := []string{"lamp", "recalled", "yacht"}
	for n := range orders {
		post(fmt.Sprintf("/orders?id=shop-%d&tenant=%c&item=%s", n, "ab"[n%2], items[n%3]))
		post(fmt.Sprint("/visits?id=", n))
		// The first process logs no decline, so the later orders meet the second kill.
		if n == batch-1 {
			await(audit, "SELECT COUNT(*) > 0 FROM audit WHERE event = 'decline'", "1")
		}
	}
	for n := range orders {
		_, err := durable.Declare[any, any]("checkout").Handle(durable.Remote(node.NewClient(assent.Options{})), fmt.Sprint("shop-", n)).Result(ctx)
		if isSold := items[n%3] == "lamp"; isSold && err != nil || !isSold && !assent.IsFailure(err) {
			t.Fatalf("order %d ends with %v", n, err)
		}
	}
	// Only the last process sends receipts.
	await(audit, "SELECT COUNT(*) FROM audit WHERE event = 'receipt'", "6")
	await(db, "SELECT COUNT(*) FROM river_job", "6")
	await(db, "SELECT string_agg(owner || cents, ' ' ORDER BY owner) FROM shop_wallet", "a970 b1970 seller60")
	await(db, "SELECT COUNT(*) FROM visit", "18")
	await(audit, "SELECT COUNT(DISTINCT gid) FROM audit WHERE event = 'debit'", "18")
	await(audit, "SELECT COUNT(DISTINCT event) FROM audit WHERE event IN ('quote', 'debit') AND trace = '"+traceID+"'", "2")

	// A backlog meets pgx's default pool, while an ordinary route is in use.
	const backlog = 1000
	must(db.Exec("INSERT INTO shop_wallet VALUES ('c', 0)"))
	client := node.NewClient(assent.Options{})
	credit := assent.Msg{Steps: []assent.MsgStep{{Action: "http://" + listener.Addr().String() + "/refund?tenant=c", Payload: 1}}, DeliverAt: node.Now().Add(time.Hour)}
	var submitting sync.WaitGroup
	for first := range 20 {
		submitting.Go(func() {
			for n := first; n < backlog; n += 20 {
				must(0, client.SubmitMsg(ctx, fmt.Sprint("backlog-", n), credit))
			}
		})
	}
	submitting.Wait()
	var visits int
	var slowest time.Duration
	var visiting sync.WaitGroup
	draining, drained := context.WithCancel(ctx)
	visiting.Go(func() {
		for ; draining.Err() == nil; visits++ {
			asked := time.Now()
			post("/visits?id=0")
			slowest = max(slowest, time.Since(asked))
		}
	})
	began := time.Now()
	node.Skip(2 * time.Hour)
	drained()
	visiting.Wait()
	await(db, "SELECT cents FROM shop_wallet WHERE owner = 'c'", fmt.Sprint(backlog))
	t.Logf("the backlog took %v, and the slowest of %d visits meanwhile %v", time.Since(began), visits, slowest)
	equal(t, visits > 1, true)
}

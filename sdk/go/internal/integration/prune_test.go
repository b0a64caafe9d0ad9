package integration

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

// oldRows returns a barrier whose table has an old row for each gid, and a function that counts its rows.
func oldRows[Tx any](t *testing.T, b bank[Tx], gids ...string) (*barrier.Barrier[Tx], func() int) {
	must(b.db.Exec("DROP TABLE IF EXISTS pruned"))
	pruned := b.with(barrier.WithTable("pruned"))
	is(t, pruned.CreateTable(t.Context()), nil)
	must(b.db.Exec("INSERT INTO pruned (gid, create_time) VALUES ('" + strings.Join(gids, "', '2001-01-01'), ('") + "', '2001-01-01')"))
	return pruned, func() (count int) {
		must(0, b.db.QueryRow("SELECT COUNT(*) FROM pruned").Scan(&count))
		return count
	}
}

// fakeCluster responds by path, or to a query by gid.
func fakeCluster(t *testing.T, differences map[string]string) *assent.Client {
	responses := map[string]string{
		"/v1/whoami":   `{"gidPrefix":null,"permissions":["txn:read"]}`,
		"/v1/members":  `{"clusterId":"c"}`,
		"/v1/overview": `{"stale":false,"cluster":{"quarantined":false}}`,
	}
	maps.Copy(responses, differences)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, cmp.Or(responses[r.URL.Path], responses[r.URL.Query().Get("gid")], `{"transaction":null}`))
	}))
	t.Cleanup(server.Close)
	return must(durable.NewClient(assent.Options{Endpoints: []string{server.URL}}))
}

func testPrune[Tx any](t *testing.T, b bank[Tx]) {
	t.Run("prunes in batches what the cluster does not need", func(t *testing.T) {
		gids := []string{"open", "open~child", "stands", "odd", "late", "succeeded", "é~x"}
		for n := range 300 {
			gids = append(gids, fmt.Sprint("gone-with-a-gid-that-is-as-long-as-most-", n))
		}
		pruned, count := oldRows(t, b, gids...)
		is(t, pruned.Call(deliveryOf(t, "late", "action"), func(Tx) error { return nil }), nil)
		client := fakeCluster(t, map[string]string{
			"open":      `{"transaction":{"status":"prepared"}}`,
			"stands":    `{"transaction":{"expired":true,"status":"failed","outcome":"unknown"}}`,
			"succeeded": `{"transaction":{"expired":true,"status":"succeed"}}`,
			"odd":       `{}`,
		})
		first := must(pruned.Prune(t.Context(), client, barrier.PruneOptions{ClusterID: "c", GIDsMax: 210}))
		rest := must(pruned.Prune(t.Context(), client, barrier.PruneOptions{ClusterID: "c", After: first.Next}))
		equal(t, first.Next != "" && rest.Next == "", true)
		equal(t, first.DeletedRows+rest.DeletedRows, 302)
		equal(t, first.KeptGIDs+rest.KeptGIDs, 4)
		equal(t, count(), 6)
	})
}

func TestPruningTrustsOnlyTheRightCluster(t *testing.T) {
	pruned, count := oldRows(t, pgxBank(t), "open", "gone")
	for _, c := range []struct{ route, response, problem string }{
		{"/v1/whoami", `{"gidPrefix":"shop-","permissions":["txn:read"]}`, "role viewer"},
		{"/v1/whoami", `{"permissions":["txn:query"]}`, "role viewer"},
		{"/v1/members", `{"clusterId":"new"}`, "restored"},
		{"/v1/overview", `{"stale":false,"cluster":{"quarantined":true}}`, "quarantine"},
		{"/v1/overview", `{"stale":true,"cluster":{"quarantined":false}}`, "quorum"},
		{"open", "<html>", "no JSON"},
	} {
		_, err := pruned.Prune(t.Context(), fakeCluster(t, map[string]string{c.route: c.response}), barrier.PruneOptions{ClusterID: "c"})
		mentions(t, err, c.problem)
	}
	_, err := pruned.Prune(t.Context(), fakeCluster(t, nil), barrier.PruneOptions{ClusterID: "c", OlderThan: 90})
	is(t, err, assent.ErrUsage)
	equal(t, count(), 2)

	node := assenttest.Start(t)
	is(t, node.NewClient(assent.Options{}).SubmitMsg(t.Context(), "open", assent.Msg{Steps: []assent.MsgStep{{Action: assent.NoCall}}, Delay: time.Hour}), nil)
	var members struct{ ClusterID string }
	response := must(http.Get(node.URL + "/v1/members"))
	defer response.Body.Close()
	is(t, json.NewDecoder(response.Body).Decode(&members), nil)
	equal(t, must(pruned.Prune(t.Context(), node.NewClient(assent.Options{}), barrier.PruneOptions{ClusterID: members.ClusterID})), barrier.Pruned{DeletedRows: 1, KeptGIDs: 1})
}

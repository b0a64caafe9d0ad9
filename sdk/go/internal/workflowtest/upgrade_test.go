package workflowtest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
)

const shopFolder = "internal/workflowtest/testdata/shop"

// One program is built with an earlier SDK and with this one. The first begins workflows, and the second ends them.
// The test needs the repository's history.
func TestWorkflowsOfEarlierReleasesFinish(t *testing.T) {
	node, current := assenttest.Start(t), buildShop(t, "../..", "ported.go", "durable.go", "never_proven.go")
	v0204 := buildShop(t, checkOut(t, "a79716fb"), "released.go")
	rc2 := buildShop(t, checkOut(t, "cfa8fa1d"), "released.go", "durable.go", "unproven.go")
	rc5 := buildShop(t, checkOut(t, "22ed6440"), "released.go", "durable.go", "unproven.go")
	rc6 := buildShop(t, checkOut(t, "8c9851eb9"), "ported.go", "durable.go", "proven.go")
	for _, c := range []struct{ release, binary, workflow string }{
		{"0.20.4", v0204, "order"}, {"1.0.0-rc.2", rc2, "order"}, {"1.0.0-rc.2", rc2, "durableOrder"},
		{"1.0.0-rc.5", rc5, "order"}, {"1.0.0-rc.5", rc5, "durableOrder"}, {"1.0.0-rc.6", rc6, "durableOrder"},
	} {
		for end, isApproved := range map[string]bool{"success": true, "rollback": false} {
			t.Run(c.release+"/"+c.workflow+"/"+end, func(t *testing.T) {
				s, gid := newShop(t, node), assent.NewGID()
				stop := s.run(c.binary)
				s.startWorkflow(c.workflow, gid)
				h := durable.Declare[any, int](c.workflow).Handle(durable.Remote(node.NewClient(assent.Options{})), gid)
				eventually(t, func() bool {
					status, err := h.Status(t.Context())
					return err == nil && status.Activity == durable.ActivitySleeping
				})
				stop()
				begun := []string{"hold", "charge", "pack", "pack"}
				s.expectLedger(begun...)

				if c.workflow == "order" {
					// It has gone on after a refusal, so a port without flow.Handled must not roll it back.
					stop = s.run(current, "FORGETS_HANDLED=1")
					node.Skip(time.Hour)
					eventually(t, func() bool {
						status, err := h.Status(t.Context())
						return err == nil && status.State == durable.Running && strings.Contains(status.Error+status.WaitingFor, "flow.Handled")
					})
					stop()
					s.expectLedger(begun...)
				}

				s.run(current)
				s.startWorkflow(c.workflow, gid) // A request that is retried across the deploy finds its workflow.
				node.Skip(time.Hour)
				must(t, durable.NewSignal[bool]("approval").Send(t.Context(), h, isApproved))
				switch cents, err := resultOf(t, h); {
				case isApproved && err == nil && cents == 100:
					s.expectLedger(append(begun, "ship")...)
				case !isApproved && assent.IsFailure(err):
					s.expectLedger(append(begun, "unpack", "unpack", "refund", "release-h1")...)
				default:
					t.Fatalf("got %d, %v", cents, err)
				}
			})
		}
	}
}

// checkOut returns a folder with the SDK of that commit, and with today's testdata/shop.
func checkOut(t *testing.T, commit string) string {
	sdk := t.TempDir()
	unpack := exec.Command("tar", "-x", "-C", sdk)
	unpack.Stdin = bytes.NewReader(outputOf(t, exec.Command("git", "-C", "../..", "archive", commit)))
	outputOf(t, unpack)
	must(t, os.RemoveAll(filepath.Join(sdk, shopFolder)))
	must(t, os.CopyFS(filepath.Join(sdk, shopFolder), os.DirFS("testdata/shop")))
	return sdk
}

func buildShop(t *testing.T, sdk string, files ...string) string {
	binary := filepath.Join(t.TempDir(), "shop")
	outputOf(t, exec.Command("go", append([]string{"build", "-C", filepath.Join(sdk, shopFolder), "-o", binary, "main.go"}, files...)...))
	return binary
}

func outputOf(t *testing.T, cmd *exec.Cmd) []byte {
	t.Helper()
	cmd.Stderr = os.Stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	return output
}

// A shop is a program whose worker is another process. It has no barrier, so its ledger shows any repeated step.
type shop struct {
	program
	process atomic.Pointer[url.URL]
}

func newShop(t *testing.T, node *assenttest.Node) *shop {
	s, mux := &shop{program: program{t: t, node: node}}, http.NewServeMux()
	mux.Handle("/callback", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(s.process.Load()) }})
	mux.HandleFunc("/{gid}/{effect}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Assent-Barrier", "none")
		assent.RespondContext(r.Context(), w, s.note(r.PathValue("effect"))(r.Context()))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *shop) run(binary string, env ...string) (stop func()) {
	cmd := exec.Command(binary, s.node.URL, s.url)
	cmd.Stderr, cmd.Env = os.Stderr, append(os.Environ(), env...)
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	must(s.t, errors.Join(inputErr, outputErr, cmd.Start()))
	stop = sync.OnceFunc(func() {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			s.t.Error(err)
		}
	})
	s.t.Cleanup(stop)
	address := url.URL{Scheme: "http"}
	_, err := fmt.Fscanf(output, "http://%s\n", &address.Host)
	must(s.t, err)
	s.process.Store(&address)
	return stop
}

func (s *shop) startWorkflow(name, gid string) {
	response, err := http.Post(s.process.Load().JoinPath("start", name, gid).String(), "", nil)
	must(s.t, err)
	must(s.t, response.Body.Close())
}

package assenttest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// A HandlerCheck describes a step for [CheckHandler].
type HandlerCheck struct {
	// Handler is your router, or one handler. It must accept unsigned calls, and keep the values of their contexts.
	Handler http.Handler
	// Action and Compensation are paths, such as /debit. Compensation may be empty.
	Action, Compensation string
	// Payload is sent as JSON.
	Payload any
	// Reset restores the state before each scenario.
	Reset func()
	// State returns a copy of what must be exact, such as balances and a provider's charges, without ids and times.
	// It must wait for the handler's background work, as by [Node.Skip] with 0.
	State func() any
}

// CheckHandler delivers each call twice, fails each of its barrier transactions before and after the commit, and sends
// the compensation first. It returns an error if the status or the state then differs from that of a single delivery.
// If the payload is refused, it also reports a fallback that changes the state without barrier.DeclareFallback.
func CheckHandler(ctx context.Context, check HandlerCheck) error {
	if check.Handler == nil || check.Reset == nil || check.State == nil {
		return errors.New("assenttest: a HandlerCheck needs Handler, Reset and State")
	}
	for _, path := range []string{check.Action, cmp.Or(check.Compensation, "/")} {
		if _, err := url.ParseRequestURI(path); err != nil || strings.Contains(path, " ") {
			return fmt.Errorf("assenttest: Action and Compensation are paths such as /debit, got %q", path)
		}
	}
	body, err := core.EncodeValue(check.Payload)
	if err != nil {
		return fmt.Errorf("assenttest: the Payload: %w", err)
	}
	c := &checker{HandlerCheck: check, ctx: ctx, body: body}
	if err := c.checkOp(opAction); err != nil || check.Compensation == "" {
		return err
	}
	if err := c.checkOp(opCompensate); err != nil {
		return err
	}
	c.begin(opAction)
	before := c.State()
	if early := c.deliver(opCompensate, 0); early.status != http.StatusOK {
		return fmt.Errorf("assenttest: a compensation before its action gets %d: %s", early.status, early.body)
	}
	c.deliver(opAction, 0)
	return c.compare("the compensation comes before its action", before)
}

const (
	opAction     = "action"
	opCompensate = "compensate"
)

type checker struct {
	HandlerCheck
	ctx  context.Context
	body []byte
	gid  string
}

// begin starts a scenario in which op is the next call.
func (c *checker) begin(op string) {
	c.Reset()
	if c.gid = assent.NewGID(); op == opCompensate {
		c.deliver(opAction, 0)
	}
}

func (c *checker) checkOp(op string) error {
	c.begin(op)
	once := c.deliver(op, 0)
	want := c.State()
	if once.status != http.StatusOK && (once.status != http.StatusConflict || op != opAction) {
		return fmt.Errorf("assenttest: the call (op %s) gets %d without any fault: %s", op, once.status, once.body)
	}
	if once.status == http.StatusOK && once.hasUndeclaredRefusal() && !reflect.DeepEqual(once.stateAtRefusal, want) {
		return errors.New("assenttest: the handler changes the state after a refusal, so it must first call barrier.DeclareFallback")
	}
	for fault := range 2*once.commits.Load() + 1 {
		scenario := fmt.Sprintf("the call (op %s) is delivered twice", op)
		if fault > 0 {
			scenario = fmt.Sprintf("the call (op %s) fails %s its commit %d", op, []string{"after", "before"}[fault%2], (fault+1)/2)
		}
		c.begin(op)
		last := c.deliver(op, fault)
		// The cluster repeats no call whose result it has got, so a dropped error loses its effect.
		if fault == 0 || last.status != http.StatusOK && last.status != http.StatusConflict {
			last = c.deliver(op, 0)
		}
		if last.status != once.status {
			return fmt.Errorf("assenttest: if %s, it ends with %d instead of %d: %s", scenario, last.status, once.status, last.body)
		}
		if err := c.compare(scenario, want); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) compare(scenario string, want any) error {
	if got := c.State(); !reflect.DeepEqual(got, want) {
		return fmt.Errorf("assenttest: if %s, the state is %+v instead of %+v", scenario, got, want)
	}
	return nil
}

func (c *checker) deliver(op string, fault int32) *delivery {
	path := map[string]string{opAction: c.Action, opCompensate: c.Compensation}[op]
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	query := url.Values{"gid": {c.gid}, "trans_type": {"saga"}, "branch_id": {"01"}, "op": {op}}
	d, response := &delivery{fault: fault, state: c.State}, httptest.NewRecorder()
	request := httptest.NewRequestWithContext(core.WithProbe(c.ctx, d), http.MethodPost, path+separator+query.Encode(), bytes.NewReader(c.body))
	request.Header.Set("Content-Type", "application/json")
	c.Handler.ServeHTTP(response, request)
	d.status, d.body = response.Code, response.Body.String()
	return d
}

// A delivery is one request, and its core.Probe.
type delivery struct {
	// fault is 2n-1 to fail before commit n, 2n to fail after it, and 0 for neither.
	fault   int32
	commits atomic.Int32
	state   func() any
	status  int
	body    string

	mu             sync.Mutex
	scope          *core.Scope
	stateAtRefusal any
}

var errInjected = errors.New("assenttest has injected this fault")

func (d *delivery) Commit(commit func() error) error {
	switch n := d.commits.Add(1); d.fault {
	case 2*n - 1:
		return errInjected
	case 2 * n:
		return errors.Join(commit(), errInjected)
	}
	return commit()
}

func (d *delivery) Refused(scope *core.Scope) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.scope, d.stateAtRefusal = scope, d.state()
}

func (d *delivery) hasUndeclaredRefusal() bool {
	if d.scope == nil {
		return false
	}
	for _, call := range d.scope.Failed() {
		if call.Refusal != nil && !call.HasFallback {
			return true
		}
	}
	return false
}

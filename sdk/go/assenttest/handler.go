package assenttest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// A HandlerCheck describes a step for [CheckHandler].
type HandlerCheck struct {
	// Handler is your router with its middleware, or one handler. It must accept unsigned calls, and keep the values of
	// their contexts.
	Handler http.Handler
	// Action and Compensation are paths, such as /debit. Compensation may be empty.
	Action, Compensation string
	// Payload is sent as JSON.
	Payload any
	// Reset restores the state before each scenario.
	Reset func()
	// State returns a copy of what must be exact, such as balances and a provider's charges, without ids and times.
	// It must wait for the handler's background work, as by [Node.Skip] with 0. A decimal or a time in it is
	// compared by its method Equal.
	State func() any

	// Restores says that the compensation must bring back the State from before the action. Leave it out only if the
	// state keeps a trace, such as a fee or a list of refunds.
	Restores bool
	// WithoutReceipt accepts a success or a refusal without a receipt, for a service in a client's WithoutReceipts.
	WithoutReceipt bool
	// Sequential leaves out the search for lost updates, which overlaps the calls of two gids, and accepts the State only
	// if one of their serial orders gives it.
	Sequential bool
	// Confirmation is the path of a TCC's confirm. Action is then its try, and Compensation its cancel.
	Confirmation string
	// CompensationPayload defaults to Payload.
	CompensationPayload any
	// Method is that of the action. Default: POST.
	Method string
	// Header goes with every call, as for middleware that needs a tenant.
	Header http.Header
	// GRPC says that Handler is a *grpc.Server. The paths are then like /bank.Bank/Debit, and each payload is the
	// []byte of an encoded message.
	GRPC bool
}

// CheckHandler delivers each call twice, fails each of its barrier transactions before and after the commit, and sends
// the compensation first. It returns an error if the status or the state then differs from that of a single delivery.
// If the payload is refused, it also reports a fallback that changes the state without barrier.DeclareFallback.
// It also demands receipts, and finds lost updates.
func CheckHandler(ctx context.Context, check HandlerCheck) error {
	c, err := newChecker(ctx, check)
	if err == nil {
		err = c.checkRetries()
	}
	if err == nil && !c.Sequential {
		return c.checkOverlaps()
	}
	return err
}

func (c *checker) checkRetries() error {
	check := c.HandlerCheck
	err := c.checkOp(c.action)
	// Nothing confirms a try that was refused.
	if err == nil && check.Confirmation != "" && !c.isRefused {
		err = c.checkOp(opConfirm)
	}
	if err != nil || check.Compensation == "" {
		return err
	}
	if err := c.checkOp(c.undo); err != nil {
		return err
	}
	c.begin(c.action)
	before := c.State()
	if early := c.deliver(c.undo, 0); early.status != http.StatusOK {
		return fmt.Errorf("assenttest: a compensation before its action gets %d: %s", early.status, early.body)
	}
	c.deliver(c.action, 0)
	if err := c.compare("the compensation comes before its action", before); err != nil || !check.Restores {
		return err
	}
	c.begin(c.undo)
	c.deliver(c.undo, 0)
	return c.compare("the action is compensated, which must restore the first state", before)
}

const opConfirm = "confirm"

type checker struct {
	HandlerCheck
	ctx       context.Context
	transType string
	// action and undo are the ops of that type.
	action, undo string
	calls        map[string]call
	gid          string
	isRefused    bool
}

// A call is the request of one op.
type call struct {
	method, path string
	body         []byte
}

func newChecker(ctx context.Context, check HandlerCheck) (*checker, error) {
	if check.Handler == nil || check.Reset == nil || check.State == nil {
		return nil, errors.New("assenttest: a HandlerCheck needs Handler, Reset and State")
	}
	if check.Restores && check.Compensation == "" {
		return nil, errors.New("assenttest: Restores needs a Compensation")
	}
	for _, path := range []string{check.Action, cmp.Or(check.Compensation, "/"), cmp.Or(check.Confirmation, "/")} {
		if _, err := url.ParseRequestURI(path); err != nil || strings.Contains(path, " ") {
			return nil, fmt.Errorf("assenttest: Action, Compensation and Confirmation are paths such as /debit, got %q", path)
		}
	}
	if check.CompensationPayload == nil {
		check.CompensationPayload = check.Payload
	}
	encode := core.EncodeValue
	if check.GRPC {
		encode = grpcFrame
	}
	body, err := encode(check.Payload)
	undoBody, undoErr := encode(check.CompensationPayload)
	if err = cmp.Or(err, undoErr); err != nil {
		return nil, fmt.Errorf("assenttest: the Payload: %w", err)
	}
	c := &checker{HandlerCheck: check, ctx: ctx, transType: "saga", action: "action", undo: "compensate"}
	if check.Confirmation != "" {
		c.transType, c.action, c.undo = "tcc", "try", "cancel"
	}
	c.calls = map[string]call{
		c.action:  {cmp.Or(check.Method, http.MethodPost), check.Action, body},
		c.undo:    {http.MethodPost, check.Compensation, undoBody},
		opConfirm: {http.MethodPost, check.Confirmation, body},
	}
	return c, nil
}

// begin starts a scenario in which op is the next call.
func (c *checker) begin(op string) {
	c.Reset()
	if c.gid = assent.NewGID(); op != c.action {
		c.deliver(c.action, 0)
	}
}

func (c *checker) checkOp(op string) error {
	c.begin(op)
	once := c.deliver(op, 0)
	want := c.State()
	if once.status != http.StatusOK && (once.status != http.StatusConflict || op != c.action) {
		return fmt.Errorf("assenttest: the call (op %s) gets %d without any fault: %s", op, once.status, once.body)
	}
	c.isRefused = once.status == http.StatusConflict
	if once.isDenied() {
		return fmt.Errorf("assenttest: the call (op %s) gets 200, although its handler's verdict is %q. Let no middleware change the status", op, once.verdict)
	}
	if !c.WithoutReceipt && !core.IsReceipt(once.receipt) {
		return fmt.Errorf("assenttest: the response to the call (op %s) has no receipt. Send it with assent.RespondContext, and let middleware keep the header %s", op, core.ReceiptHeader)
	}
	if once.status == http.StatusOK && once.hasUndeclaredRefusal() && !isSameState(once.stateAtRefusal, want) {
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
		if fault == 0 || !c.hasResult(last) {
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
	if got := c.State(); !isSameState(got, want) {
		return fmt.Errorf("assenttest: if %s, the state is %+v instead of %+v", scenario, got, want)
	}
	return nil
}

func (c *checker) hasResult(d *delivery) bool {
	return (d.status == http.StatusOK || d.status == http.StatusConflict) && (c.WithoutReceipt || core.IsReceipt(d.receipt) && !d.isDenied())
}

func (c *checker) deliver(op string, fault int32) *delivery {
	return c.serve(c.gid, op, &delivery{fault: fault, state: c.State})
}

func (c *checker) serve(gid, op string, d *delivery) *delivery {
	call, branch := c.calls[op], url.Values{"gid": {gid}, "trans_type": {c.transType}, "branch_id": {"01"}, "op": {op}}
	response := httptest.NewRecorder()
	target := call.path
	if !c.GRPC && strings.Contains(target, "?") {
		target += "&" + branch.Encode()
	} else if !c.GRPC {
		target += "?" + branch.Encode()
	}
	request := httptest.NewRequestWithContext(core.WithProbe(c.ctx, d), call.method, target, bytes.NewReader(call.body))
	request.Header.Set("Content-Type", "application/json")
	maps.Copy(request.Header, c.Header.Clone())
	if c.GRPC {
		d.status, d.body = serveGRPC(c.Handler, response, request, branch)
	} else {
		c.Handler.ServeHTTP(response, request)
		d.status, d.body = response.Code, response.Body.String()
	}
	header := response.Result().Header
	d.receipt, d.verdict = header.Get(core.ReceiptHeader), header.Get(core.VerdictHeader)
	return d
}

// A delivery is one request, and its core.Probe.
type delivery struct {
	// fault is 2n-1 to fail before commit n, 2n to fail after it, and 0 for neither.
	fault   int32
	commits atomic.Int32
	// beforeCommit and state may be nil.
	beforeCommit func(n int32)
	state        func() any
	verdict      string
	status       int
	body         string
	receipt      string

	mu             sync.Mutex
	scope          *core.Scope
	stateAtRefusal any
}

var errInjected = errors.New("assenttest has injected this fault")

func (d *delivery) isDenied() bool { return d.status == http.StatusOK && core.DeniesSuccess(d.verdict) }

func (d *delivery) Commit(commit func() error) error {
	n := d.commits.Add(1)
	if d.beforeCommit != nil {
		d.beforeCommit(n)
	}
	switch d.fault {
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
	if d.state != nil {
		d.scope, d.stateAtRefusal = scope, d.state()
	}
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

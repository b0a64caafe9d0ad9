package assent_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type order struct {
	Amount int
	Memo   string
}

func (o order) Validate() error {
	if o.Amount < 0 {
		return assent.Fail("negative FAILURE")
	}
	return nil
}

func TestHandler(t *testing.T) {
	unknown := fmt.Errorf("the commit: %w", assent.ErrOutcomeUnknown)
	errs := map[string]error{
		"refuse":  fmt.Errorf("wrapped: %w", assent.Fail("not ONGOING")),
		"both":    fmt.Errorf("%w: %w", assent.ErrFailure, errors.New("no funds")),
		"wait":    assent.ErrOngoing,
		"break":   errors.New("disk FAILURE"),
		"in part": fmt.Errorf("wrapped: %w", errors.Join(assent.Fail("one"), unknown)),
	}
	handler := durable.Handler(durable.Unsigned{}, func(ctx context.Context, in order) (string, error) {
		branch, _ := assent.BranchFrom(ctx)
		return branch.GID + " " + in.Memo, errs[in.Memo]
	}, assent.WithBodyLimit(100), assent.WithLogger(slog.New(slog.DiscardHandler)))
	for _, test := range []struct {
		payload string
		status  int
		body    string
	}{
		{`{"Memo":"FAILURE ONGOING"}`, 200, `"g \u0046AILURE \u004fNGOING"`},
		{`{"Memo":"refuse"}`, 409, `{"dtm_result":"FAILURE","message":"wrapped: not ongoing"}`},
		{`{"Memo":"both"}`, 409, `no funds`},
		{`{"Memo":"wait"}`, 425, `"dtm_result":"ONGOING"`},
		{`{"Memo":"break"}`, 500, `{"message":"disk failure"}`},
		{`{"Memo":"in part"}`, 500, `outcome unknown`},
		{`{"Amount":-1}`, 400, `negative failure`},
		{`{"Amount":1.5}`, 400, `{"message":"invalid payload: Amount does not fit int"}`},
		{`null`, 400, `it is missing`},
		{``, 400, `it is missing`},
		{`{} {}`, 400, `not JSON`},
		{strings.Repeat(" ", 101), 413, `100 bytes`},
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("POST", "/?gid=g&trans_type=saga&branch_id=01&op=action", strings.NewReader(test.payload)))
		if w.Code != test.status || !strings.Contains(w.Body.String(), test.body) {
			t.Errorf("%s: got %d %s", test.payload, w.Code, w.Body)
		}
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest("POST", "/?gid=g", strings.NewReader("{}")))
	equal(t, w.Code, 400)
}

// The cluster adds the branch behind the URL's own query. Taking the bank's branch_id for it would make a
// barrier skip the second step at that bank.
func TestAURLWithABranchParameterOfItsOwn(t *testing.T) {
	handler := durable.VoidHandler(durable.Unsigned{}, func(context.Context, any) error { return nil })
	for own, want := range map[string]int{"branch_id=7": 400, "op=refund": 400, "gid=": 400, "trans_type=wire": 400, "op=action": 200, "bank=7": 200} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("POST", "/?"+own+"&gid=g&trans_type=saga&branch_id=01&op=action", nil))
		if name, _, _ := strings.Cut(own, "="); w.Code != want || want == 400 && !strings.Contains(w.Body.String(), name+" twice") {
			t.Errorf("%s: got %d %s", own, w.Code, w.Body)
		}
	}
}

func TestANilBranchHidesTheOuterOne(t *testing.T) {
	_, ok := assent.BranchFrom(assent.WithBranch(assent.WithBranch(t.Context(), &step), nil))
	equal(t, ok, false)
}

func TestValidateDoesNotBlockACompensation(t *testing.T) {
	handler := durable.VoidHandler(durable.Unsigned{}, func(context.Context, expired) error { return nil })
	for call, want := range map[[2]string]int{
		{"action", `{"Cents":5}`}: 400, {"rollback", `{"Cents":5}`}: 200, {"compensate", `{"Cents":5,"Memo":""}`}: 200, {"confirm", `{"Cents":5}`}: 200,
		{"rollback", `{}`}: 400, {"rollback", `{"Amount":5}`}: 400,
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("POST", "/?gid=g&trans_type=saga&branch_id=01&op="+call[0], strings.NewReader(call[1])))
		if w.Code != want {
			t.Errorf("%s: got %d %s", call, w.Code, w.Body)
		}
	}
}

type expired struct{ Cents int }

func (expired) Validate() error { return errors.New("it has expired") }

func TestAHandlerKeepsTheDigitsOfAnID(t *testing.T) {
	w := httptest.NewRecorder()
	durable.Handler(durable.Unsigned{}, func(_ context.Context, in any) (any, error) { return in, nil }).
		ServeHTTP(w, httptest.NewRequest("POST", "/?gid=g&trans_type=saga&branch_id=01&op=action", strings.NewReader("[1873456789012345671]")))
	equal(t, w.Body.String(), "[1873456789012345671]")
}

package durable_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestMistakesDoNotCompile(t *testing.T) {
	const head = `package p; import ("context"; . "assent.example/assent/durable")
func f(flow *Flow, code func(context.Context) (int, error), do func(context.Context) error, undo func(context.Context, *int) error, other func(context.Context, *string) error) {
Step(flow, "right", code, Compensate(undo), Timeout(1), Retry{}, Idempotency{}); flow.Step("right", do, Pivot{}); flow.Call("right", "", 1, Compensation{}, Form())
`
	mistakes := []string{
		`Step(flow, "no effect", code)`,
		`Step(flow, "an option as the effect", code, Retry{})`,
		`Step(flow, "two effects", code, Pivot{}, ReadOnly{})`,
		`Step(flow, "another result", code, Compensate(other))`,
		`Step(flow, "no result", code, CompensateVoid(do))`,
		`Step(flow, "no payload", code, Compensation{URL: "u"})`,
		`Step(flow, "an option of a call", code, Pivot{}, RefusedBy(402))`,
		`Step(flow, "a lookup", code, Pivot{}, CallIdempotency{})`,
		`flow.Step("no effect", do)`,
		`flow.Step("no payload", do, Compensation{URL: "u"})`,
		`flow.Call("no effect", "u", 1)`,
		`flow.Call("code", "u", 1, CompensateVoid(do))`,
		`flow.Call("an option of a wait", "u", 1, Pivot{}, Deadline(flow.Now()))`,
		`NewSignal[int]("s").Wait(flow, Optional())`,
		`Declare[int, int]("w", Retry{})`,
	}
	file := filepath.Join(t.TempDir(), "p.go")
	check(os.WriteFile(file, []byte(head+strings.Join(mistakes, "\n")+"\n}"), 0o600))
	output, _ := exec.Command("go", "build", "-gcflags=-e", file).CombinedOutput()
	for at, line := range append(strings.Split(strings.TrimSpace(head), "\n"), mistakes...) {
		if isRejected := strings.Contains(string(output), fmt.Sprintf("p.go:%d:", at+1)); isRejected != (at >= 3) {
			t.Errorf("%s: rejected is %t, in\n%s", line, isRejected, output)
		}
	}
}

package durable_test

import (
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"assent.example/assent/durable"
)

func TestGoDocShowsEveryMember(t *testing.T) {
	entries := strings.Split(string(must(exec.Command("go", "doc", "-all", ".").Output())), "\ntype ")
	for _, value := range []any{
		&durable.Workflow[int, int]{}, &durable.Worker{}, &durable.Handle[int]{}, &durable.Future[int]{}, &durable.Status{},
		&durable.PendingWork{}, &durable.UntakenSignal{}, &durable.RefusedError{}, &durable.ExhaustedError{}, &durable.FailedError{},
		&durable.ReplayOptions{}, &durable.ReplayReport{}, &durable.Finding{}, &durable.UnreachedPatch{}, &durable.ItemOutcome[int]{}, &durable.Retry{},
	} {
		pointer := reflect.TypeOf(value)
		name, _, _ := strings.Cut(pointer.Elem().Name(), "[")
		entry := entries[slices.IndexFunc(entries, regexp.MustCompile(`^`+name+`\b`).MatchString)]
		for _, field := range reflect.VisibleFields(pointer.Elem()) {
			if field.IsExported() && !strings.Contains(entry, field.Name) {
				t.Errorf("%s lacks the field %s", name, field.Name)
			}
		}
		for i := range pointer.NumMethod() {
			if method := pointer.Method(i).Name; method != "Error" && method != "Is" && !strings.Contains(entry, ") "+method+"(") {
				t.Errorf("%s lacks the method %s", name, method)
			}
		}
	}
}

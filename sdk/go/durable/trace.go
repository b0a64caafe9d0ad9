package durable

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"assent.example/assent"
)

const (
	framesMax  = 20
	callersMax = 3 * framesMax
)

var modulePath = reflect.TypeFor[assent.Client]().PkgPath()

// A trace says where an error came from. "assent stuck" groups workflows by ThrownAt.
type trace struct {
	Stack    string `json:"stack,omitempty"`
	ThrownAt string `json:"thrown_at,omitempty"`
}

// A tracedError does not match ErrFailure even if a panic's value does: a panic is a bug.
type tracedError struct {
	text string
	trace
}

func (e *tracedError) Error() string { return e.text }

// panicError must be called by the deferred function that has recovered the value. A nil value stands
// for runtime.Goexit.
func panicError(value any) error {
	if value == nil {
		return withTrace("its goroutine has exited")
	}
	return withTrace(fmt.Sprintf("panic: %v", value))
}

// isPanicking reports whether a panic runs the deferred function that is calling. Only the stack tells that
// without recovering.
func isPanicking() bool {
	var pcs [callersMax]uintptr
	return slices.ContainsFunc(pcs[:runtime.Callers(2, pcs[:])], func(pc uintptr) bool {
		return runtime.FuncForPC(pc-1).Name() == "runtime.gopanic"
	})
}

// withTrace adds the frames of the application on this goroutine.
func withTrace(text string) error {
	err := &tracedError{text: text}
	pcs := make([]uintptr, callersMax)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(1, pcs)])
	own := modulePath + "/durable."
	var lines []string
	for more := true; more && len(lines) < framesMax; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, own) {
			continue
		}
		place := fmt.Sprintf("%s (%s:%d)", frame.Function, frame.File, frame.Line)
		if lines = append(lines, "at "+place); len(lines) == 1 {
			err.ThrownAt = place
		}
	}
	err.Stack = strings.Join(lines, "\n")
	return err
}

// traceOf falls back to the function that has returned the error, as Go's errors have no frames.
func traceOf(err error, function any) trace {
	var traced *tracedError
	if errors.As(err, &traced) {
		return traced.trace
	}
	if function == nil || errors.Is(err, ErrNondeterminism) {
		return trace{}
	}
	f := runtime.FuncForPC(reflect.ValueOf(function).Pointer())
	if f == nil {
		return trace{}
	}
	file, line := f.FileLine(f.Entry())
	place := fmt.Sprintf("%s (%s:%d)", f.Name(), file, line)
	return trace{Stack: "at " + place, ThrownAt: place}
}

// errorDetail has the prefix by which the cluster tells the program's errors from a service's.
func errorDetail(err error) string {
	if errors.Is(err, ErrNondeterminism) {
		return err.Error()
	}
	// Unlike Error, fmt survives a nil pointer in an error.
	return fmt.Sprintf("threw %v", err)
}

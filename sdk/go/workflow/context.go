package workflow

import (
	"context"
	"reflect"
	"strings"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

var modulePath = reflect.TypeFor[assent.Client]().PkgPath()

// runContext is the context of a run that this request begins. Only package durable passes values on: a step of an
// older program may look for a database transaction there, and must not find its caller's.
func runContext(request context.Context, w wire, def *definition) context.Context {
	ctx := context.Background()
	if def.isSafe {
		ctx = core.WithEarlyRefusals(inherited{context.WithoutCancel(request)})
	}
	return core.WithTrace(ctx, w.Trace(request))
}

// inherited hides the SDK's own values. A barrier's number, for one, must be the same in every run.
type inherited struct{ context.Context }

func (c inherited) Value(key any) any {
	if t := reflect.TypeOf(key); t != nil && strings.HasPrefix(t.PkgPath(), modulePath) {
		return nil
	}
	return c.Context.Value(key)
}

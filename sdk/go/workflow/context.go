package workflow

import (
	"context"
	"reflect"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

var modulePath = reflect.TypeFor[assent.Client]().PkgPath()

// runContext takes only the trace from the request that begins a run. Its other values would be missing in a replay,
// and a step that looks for a database transaction there must not find its caller's.
func runContext(request context.Context, w wire, def *definition) context.Context {
	ctx := core.WithTrace(context.Background(), w.Trace(request))
	if def.isSafe {
		return core.WithEarlyRefusals(ctx)
	}
	return ctx
}

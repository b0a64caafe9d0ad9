package assent

import (
	"cmp"
	"context"
	"net/http"

	"assent.example/assent/internal/core"
)

// WithTrace returns a context with the W3C trace context of an incoming request. Requests to the cluster and calls to
// services propagate it. Handlers and a worker's callback do that for you. With OpenTelemetry, set Options.InjectTrace.
func WithTrace(ctx context.Context, incoming http.Header) context.Context {
	return core.WithTrace(ctx, core.TraceIn(incoming))
}

// InjectTrace adds the trace context of a handler, a step or [WithTrace] to a request that you make yourself.
func InjectTrace(ctx context.Context, outgoing http.Header) { core.TraceFrom(ctx).AddTo(outgoing) }

// Trace takes no other header from the tracer, because baggage must not reach a provider.
func (c conn) Trace(ctx context.Context) core.Trace {
	if c.options.InjectTrace == nil {
		return core.TraceFrom(ctx)
	}
	header := http.Header{}
	c.options.InjectTrace(ctx, header)
	return cmp.Or(core.TraceIn(header), core.TraceFrom(ctx))
}

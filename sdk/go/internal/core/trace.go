package core

import (
	"context"
	"net/http"
	"regexp"
	"strings"
)

// A Trace has the W3C headers traceparent and tracestate.
type Trace struct{ Parent, State string }

// The node's limit.
const traceStateBytesMax = 512

var (
	traceParent = regexp.MustCompile(`^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}(-[!-~]{0,100})?$`)
	traceState  = regexp.MustCompile(`^[ -~]*$`)
)

type traceKey struct{}

// TraceIn leaves out a malformed header, with which a request could not be sent.
func TraceIn(header http.Header) Trace {
	trace := Trace{header.Get("Traceparent"), strings.Join(header.Values("Tracestate"), ",")}
	if !traceParent.MatchString(trace.Parent) {
		return Trace{}
	}
	if len(trace.State) > traceStateBytesMax || !traceState.MatchString(trace.State) {
		trace.State = ""
	}
	return trace
}

// WithTrace returns ctx itself for the zero Trace.
func WithTrace(ctx context.Context, trace Trace) context.Context {
	if trace.Parent == "" {
		return ctx
	}
	return context.WithValue(ctx, traceKey{}, trace)
}

// TraceFrom returns what [WithTrace] has stored.
func TraceFrom(ctx context.Context) Trace {
	trace, _ := ctx.Value(traceKey{}).(Trace)
	return trace
}

// AddTo leaves a traceparent that the header already has.
func (t Trace) AddTo(header http.Header) {
	if t.Parent == "" || header.Get("Traceparent") != "" {
		return
	}
	header.Set("Traceparent", t.Parent)
	if t.State != "" {
		header.Set("Tracestate", t.State)
	}
}

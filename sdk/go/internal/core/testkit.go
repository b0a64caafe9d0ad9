package core

// The hooks of package assenttest.

import "context"

// ReplayAfterEveryStep takes a worker. Package durable sets it.
var ReplayAfterEveryStep func(worker any)

// WatchValues takes a worker, and passes it the values that its workflows store. Package durable sets it.
var WatchValues func(worker any, watch ValueWatcher)

// Stop takes an *assent.Client, and fails its later requests to the cluster, so that a test which has failed does not
// go on waiting. Package assent sets it.
var Stop func(client any, why string)

// A ValueWatcher may be nil.
type ValueWatcher func(what string, value any)

// See passes a value on, before it is written as JSON.
func (watch ValueWatcher) See(what, name string, value any) {
	if watch != nil {
		watch(what+" "+name, value)
	}
}

// A Probe takes part in the barrier calls of one request.
type Probe interface {
	// Commit wraps the commit of a call, and may fail before or after it.
	Commit(commit func() error) error
	// Refused is called before the function sees a refusal.
	Refused(*Scope)
}

type probeKey struct{}

// WithProbe returns the context for a request of a test.
func WithProbe(ctx context.Context, probe Probe) context.Context {
	return context.WithValue(ctx, probeKey{}, probe)
}

// ProbeFrom returns one that changes nothing, unless [WithProbe] has stored another.
func ProbeFrom(ctx context.Context) Probe {
	if probe, ok := ctx.Value(probeKey{}).(Probe); ok {
		return probe
	}
	return noProbe{}
}

type noProbe struct{}

func (noProbe) Commit(commit func() error) error { return commit() }
func (noProbe) Refused(*Scope)                   {}

package durable

import (
	"context"
	"fmt"
	"net/http"
	"reflect"

	"assent.example/assent"
	"assent.example/assent/internal/core"
	"assent.example/assent/internal/handler"
)

// A Verifier admits only the calls that may be served. It is a *signature.Verifier, or [Unsigned].
type Verifier interface {
	Middleware(next http.Handler) http.Handler
}

// Unsigned accepts every call, so anybody who reaches the service can have a refund made. It is for tests, and for a
// service that checks its callers in another way.
type Unsigned struct{}

// Middleware returns next.
func (Unsigned) Middleware(next http.Handler) http.Handler { return next }

func checkVerifier(verifier Verifier) error {
	if v := reflect.ValueOf(verifier); !v.IsValid() || (v.Kind() == reflect.Pointer && v.IsNil()) {
		return fmt.Errorf("%w: the Verifier is nil. Make one with signature.NewVerifier, or accept calls from anybody with durable.Unsigned{}", assent.ErrUsage)
	}
	return nil
}

// Handler serves a step or a compensation, of a workflow or of any other transaction. It verifies the call's signature,
// decodes the JSON payload, puts the branch for a barrier into the context, and sends the result as JSON. fn refuses
// with [assent.Fail]. Any other error is retried.
//
// A call may be repeated, so fn needs a barrier or an idempotency key. assenttest.CheckHandler tests that.
//
// If In has a method Validate() error, it is called first. A payload that is invalid, or missing although In cannot be
// nil, gets 400. That is no refusal: the cluster retries. A compensation or a confirmation must succeed, so it is
// served although Validate fails, unless its payload is {} or a field seems to be renamed. A retry
// is also served if the method ValidateAsOf(time.Time) error accepts the time of the first attempt.
//
// Like [http.Handle], it panics for a mistake in the program: a nil verifier.
func Handler[In, Out any](verifier Verifier, fn func(ctx context.Context, in In) (Out, error), options ...assent.HandlerOption) http.Handler {
	return verified(verifier, handler.New(fn, options...))
}

// VoidHandler is [Handler] for a function without a result.
func VoidHandler[In any](verifier Verifier, fn func(ctx context.Context, in In) error, options ...assent.HandlerOption) http.Handler {
	return verified(verifier, handler.NewVoid(fn, options...))
}

func verified(verifier Verifier, next http.Handler) http.Handler {
	if err := checkVerifier(verifier); err != nil {
		panic(err)
	}
	return verifier.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(core.WithEarlyRefusals(r.Context())))
	}))
}

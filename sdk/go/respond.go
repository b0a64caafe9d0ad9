package assent

import (
	"context"
	"errors"
	"net/http"

	"assent.example/assent/internal/core"
)

// RespondContext writes a branch's response: 200 for nil, 409 for a failure (see [IsFailure]), 425 for [ErrOngoing], and
// otherwise 500, which the cluster retries. The response has the barrier's receipt and the verdict, so that no
// middleware can turn an error into a success. Ctx is the result of [WithBranch].
// A success becomes the failure of [RefuseIfCompensated], if there is one.
func RespondContext(ctx context.Context, w http.ResponseWriter, err error) {
	if err == nil {
		err = RefuseIfCompensated(ctx)
	}
	if scope := core.ScopeFrom(ctx); scope != nil {
		w.Header().Set(core.ReceiptHeader, scope.Receipt())
	}
	respond(w, err)
}

// RefuseIfCompensated returns a failure if a barrier has skipped this action or try, and has its compensation on
// record. The call may belong to a new transaction under a forgotten gid, and must not count as a success. Only a
// handler that writes its own response, and not to the writer of a signature.Verifier's middleware, needs this. Call
// it last, and pass its error to [RespondContext].
func RefuseIfCompensated(ctx context.Context) error { return core.ScopeFrom(ctx).Compensated() }

// InjectReceipt adds the receipt to a response that a handler writes itself, as one with a result. Call it after the
// last barrier call, and after [RefuseIfCompensated]. It adds nothing if the context has no branch, or if that
// function returns a failure, so that a transaction which requires receipts does not count the response as a success.
func InjectReceipt(ctx context.Context, header http.Header) {
	if scope := core.ScopeFrom(ctx); scope != nil && scope.Compensated() == nil {
		header.Set(core.ReceiptHeader, scope.Receipt())
	}
}

func respond(w http.ResponseWriter, err error) {
	switch {
	case err == nil:
		core.WriteFields(w, http.StatusOK, map[string]string{"dtm_result": "SUCCESS"})
	case IsFailure(err):
		core.WriteRefusal(w, err)
	case errors.Is(err, ErrOngoing):
		core.WriteFields(w, http.StatusTooEarly, map[string]string{"dtm_result": "ONGOING", "message": core.WithoutReservedWords(err.Error())})
	case errors.Is(err, ErrFailure) && !errors.Is(err, ErrOutcomeUnknown):
		core.WriteError(w, http.StatusInternalServerError, core.MixedRefusal+err.Error())
	default:
		core.WriteError(w, http.StatusInternalServerError, err.Error())
	}
}

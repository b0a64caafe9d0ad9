package assent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"assent.example/assent/internal/core"
)

// A HandlerOption configures a [Handler] or a [VoidHandler].
type HandlerOption func(*handlerOptions)

type handlerOptions struct {
	bodyBytesMax int64
	logger       *slog.Logger
}

// WithBodyLimit sets the largest payload, in bytes. Default: 4 MiB, the cluster's limit for a transaction.
func WithBodyLimit(bytes int64) HandlerOption {
	return func(o *handlerOptions) { o.bodyBytesMax = bytes }
}

// WithLogger sets where errors go that are neither a failure nor [ErrOngoing]. Default: [slog.Default].
func WithLogger(logger *slog.Logger) HandlerOption {
	return func(o *handlerOptions) { o.logger = logger }
}

// SafeToRepeat tells assent-vet that a handler needs no barrier, as when it only reads. It has no effect at run time.
func SafeToRepeat() HandlerOption { return func(*handlerOptions) {} }

// The cluster would take these words in a result for the outcome.
var escapeWords = strings.NewReplacer("FAILURE", `\u0046AILURE`, "ONGOING", `\u004fNGOING`)

var errPanicked = errors.New("the handler has panicked")

// Handler serves a branch. It decodes the JSON payload, puts the branch into the context, and sends the
// result as JSON. An error is sent as by [RespondContext], so fn refuses with [Fail].
//
// If In has a method Validate() error, it is called first. A payload that is invalid, or missing although In
// cannot be nil, gets 400. That is no refusal: usually the two sides are of different versions, and the
// cluster's retry succeeds once that is fixed. A compensation or a confirmation must succeed, so it is served
// although Validate fails, unless its payload is {} or a field seems to be renamed.
//
// Deprecated: Use durable.Handler, which verifies the signature of each call.
func Handler[In, Out any](fn func(ctx context.Context, in In) (Out, error), options ...HandlerOption) http.Handler {
	o := handlerOptions{bodyBytesMax: 4 << 20}
	for _, option := range options {
		option(&o)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		branch, err := BranchFromRequest(r)
		if err != nil {
			respondError(w, http.StatusBadRequest, err.Error())
			return
		}
		// With a receipt, a 400 is not taken for the rejection of a hint.
		w.Header().Set(core.ReceiptHeader, core.EmptyReceipt)
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, o.bodyBytesMax))
		if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
			respondError(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("the body has more than %d bytes", tooLarge.Limit))
			return
		}
		var in In
		if err == nil {
			err = decodePayload(body, &in, slices.Contains(secondPhase, branch.Op), core.Age(branch))
		}
		if err != nil {
			respondError(w, http.StatusBadRequest, "invalid payload: "+err.Error())
			return
		}
		ctx := core.WithBranch(WithTrace(r.Context(), r.Header), branch)
		var result []byte
		hasReturned := false
		// The panic goes on to the host's recovery, whose response must not decide the outcome.
		defer func() {
			if !hasReturned {
				RespondContext(ctx, w, errPanicked)
			}
		}()
		err = core.ScopeFrom(ctx).Run(ErrUsage, func() error {
			out, err := fn(ctx, in)
			if err != nil {
				return err
			}
			if result, err = core.EncodeValue(out); err != nil {
				return usagef("the result cannot be sent as JSON: %v", err)
			}
			return nil
		})
		hasReturned = true
		injectReceiptFor(ctx, w.Header(), err)
		if err == nil {
			core.WriteJSON(w, http.StatusOK, []byte(escapeWords.Replace(string(result))))
			return
		}
		if !IsFailure(err) && !errors.Is(err, ErrOngoing) {
			cmp.Or(o.logger, slog.Default()).ErrorContext(ctx, "assent: a branch failed, and will be retried",
				"gid", branch.GID, "branch_id", branch.BranchID, "op", branch.Op, "error", err)
		}
		Respond(w, err)
	})
}

// VoidHandler is [Handler] for a function without a result.
//
// Deprecated: Use durable.VoidHandler, which verifies the signature of each call.
func VoidHandler[In any](fn func(ctx context.Context, in In) error, options ...HandlerOption) http.Handler {
	success := map[string]string{"dtm_result": "SUCCESS"}
	return Handler(func(ctx context.Context, in In) (map[string]string, error) { return success, fn(ctx, in) }, options...)
}

// The ops that follow an action or a try, which has accepted or rejected the payload already.
var secondPhase = []string{"compensate", "rollback", "cancel", "confirm"}

// decodePayload does not quote the payload, which operators may not be allowed to see.
func decodePayload[In any](body []byte, in *In, isSecondPhase bool, age time.Duration) error {
	body = bytes.TrimSpace(bytes.TrimPrefix(body, []byte("\ufeff")))
	if t := reflect.TypeFor[In](); len(body) == 0 || string(body) == "null" {
		switch t.Kind() {
		case reflect.Pointer, reflect.Interface:
			return nil
		case reflect.Map, reflect.Slice:
		default:
			// It would become a transfer of 0 to account 0.
			if t.Size() > 0 {
				return errors.New("it is missing")
			}
		}
	} else if !utf8.Valid(body) || !json.Valid(body) {
		return errors.New("it is not JSON in UTF-8")
	} else if err := core.Unmarshal(body, in); err != nil {
		if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
			return fmt.Errorf("%s does not fit %v", cmp.Or(wrong.Field, "it"), wrong.Type)
		}
		return fmt.Errorf("it does not fit %v", t)
	}
	for _, value := range []any{*in, in} {
		if validator, ok := value.(interface{ Validate() error }); ok {
			err := validator.Validate()
			// The first attempt may have committed, and only the barrier can tell.
			if dated, ok := value.(interface{ ValidateAsOf(time.Time) error }); ok && err != nil && age > 0 && dated.ValidateAsOf(time.Now().Add(-age)) == nil {
				return nil
			}
			if err != nil && isSecondPhase && len(body) > 0 && string(body) != "null" && !core.IsMisread(body, *in) {
				return nil
			}
			return err
		}
	}
	return nil
}

// Package handler serves a branch with a typed function, for package durable and for a barrier's check-back.
package handler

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

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// The cluster would take these words in a result for the outcome.
var escapeWords = strings.NewReplacer("FAILURE", `\u0046AILURE`, "ONGOING", `\u004fNGOING`)

var errPanicked = errors.New("the handler has panicked")

// New decodes the JSON payload, puts the branch into the context, and sends the result as JSON. It verifies no signature.
func New[In, Out any](fn func(ctx context.Context, in In) (Out, error), options ...assent.HandlerOption) http.Handler {
	o := core.HandlerOptions{BodyBytesMax: 4 << 20}
	for _, option := range options {
		option(&o)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		branch, err := assent.BranchFromRequest(r)
		if err != nil {
			core.WriteError(w, http.StatusBadRequest, err.Error())
			return
		}
		// With a receipt, a 400 is not taken for the rejection of a hint.
		w.Header().Set(core.ReceiptHeader, core.EmptyReceipt)
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, o.BodyBytesMax))
		if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
			core.WriteError(w, http.StatusRequestEntityTooLarge, fmt.Sprintf("the body has more than %d bytes", tooLarge.Limit))
			return
		}
		var in In
		if err == nil {
			err = decodePayload(body, &in, slices.Contains(secondPhase, branch.Op), core.Age(branch))
		}
		if err != nil {
			core.WriteError(w, http.StatusBadRequest, "invalid payload: "+err.Error())
			return
		}
		ctx := core.WithBranch(assent.WithTrace(r.Context(), r.Header), branch)
		var result []byte
		hasReturned := false
		// The panic goes on to the host's recovery, whose response must not decide the outcome.
		defer func() {
			if !hasReturned {
				assent.RespondContext(ctx, w, errPanicked)
			}
		}()
		err = core.ScopeFrom(ctx).Run(assent.ErrUsage, func() error {
			out, err := fn(ctx, in)
			if err != nil {
				return err
			}
			if result, err = core.EncodeValue(out); err != nil {
				return fmt.Errorf("%w: the result cannot be sent as JSON: %v", assent.ErrUsage, err)
			}
			return nil
		})
		hasReturned = true
		if err == nil {
			assent.InjectReceipt(ctx, w.Header())
			core.WriteJSON(w, http.StatusOK, []byte(escapeWords.Replace(string(result))))
			return
		}
		if !assent.IsFailure(err) && !errors.Is(err, assent.ErrOngoing) {
			cmp.Or(o.Logger, slog.Default()).ErrorContext(ctx, "assent: a branch failed, and will be retried",
				"gid", branch.GID, "branch_id", branch.BranchID, "op", branch.Op, "error", err)
		}
		assent.RespondContext(ctx, w, err)
	})
}

// NewVoid is [New] for a function without a result.
func NewVoid[In any](fn func(ctx context.Context, in In) error, options ...assent.HandlerOption) http.Handler {
	success := map[string]string{"dtm_result": "SUCCESS"}
	return New(func(ctx context.Context, in In) (map[string]string, error) { return success, fn(ctx, in) }, options...)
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

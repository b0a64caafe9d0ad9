package main

import (
	"errors"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var kinds = []struct {
	class error
	name  string
}{
	{assent.ErrFailure, "failure"},
	{assent.ErrOngoing, "ongoing"},
	{assent.ErrGIDTaken, "gidTaken"},
	{assent.ErrKeyHeld, "keyHeld"},
	{assent.ErrNotFound, "notFound"},
	{assent.ErrRefused, "refused"},
	{assent.ErrInvalidRequest, "invalidRequest"},
	{assent.ErrUnavailable, "unavailable"},
}

func problemOf(err error) object {
	problem := object{"kind": "other", "message": err.Error(), "isOutcomeUnknown": errors.Is(err, assent.ErrOutcomeUnknown)}
	for _, kind := range kinds {
		if errors.Is(err, kind.class) {
			problem["kind"] = kind.name
			break
		}
	}
	var failed *durable.FailedError
	var refused *durable.RefusedError
	var exhausted *durable.ExhaustedError
	switch {
	case errors.As(err, &failed):
		problem["kind"], problem["cause"], problem["step"] = "workflowFailed", failed.Kind, failed.Step
		problem["reason"], problem["committed"] = failed.Reason, list(failed.Committed)
		problem["effects"] = list(failed.Effects)
	case errors.As(err, &refused):
		problem["kind"], problem["step"], problem["status"], problem["body"] = "stepRefused", refused.Step, refused.Status, refused.Body
	case errors.As(err, &exhausted):
		problem["kind"], problem["step"], problem["attempts"] = "stepExhausted", exhausted.Step, exhausted.Attempts
	}
	return problem
}

// list is [] in JSON, and never null.
func list[T any](items []T) []T { return append([]T{}, items...) }

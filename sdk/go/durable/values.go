package durable

// Keeps JSON from changing a value silently, and a Validator from rejecting what it has accepted before.

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"assent.example/assent/internal/core"
)

// An invalidValue has been decoded from text, and fails its Validator.
type invalidValue struct {
	error
	text      []byte
	value     any
	validator Validator
}

// asOf drops the error if the value was valid when it was accepted. acceptedMs is 0 if that time is not known.
func asOf(err error, acceptedMs int64) error {
	var invalid *invalidValue
	if !errors.As(err, &invalid) || acceptedMs == 0 {
		return err
	}
	if dated, ok := invalid.validator.(DatedValidator); ok && validateAsOf(dated, time.UnixMilli(acceptedMs).UTC()) == nil {
		return nil
	}
	return err
}

func validateAsOf(dated DatedValidator, accepted time.Time) (err error) {
	defer recoverInto(&err)
	return dated.ValidateAsOf(accepted)
}

// excuse drops a Validator's error about a value that the workflow has gone on with, such as a date that has passed
// since. A rollback needs no valid value at all. The error stands if a deploy has changed the type's fields so that
// the value may be another one.
func excuse(err error, isAccepted, isRollingBack bool) error {
	var invalid *invalidValue
	switch {
	case !errors.As(err, &invalid):
		return err
	case isRollingBack && !core.IsMisread(invalid.text, invalid.value):
		return nil
	case isAccepted && !core.LacksField(invalid.text, invalid.value):
		return nil
	}
	return err
}

// checkFields is for a record that was written from the same type, so a field that the type lacks has been renamed or
// removed by a deploy. Replay reports both. A worker stops only if the field may have been renamed, and would be read
// as zero, because a deploy that adds a field must be revertible.
func (e *execution) checkFields(what, text string, value any) error {
	if field := core.DroppedField([]byte(text), value); field != "" && (e.isCheck || core.MayBeRenamed([]byte(text), value)) {
		return fmt.Errorf("%s is on record with the field %s, which %T would drop. Keep that name in a json tag until such workflows have ended", what, field, value)
	}
	return nil
}

// checkResultFields is checkFields for the result of a step.
func (e *execution) checkResultFields(s *step, data string, value any) error {
	if !s.hasOwnResult || e.def.isWaived(s.name) {
		return nil
	}
	if err := e.checkFields("the result of step "+s.name, data, value); err != nil {
		return usagef("%v, or list the step in ChangedSteps if the field is not needed", err)
	}
	return nil
}

// checkNew is for a step that is not on record. It must not stop a replay, which may be that of a rollback.
func (s *step) checkNew() error {
	if err := cmp.Or(s.unproven, s.unprovenCompensation); err != nil {
		return usagef("step %s: %v", s.name, err)
	}
	for _, value := range s.values {
		if err := core.CheckContent(value); err != nil {
			return usagef("step %s: %v", s.name, err)
		}
	}
	return nil
}

// checkNextInput rejects an input that grows or shrinks whenever it is read and written, as when UnmarshalJSON turns
// euros into cents. One that changes only once is being normalized.
func (e *execution) checkNextInput(text string) error {
	var isRollingBack bool
	e.co.inside(func() { isRollingBack = e.journal.isRollingBack })
	if isRollingBack {
		return nil
	}
	once, err := e.def.reread(text)
	if err != nil || once == text {
		return nil
	}
	if twice, err := e.def.reread(once); err == nil && twice == once {
		return nil
	}
	return usagef("the input of ContinueAsNew changes whenever it is read, so the next run would get another value. Give its type a MarshalJSON that undoes its UnmarshalJSON")
}

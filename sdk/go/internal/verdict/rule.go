package verdict

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"assent.example/assent/internal/core"
	"assent.example/assent/internal/pointer"
)

// A Rule has the options of a step that change what a response means.
type Rule struct {
	provider     bool
	trustAnyPage bool
	pivot        bool
	refusedBy    []refusal
	unlisted     *unlistedErrors
	firstOnly    []int
	field        *field
}

type refusal struct {
	Status int
	Path   *string
	Values []any
	Except []any
	// isBare says that it was given as a number.
	isBare bool
}

type unlistedErrors struct {
	Path   string
	Except []any
}

var unlistedErrorStatuses = []int{400, 402, 403, 404, 422}

type field struct {
	Path                      string
	Success, Failure, Ongoing []any
}

// RuleOf parses the rule of a call.
func RuleOf(call core.Call) (Rule, error) {
	rule := Rule{provider: call.Provider, trustAnyPage: call.TrustAnyPage, pivot: call.Pivot, firstOnly: call.FirstOnly}
	for _, raw := range call.RefusedBy {
		var one refusal
		if one.isBare = json.Unmarshal(raw, &one.Status) == nil; !one.isBare {
			if err := json.Unmarshal(raw, &one); err != nil {
				return Rule{}, fmt.Errorf("refused_by is invalid: %w", err)
			}
		}
		rule.refusedBy = append(rule.refusedBy, one)
	}
	if len(call.UnlistedErrors) > 0 {
		if err := json.Unmarshal(call.UnlistedErrors, &rule.unlisted); err != nil {
			return Rule{}, fmt.Errorf("unlisted_errors is invalid: %w", err)
		}
	}
	if len(call.Field) > 0 {
		if err := json.Unmarshal(call.Field, &rule.field); err != nil {
			return Rule{}, fmt.Errorf("outcome.field is invalid: %w", err)
		}
	}
	return rule, nil
}

// ForRepeat drops the statuses with which a provider may also answer the repeat of a success.
func (r Rule) ForRepeat() Rule {
	if !r.provider {
		return r
	}
	repeat := r
	repeat.refusedBy, repeat.unlisted, repeat.firstOnly = nil, nil, slices.Clone(r.firstOnly)
	for _, one := range r.refusedBy {
		if one.isBare && core.RefusesOnlyFirst(one.Status) {
			repeat.firstOnly = append(repeat.firstOnly, one.Status)
		} else {
			repeat.refusedBy = append(repeat.refusedBy, one)
		}
	}
	return repeat
}

// refuses ranks an unlisted error's code below a refusal that names it, and above one that names only the status.
func (r Rule) refuses(status int, body string) bool {
	var code any
	if r.unlisted != nil && slices.Contains(unlistedErrorStatuses, status) {
		code, _ = valueAt(body, r.unlisted.Path)
		// Stripe's error for a key that was used before has a type, and no code.
		parent := r.unlisted.Path[:strings.LastIndex(r.unlisted.Path, "/")+1]
		if kind, _ := valueAt(body, parent+"type"); kind != nil && isExcepted(kind, r.unlisted.Except) {
			code = kind
		}
	}
	if code != nil && !isExcepted(code, r.unlisted.Except) {
		return true
	}
	return slices.ContainsFunc(r.refusedBy, func(one refusal) bool {
		if one.Status != status || one.Path == nil {
			return one.Status == status && code == nil
		}
		value, ok := valueAt(body, *one.Path)
		if one.Except == nil {
			return ok && slices.Contains(one.Values, value)
		}
		return ok && value != nil && !isExcepted(value, one.Except)
	})
}

func isExcepted(value any, except []any) bool {
	return slices.ContainsFunc(except, func(other any) bool { return textOf(other) == textOf(value) })
}

// verdict needs the values that a * finds to agree, unless one is ongoing.
func (f *field) verdict(body string) core.Verdict {
	var verdicts []core.Verdict
	for _, raw := range pointer.Each(json.RawMessage(body), f.Path) {
		verdicts = append(verdicts, f.verdictOf(raw))
	}
	if slices.Contains(verdicts, core.Ongoing) {
		return core.Ongoing
	}
	if verdicts = slices.Compact(verdicts); len(verdicts) == 1 {
		return verdicts[0]
	}
	return core.Unknown
}

func (f *field) verdictOf(raw json.RawMessage) core.Verdict {
	switch value, ok := scalarOf(raw); {
	case !ok:
		return core.Unknown
	case slices.Contains(f.Success, value):
		return core.Success
	case slices.Contains(f.Failure, value):
		return core.Failure
	case slices.Contains(f.Ongoing, value):
		return core.Ongoing
	}
	return core.Unknown
}

// valueAt returns the scalar or null at a JSON Pointer.
func valueAt(body, path string) (any, bool) { return scalarOf(pointer.At(json.RawMessage(body), path)) }

func scalarOf(raw json.RawMessage) (any, bool) {
	var value any
	err := json.Unmarshal(raw, &value)
	switch value.(type) {
	case map[string]any, []any:
		return nil, false
	}
	return value, err == nil
}

func textOf(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case float64:
		return strconv.FormatFloat(value, 'f', -1, 64)
	}
	return fmt.Sprint(value)
}

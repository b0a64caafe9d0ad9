package durable

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"assent.example/assent/internal/core"
	"assent.example/assent/internal/targets"
)

// Void is the input, result or signal of something that has none.
type Void struct{}

// UnmarshalJSON ignores the value.
func (*Void) UnmarshalJSON([]byte) error { return nil }

// A Validator checks a decoded value. If the type of an input, a signal or a result implements it, an
// invalid input or signal is rejected, and an invalid result stops the workflow. A value that the
// workflow has gone on with stays valid, also if it has a date that has passed since.
type Validator interface {
	Validate() error
}

// A DatedValidator has a rule about the time. A value can wait before the workflow reads it, as an input does for
// its concurrency key. If Validate then fails, ValidateAsOf decides, with the time at which the cluster accepted it.
type DatedValidator interface {
	Validator
	ValidateAsOf(accepted time.Time) error
}

// isVoid also holds for struct{}.
func isVoid[T any]() bool {
	t := reflect.TypeFor[T]()
	return t.Kind() == reflect.Struct && t.NumField() == 0
}

func marshal(value any) (text string, err error) {
	defer recoverInto(&err)
	data, err := core.Marshal(value)
	return string(data), err
}

// encode returns an empty text for Void.
func encode(value any) (string, error) {
	switch value := value.(type) {
	case Void:
		return "", nil
	case rawResult:
		return string(value), nil
	}
	return marshal(value)
}

// decode refuses a missing value unless T can be nil, because a zero id or amount would look real.
func decode[T any](text string) (value T, err error) {
	defer recoverInto(&err)
	if isVoid[T]() {
		return value, nil
	}
	if text == "" || text == "null" {
		if canBeNull(reflect.TypeFor[T]()) {
			return value, nil
		}
		return value, errors.New("it is empty")
	}
	if err := core.Unmarshal([]byte(text), &value); err != nil {
		return value, err
	}
	validator, ok := any(value).(Validator)
	if !ok {
		validator, ok = any(&value).(Validator)
	}
	if ok {
		if err := validator.Validate(); err != nil {
			return value, &invalidValue{err, []byte(text), value, validator}
		}
	}
	return value, nil
}

func canBeNull(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map:
		return true
	default:
		zero, err := marshal(reflect.Zero(t).Interface())
		return err == nil && zero == "null"
	}
}

// A decoder is decode for the type of one step.
type decoder func(text string) (any, error)

func decoderOf[T any]() decoder {
	return func(text string) (any, error) { return decode[T](text) }
}

// bodyDecoderOf is for a service, which may respond with plain text or a byte order mark.
func bodyDecoderOf[T any]() decoder {
	return func(text string) (any, error) {
		text = strings.TrimPrefix(text, "\uFEFF")
		trimmed := strings.TrimSpace(text)
		isText := reflect.TypeFor[T]().Kind() == reflect.String && !strings.HasPrefix(trimmed, `"`)
		if trimmed != "" && (isText || !json.Valid([]byte(trimmed))) {
			trimmed, _ = marshal(text)
		}
		// Unlike null, an empty body is no value, and a nil pointer would only panic later.
		if trimmed == "" && reflect.TypeFor[T]().Kind() == reflect.Pointer {
			return nil, errors.New("it is empty")
		}
		value, err := decode[T](trimmed)
		if isVoid[T]() {
			return value, err
		}
		return value, cmp.Or(targets.CheckUnredacted(text, value), err)
	}
}

// checkDoubles is for a signal, whose numbers the cluster rewrites. A rounded id would be someone else's.
func checkDoubles(text string) error {
	tokens := json.NewDecoder(strings.NewReader(text))
	tokens.UseNumber()
	for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
		if number, ok := token.(json.Number); ok && !core.FitsDouble(number) {
			return errors.New(`it has a number that the cluster would round to a float64. Send it as a string, as with the tag json:",string"`)
		}
	}
	return nil
}

// recoverInto guards the methods of users' types.
func recoverInto(err *error) {
	if value := recover(); value != nil {
		*err = fmt.Errorf("panic: %v", value)
	}
}

func truncate(text string, bytesMax int) string {
	if len(text) <= bytesMax {
		return text
	}
	for bytesMax > 0 && !utf8.RuneStart(text[bytesMax]) {
		bytesMax--
	}
	return text[:bytesMax]
}

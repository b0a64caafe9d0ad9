package core

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
)

// Marshal is json.Marshal without the escapes for HTML, so that all clients send the same bytes.
func Marshal(value any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n")), err
}

// EncodeValue is Marshal and CheckContent, for a user's value.
func EncodeValue(value any) ([]byte, error) {
	data, err := Marshal(value)
	return data, cmp.Or(err, CheckContent(value))
}

// CheckContent rejects a struct that has content, of which JSON keeps nothing, such as a transfer with a lower-case
// amount. The unexported fields of a protobuf message are no content.
func CheckContent(value any) error {
	switch value.(type) {
	case json.Marshaler, interface{ MarshalText() ([]byte, error) }, interface{ ProtoMessage() }:
		return nil
	}
	v := reflect.Indirect(reflect.ValueOf(value))
	if v.Kind() != reflect.Struct || v.IsZero() || slices.ContainsFunc(reflect.VisibleFields(v.Type()), reflect.StructField.IsExported) {
		return nil
	}
	return fmt.Errorf("%v has no exported fields, so JSON would lose its content. Use a type with such fields, or with MarshalJSON and UnmarshalJSON", v.Type())
}

// A FingerprintedPayload lets a preset correct its request without changing the fingerprint by which a replay
// recognizes the step. Workers of different releases can then replay each other's steps.
type FingerprintedPayload struct{ Sent, Fingerprinted any }

// MarshalJSON writes what is sent.
func (p FingerprintedPayload) MarshalJSON() ([]byte, error) { return Marshal(p.Sent) }

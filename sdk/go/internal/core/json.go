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

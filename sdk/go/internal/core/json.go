package core

import (
	"bytes"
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

// EncodeValue is Marshal for a user's value. It rejects a struct whose fields would all be dropped, such as a
// transfer with a lower-case amount.
func EncodeValue(value any) ([]byte, error) {
	data, err := Marshal(value)
	if _, isCustom := value.(json.Marshaler); err != nil || isCustom || string(data) != "{}" {
		return data, err
	}
	t := reflect.Indirect(reflect.ValueOf(value)).Type()
	if t.Kind() == reflect.Struct && t.NumField() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported) {
		return nil, fmt.Errorf("%v has no exported fields", t)
	}
	return data, nil
}

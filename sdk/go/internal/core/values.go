package core

// Keeps the numbers that encoding/json would round without an error.

import (
	"bytes"
	"encoding/json"
	"math/big"
	"reflect"
	"strconv"
	"strings"
)

// FitsDouble reports whether the number is the same after it was read and written as a float64.
func FitsDouble(number json.Number) bool {
	double, err := number.Float64()
	if err != nil {
		return false
	}
	// Before the exact comparison, whose cost grows with the exponent.
	if double == 0 {
		digits, _, _ := strings.Cut(strings.ToLower(number.String()), "e")
		return !strings.ContainsAny(digits, "123456789")
	}
	given, isGiven := new(big.Rat).SetString(number.String())
	kept, _ := new(big.Rat).SetString(strconv.FormatFloat(double, 'g', -1, 64))
	return isGiven && given.Cmp(kept) == 0
}

// Unmarshal is json.Unmarshal, but in an interface, a number that a float64 would round is a json.Number.
func Unmarshal(data []byte, target any) error {
	if !hasLongNumber(data) || !json.Valid(data) {
		return json.Unmarshal(data, target)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	err := decoder.Decode(target)
	restoreDoubles(reflect.ValueOf(target))
	return err
}

// hasLongNumber may be wrong about a string. A float64 keeps any 15 digits.
func hasLongNumber(data []byte) bool {
	digits := 0
	for _, c := range data {
		if c >= '0' && c <= '9' {
			if digits++; digits > 15 {
				return true
			}
		} else if c != '.' {
			digits = 0
		}
	}
	return false
}

func restoreDoubles(v reflect.Value) {
	// It has made its content itself, which may have cycles.
	if v.IsValid() && reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		if number, ok := v.Interface().(json.Number); !ok {
			restoreDoubles(v.Elem())
		} else if double, _ := number.Float64(); FitsDouble(number) && v.CanSet() {
			v.Set(reflect.ValueOf(double))
		}
	case reflect.Pointer:
		restoreDoubles(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			restoreDoubles(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			settable := reflect.New(value.Type()).Elem()
			settable.Set(value)
			restoreDoubles(settable)
			v.SetMapIndex(key, settable)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if isEncoded(v.Type().Field(i)) {
				restoreDoubles(v.Field(i))
			}
		}
	}
}

func isEncoded(field reflect.StructField) bool {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return field.Tag.Get("json") != "-" && (field.IsExported() || (field.Anonymous && t.Kind() == reflect.Struct))
}

package core

// Finds what encoding/json would change or lose without an error.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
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

// Opaque returns a struct in the value that JSON would write as {}, such as "type Amount decimal.Decimal", or nil.
// It also looks into the types of nil pointers and of empty collections. isWhole says that it is the value itself.
func Opaque(value any) (found reflect.Type, isWhole bool) {
	found = opaqueIn(reflect.ValueOf(value), map[reflect.Type]bool{}, 0)
	t := reflect.TypeOf(value)
	return found, found != nil && (found == t || reflect.PointerTo(found) == t)
}

// A value with a cycle is left to the encoder, which rejects it.
const depthMax = 64

func opaqueIn(v reflect.Value, sampled map[reflect.Type]bool, depth int) reflect.Type {
	if !v.IsValid() || depth > depthMax || marshalsItself(v) {
		return nil
	}
	t := v.Type()
	var parts []reflect.Value
	switch v.Kind() {
	case reflect.Interface:
		parts = append(parts, v.Elem())
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		parts = elementsOf(v, sampled)
	case reflect.Struct:
		if t.Size() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported) {
			return t
		}
		for i := range t.NumField() {
			// A lock is no data.
			if field := t.Field(i); isEncoded(field) && field.Type.PkgPath() != "sync" {
				parts = append(parts, v.Field(i))
			}
		}
	}
	for _, part := range parts {
		if found := opaqueIn(part, sampled, depth+1); found != nil {
			return found
		}
	}
	return nil
}

// elementsOf gives a zero element if there is none, but only once for a type, which may be recursive.
func elementsOf(v reflect.Value, sampled map[reflect.Type]bool) (elements []reflect.Value) {
	element := v.Type().Elem()
	switch kind := element.Kind(); {
	case kind <= reflect.Complex128 || kind == reflect.String:
		return nil
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return []reflect.Value{v.Elem()}
	case v.Kind() != reflect.Pointer && v.Len() > 0:
		for _, one := range v.Seq2() {
			elements = append(elements, one)
		}
		return elements
	case sampled[v.Type()]:
		return nil
	}
	sampled[v.Type()] = true
	if v.Kind() == reflect.Map {
		return []reflect.Value{reflect.Zero(element)}
	}
	return []reflect.Value{reflect.New(element).Elem()}
}

func marshalsItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

package assenttest

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

// CheckValue returns an error if the value loses something in JSON, so that a retry, a replay or a compensation would
// read another one. It finds unexported fields with content, fields that share a name, text that is not UTF-8, and
// methods that write what they do not read. Use it for payloads, and for the results of barrier.Remember.
//
// It accepts a field with the tag json:"-", nil for an empty slice or map, and the plain JSON types in an interface.
func CheckValue(value any) error {
	if value == nil {
		return nil
	}
	written := reflect.ValueOf(value)
	if err := checkRoundTrip(written.Type().String(), written); err != nil {
		return fmt.Errorf("assenttest: %w", err)
	}
	return nil
}

// WatchValues fails the test if [CheckValue] reports an input, a signal or a result of the worker's workflows, or a
// result of their code. Call it before the first Start.
func WatchValues(t testing.TB, worker *durable.Worker) {
	core.WatchValues(worker, func(what string, value any) {
		if err := CheckValue(value); err != nil {
			t.Errorf("%v, in %s", err, what)
		}
	})
}

func checkRoundTrip(path string, written reflect.Value) error {
	read := reflect.New(written.Type())
	data, err := core.Marshal(written.Interface())
	if err == nil {
		err = core.Unmarshal(data, read.Interface())
	}
	if err != nil {
		return fmt.Errorf("%s cannot be read back from JSON: %w", path, err)
	}
	return loss(path, written, read.Elem())
}

// loss does not quote the values, which may be secrets.
func loss(path string, written, read reflect.Value) error {
	isSame, isDecided := compareWhole(written, read)
	if !isDecided {
		switch written.Kind() {
		case reflect.Struct:
			return lossOfFields(path, written, read)
		case reflect.Pointer:
			if !written.IsNil() && !read.IsNil() {
				return loss(path, written.Elem(), read.Elem())
			}
			isSame = written.IsNil() == read.IsNil() || isSameJSON(written, read)
		case reflect.Interface:
			if isSame = written.IsNil() == read.IsNil() || isSameJSON(written, read); isSame && !written.IsNil() {
				return checkRoundTrip(path, written.Elem())
			}
		case reflect.Slice, reflect.Array, reflect.Map:
			if isSame = written.Len() == read.Len(); isSame {
				return lossOfItems(path, written, read)
			}
		default:
			isSame = written.IsZero() && read.IsZero() || written.Comparable() && written.Equal(read)
		}
	}
	if isSame {
		return nil
	}
	return fmt.Errorf("%s is read back from JSON with another value", path)
}

// compareWhole is for types whose fields or bytes may differ between equal values, such as a time or a decimal.
func compareWhole(written, read reflect.Value) (isSame, isDecided bool) {
	t := written.Type()
	if !written.CanInterface() || t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface {
		return false, false
	}
	if equal, ok := equalMethod(t); ok {
		return equal(written, read), true
	}
	pointer := reflect.PointerTo(t)
	hasFormat := pointer.Implements(reflect.TypeFor[json.Marshaler]()) || pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	if t == reflect.TypeFor[json.RawMessage]() || hasFormat && t.Kind() == reflect.Struct && hasUnexportedField(t) {
		return isSameJSON(written, read), true
	}
	return false, false
}

func equalMethod(t reflect.Type) (equal func(a, b reflect.Value) bool, ok bool) {
	method, ok := t.MethodByName("Equal")
	if !ok || method.Type != reflect.FuncOf([]reflect.Type{t, t}, []reflect.Type{reflect.TypeFor[bool]()}, false) {
		return nil, false
	}
	return func(a, b reflect.Value) bool { return method.Func.Call([]reflect.Value{a, b})[0].Bool() }, true
}

func hasUnexportedField(t reflect.Type) bool {
	for at := range t.NumField() {
		if !t.Field(at).IsExported() {
			return true
		}
	}
	return false
}

// isSameJSON ignores the order of keys. It passes pointers, so that the methods of pointers apply.
func isSameJSON(a, b reflect.Value) bool {
	encode := func(v reflect.Value) []byte {
		pointer := reflect.New(v.Type())
		pointer.Elem().Set(v)
		var tree any
		data, _ := core.Marshal(pointer.Interface()) // It has been written before.
		_ = core.Unmarshal(data, &tree)
		data, _ = core.Marshal(tree)
		return data
	}
	return a.CanInterface() && bytes.Equal(encode(a), encode(b))
}

func lossOfFields(path string, written, read reflect.Value) error {
	_, isMessage := reflect.PointerTo(written.Type()).MethodByName("ProtoReflect")
	for at := range written.NumField() {
		field := written.Type().Field(at)
		place := path + "." + field.Name
		switch isEmbedded := field.Anonymous && reflect.Indirect(written.Field(at)).Kind() == reflect.Struct; {
		case field.Tag.Get("json") == "-":
		case field.IsExported() || isEmbedded:
			if err := loss(place, written.Field(at), read.Field(at)); err != nil {
				return err
			}
		// Those of a protobuf message are caches.
		case !isMessage && !written.Field(at).IsZero():
			return fmt.Errorf(`%s is unexported, so JSON loses it. Export it, or tag it json:"-" if it is not needed`, place)
		}
	}
	return nil
}

func lossOfItems(path string, written, read reflect.Value) (err error) {
	for key, item := range written.Seq2() {
		if written.Kind() != reflect.Map {
			err = cmp.Or(err, loss(fmt.Sprintf("%s[%v]", path, key), item, read.Index(int(key.Int()))))
		} else if found := read.MapIndex(key); found.IsValid() {
			err = cmp.Or(err, loss(fmt.Sprintf("%s[%v]", path, key), item, found))
		} else {
			err = cmp.Or(err, fmt.Errorf("%s is read back from JSON with other keys", path))
		}
	}
	return err
}

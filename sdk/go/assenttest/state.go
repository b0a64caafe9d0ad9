package assenttest

import "reflect"

// A state is rarely deeper, and a cyclic one must end.
const stateDepthMax = 16

// isSameState is reflect.DeepEqual, except that an opaque value, such as a decimal or a time, is compared by its method
// Equal. A balance of 100 comes back as 100.00 after a refund.
func isSameState(a, b any) bool {
	return isSameAt(reflect.ValueOf(a), reflect.ValueOf(b), 0)
}

func isSameAt(a, b reflect.Value, depth int) bool {
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid() == b.IsValid()
	}
	if reflect.DeepEqual(a.Interface(), b.Interface()) {
		return true
	}
	if a.Type() != b.Type() || depth == stateDepthMax {
		return false
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return isSameAt(a.Elem(), b.Elem(), depth+1)
	case reflect.Struct:
		return isSameStruct(a, b, depth)
	case reflect.Slice, reflect.Array, reflect.Map:
		return isSameItems(a, b, depth)
	}
	return false
}

func isSameStruct(a, b reflect.Value, depth int) bool {
	// The Equal of an entity may compare only its id, which would hide a wrong balance.
	if equal, ok := equalMethod(a.Type()); ok && isOpaque(a.Type()) {
		return equal(a, b)
	}
	for at := range a.NumField() {
		if !isSameAt(readableField(a, at), readableField(b, at), depth+1) {
			return false
		}
	}
	return true
}

func isSameItems(a, b reflect.Value, depth int) bool {
	if a.Len() != b.Len() {
		return false
	}
	for key, item := range a.Seq2() {
		var other reflect.Value
		if a.Kind() == reflect.Map {
			other = b.MapIndex(key)
		} else {
			other = b.Index(int(key.Int()))
		}
		if !isSameAt(item, other, depth+1) {
			return false
		}
	}
	return true
}

func isOpaque(t reflect.Type) bool {
	for at := range t.NumField() {
		if t.Field(at).IsExported() {
			return false
		}
	}
	return true
}

// readableField also returns an unexported field, which a test's own struct usually has.
func readableField(v reflect.Value, at int) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	field := copied.Field(at)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

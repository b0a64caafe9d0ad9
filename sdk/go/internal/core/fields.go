package core

// Compares the fields of a JSON text with those of the value that was decoded from it.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// DroppedField returns the quoted name of a field of the text that the value's type does not have, or nothing.
func DroppedField(data []byte, value any) string {
	if value == nil || !bytes.ContainsRune(data, '{') {
		return ""
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(reflect.New(reflect.TypeOf(value)).Interface())
	if err == nil {
		return ""
	}
	// A MarshalJSON may add fields, which it then adds again.
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok && !hasFieldsOf(treeOfValue(value), treeOf(data)) {
		return name
	}
	return ""
}

// LacksField reports whether the value has a field that the text has not set.
func LacksField(data []byte, value any) bool { return !hasFieldsOf(treeOf(data), treeOfValue(value)) }

// IsMisread reports whether a value that fails its Validate may not be what the text's writer meant: the text has set
// none of its fields, or a field seems to be renamed. Any other value is the one that was accepted, and time or the
// rules have changed since.
func IsMisread(data []byte, value any) bool {
	if fields, isObject := treeOf(data).(map[string]any); isObject && len(fields) == 0 {
		return true
	}
	return DroppedField(data, value) != "" && LacksField(data, value)
}

func treeOf(data []byte) (tree any) {
	_ = json.Unmarshal(data, &tree) // What is no JSON has no fields.
	return tree
}

func treeOfValue(value any) any {
	data, _ := Marshal(value)
	return treeOf(data)
}

func hasFieldsOf(tree, wanted any) bool {
	switch wanted := wanted.(type) {
	case map[string]any:
		fields, _ := tree.(map[string]any)
		folded := make(map[string]any, len(fields))
		for name, value := range fields {
			folded[strings.ToLower(name)] = value
		}
		for name, value := range wanted {
			// The keys of a map may differ only in case.
			field, ok := fields[name]
			if !ok {
				field, ok = folded[strings.ToLower(name)]
			}
			if !ok || !hasFieldsOf(field, value) {
				return false
			}
		}
	case []any:
		items, _ := tree.([]any)
		for i := range min(len(items), len(wanted)) {
			if !hasFieldsOf(items[i], wanted[i]) {
				return false
			}
		}
	}
	return true
}

// MayBeRenamed reports whether an object of the text has a field that its struct lacks, while that struct, or one inside
// it, has a field that the text has not set.
func MayBeRenamed(data []byte, value any) bool {
	return hasGap(reflect.TypeOf(value), treeOf(data), false)
}

// hasGap looks for a field that is not set, in or below an object with an unknown field.
func hasGap(t reflect.Type, tree any, isBelowUnknown bool) bool {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return false
	}
	items, _ := tree.([]any)
	object, isObject := tree.(map[string]any)
	switch t.Kind() {
	case reflect.Struct:
		return isObject && structHasGap(t, object, isBelowUnknown)
	case reflect.Map, reflect.Slice, reflect.Array:
		return slices.ContainsFunc(slices.AppendSeq(items, maps.Values(object)), func(item any) bool { return hasGap(t.Elem(), item, isBelowUnknown) })
	}
	return false
}

func structHasGap(t reflect.Type, object map[string]any, isBelowUnknown bool) bool {
	fields, set := map[string]reflect.Type{}, map[string]any{}
	for _, field := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if isPromoting := field.Anonymous && name == ""; isEncoded(field) && !isPromoting {
			fields[strings.ToLower(cmp.Or(name, field.Name))] = field.Type
		}
	}
	for name, item := range object {
		set[strings.ToLower(name)] = item
		isBelowUnknown = isBelowUnknown || fields[strings.ToLower(name)] == nil
	}
	for name, fieldType := range fields {
		if item, isSet := set[name]; !isSet && isBelowUnknown || isSet && hasGap(fieldType, item, isBelowUnknown) {
			return true
		}
	}
	return false
}

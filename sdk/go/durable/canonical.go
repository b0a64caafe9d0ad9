package durable

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// encodeCanonical gives equal values equal texts in every SDK, so that each recognizes the other's input.
func encodeCanonical(value any) (string, error) {
	text, err := encode(value)
	if err != nil || text == "" {
		return "", err
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var tree any
	if err := decoder.Decode(&tree); err != nil {
		return "", err
	}
	return string(appendCanonical(nil, tree)), nil
}

func appendCanonical(out []byte, value any) []byte {
	switch value := value.(type) {
	case nil:
		return append(out, "null"...)
	case string:
		return appendString(out, value)
	case []any:
		out = append(out, '[')
		for i, item := range value {
			if i > 0 {
				out = append(out, ',')
			}
			out = appendCanonical(out, item)
		}
		return append(out, ']')
	case map[string]any:
		out = append(out, '{')
		for i, key := range slices.SortedFunc(maps.Keys(value), compareKeys) {
			if i > 0 {
				out = append(out, ',')
			}
			out = appendCanonical(append(appendString(out, key), ':'), value[key])
		}
		return append(out, '}')
	default:
		return fmt.Append(out, value)
	}
}

// isAsRecorded reports whether the cluster keeps this canonical text of a signal as it is. It rewrites numbers as
// JavaScript writes them, and may order keys that are array indexes as text.
func isAsRecorded(text string) bool {
	tokens := json.NewDecoder(strings.NewReader(text))
	tokens.UseNumber()
	for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
		switch token := token.(type) {
		case json.Number:
			double, _ := token.Float64()
			if written, _ := marshal(double); written != token.String() || written == "-0" {
				return false
			}
		case string:
			if indexOf(token) != math.MaxUint32 && strings.HasPrefix(text[tokens.InputOffset():], ":") {
				return false
			}
		}
	}
	return true
}

// appendString differs from encoding/json, which also escapes U+2028 and U+2029.
func appendString(out []byte, text string) []byte {
	out = append(out, '"')
	for _, c := range []byte(text) {
		if at := strings.IndexByte("\"\\\b\f\n\r\t", c); at >= 0 {
			out = append(out, '\\', `"\bfnrt`[at])
		} else if c < ' ' {
			out = fmt.Appendf(out, `\u%04x`, c)
		} else {
			out = append(out, c)
		}
	}
	return append(out, '"')
}

// compareKeys has JavaScript's order: array indexes first, and then by UTF-16 code units.
func compareKeys(a, b string) int {
	return cmp.Or(cmp.Compare(indexOf(a), indexOf(b)), slices.Compare(utf16.Encode([]rune(a)), utf16.Encode([]rune(b))))
}

func indexOf(key string) uint64 {
	if key == "" || key[0] > '9' || (key[0] == '0' && key != "0") {
		return math.MaxUint32
	}
	if index, err := strconv.ParseUint(key, 10, 32); err == nil {
		return index
	}
	return math.MaxUint32
}

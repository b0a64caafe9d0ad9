// Package pointer finds values in JSON by a JSON Pointer. It is pure.
package pointer

import (
	"encoding/json"
	"strconv"
	"strings"
)

var escapes = strings.NewReplacer("~1", "/", "~0", "~")

// Tokens returns the unescaped names in a pointer.
func Tokens(pointer string) []string {
	tokens := strings.Split(pointer, "/")[1:]
	for at, token := range tokens {
		tokens[at] = escapes.Replace(token)
	}
	return tokens
}

// At returns nil if the value is missing.
func At(raw json.RawMessage, pointer string) json.RawMessage {
	for _, token := range Tokens(pointer) {
		raw = child(raw, token)
	}
	return raw
}

// Each is like [At], but the token * stands for every item of an array.
func Each(raw json.RawMessage, pointer string) []json.RawMessage {
	found := []json.RawMessage{raw}
	for _, token := range Tokens(pointer) {
		var next []json.RawMessage
		for _, one := range found {
			var items []json.RawMessage
			if token == "*" && json.Unmarshal(one, &items) == nil && items != nil {
				next = append(next, items...)
			} else {
				next = append(next, child(one, token))
			}
		}
		found = next
	}
	return found
}

func child(raw json.RawMessage, token string) json.RawMessage {
	var object map[string]json.RawMessage
	if json.Unmarshal(raw, &object) == nil {
		return object[token]
	}
	var list []json.RawMessage
	at, _ := strconv.Atoi(token)
	if json.Unmarshal(raw, &list) != nil || strconv.Itoa(at) != token || at < 0 || at >= len(list) {
		return nil
	}
	return list[at]
}

// Texts returns the strings, numbers and booleans that [Each] finds. A number keeps its digits.
func Texts(raw json.RawMessage, pointer string) (texts []string) {
	for _, one := range Each(raw, pointer) {
		if len(one) == 0 || strings.ContainsRune("[{n", rune(one[0])) {
			continue
		}
		var text string
		if json.Unmarshal(one, &text) != nil {
			text = string(one)
		}
		texts = append(texts, text)
	}
	return texts
}

// Text returns the first of [Texts], or "".
func Text(raw json.RawMessage, pointer string) string { return append(Texts(raw, pointer), "")[0] }

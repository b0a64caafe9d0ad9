package core

import "encoding/json"

// SplitRefusals takes the 5xx with values out of a list of refusals, and returns them as the JSON text of
// refused_by_5xx.
func SplitRefusals[T any](all []T) (others []T, text string) {
	var moved []json.RawMessage
	for _, one := range all {
		var rule struct {
			Status int
			Values []any
		}
		// What cannot be encoded stays, and fails with its request.
		encoded, _ := Marshal(one)
		if json.Unmarshal(encoded, &rule) == nil && rule.Status >= 500 && rule.Values != nil {
			moved = append(moved, encoded)
		} else {
			others = append(others, one)
		}
	}
	if moved == nil {
		return all, ""
	}
	encoded, _ := Marshal(moved)
	return others, string(encoded)
}

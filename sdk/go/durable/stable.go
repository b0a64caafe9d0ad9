package durable

// Finds a value that its type masks, or converts whenever it is read, as when UnmarshalJSON turns euros into cents.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"assent.example/assent/internal/core"
)

// reread returns what a reader of the type T would write again.
func reread[T any](text string) (string, error) {
	value, err := decode[T](text)
	if err != nil && !errors.As(err, new(*invalidValue)) {
		return "", err
	}
	return encodeCanonical(value)
}

// checkStable is for JSON that was written from a T.
func checkStable[T any](text string) error {
	return cmp.Or(checkUnmasked[T](text), checkUnconverted[T](text))
}

// mask matches a JSON string that stands for a secret.
var mask = regexp.MustCompile(`(?i)"(?:\*{3,}|(?:\[|<|\\u003c)?redacted(?:]|>|\\u003e)?)"`)

// checkUnmasked tells a secret from text that looks like a mask: its type writes the mask for other text too.
func checkUnmasked[T any](text string) error {
	if !mask.MatchString(text) {
		return nil
	}
	probed, err := reread[T](mask.ReplaceAllString(text, `"probe"`))
	if err != nil {
		return nil
	}
	written, again := leavesOf(text), leavesOf(probed)
	isMask := func(leaf string) bool { return mask.MatchString(`"` + leaf + `"`) }
	for _, path := range slices.Sorted(maps.Keys(written)) {
		if slices.ContainsFunc(written[path], isMask) && slices.ContainsFunc(again[path], isMask) {
			return fmt.Errorf(`value%s is a secret that is written as a mask. Tag the field json:"-", and look the secret up in the step that needs it`, path)
		}
	}
	return nil
}

// checkUnconverted accepts a value that changes only once, which is being normalized.
func checkUnconverted[T any](text string) error {
	once, err := reread[T](text)
	if err != nil || once == text {
		return nil
	}
	twice, err := reread[T](once)
	if err != nil || twice == once {
		return nil
	}
	// What is encrypted with a nonce, or tells the time, also differs for the same text.
	onceMore, err := reread[T](text)
	if err != nil {
		return nil
	}
	written, first, second, repeated := leavesOf(text), leavesOf(once), leavesOf(twice), leavesOf(onceMore)
	for _, path := range slices.Sorted(maps.Keys(written)) {
		if !slices.Equal(written[path], first[path]) && !slices.Equal(first[path], second[path]) && slices.Equal(first[path], repeated[path]) {
			return fmt.Errorf("value%s changes whenever it is read. Move the conversion out of UnmarshalJSON, or add a MarshalJSON that undoes it", path)
		}
	}
	return nil
}

// checkResultStable is for a recorded result. The record is intact, so a deploy with another type goes on. A value
// that the workflow has acted on stands.
func (s *step) checkResultStable(result *row) error {
	if s.checkStable == nil || result.isPassed {
		return nil
	}
	if err := s.checkStable(result.Data); err != nil {
		return usagef("step %s has succeeded and is not repeated, but its result would come back changed: %v", s.name, err)
	}
	return nil
}

// encodeNewInput is for a workflow that has not started. A replay must go on with any input that is on record.
func (d *definition) encodeNewInput(input any) (string, error) {
	text, err := d.encodeInput(input)
	if err != nil {
		return "", err
	}
	if err := d.checkStable(text); err != nil {
		return "", invalidf("the input of workflow %s is invalid: %v", d.name, err)
	}
	return text, nil
}

// leavesOf returns the scalars at each path. It ignores the order of lists, which a set writes at random.
func leavesOf(text string) map[string][]string {
	leaves := map[string][]string{}
	var add func(path string, tree any)
	add = func(path string, tree any) {
		switch tree := tree.(type) {
		case map[string]any:
			for name, member := range tree {
				add(path+"."+name, member)
			}
		case []any:
			for _, item := range tree {
				add(path+"[]", item)
			}
		default:
			leaves[path] = append(leaves[path], fmt.Sprint(tree))
		}
	}
	var tree any
	_ = core.Unmarshal([]byte(text), &tree) // It has been read before.
	add("", tree)
	for _, scalars := range leaves {
		slices.Sort(scalars)
	}
	return leaves
}

package barrier

import (
	"errors"

	"assent.example/assent/internal/core"
)

// Handled says that the function goes on after this error of a barrier call on purpose, as after an optional
// write.
func Handled(err error) {
	if strict := (*core.StrictError)(nil); errors.As(err, &strict) {
		strict.IsHandled.Store(true)
	}
}

func tracked(err error) error {
	if err == nil {
		return nil
	}
	return &core.StrictError{Err: err}
}

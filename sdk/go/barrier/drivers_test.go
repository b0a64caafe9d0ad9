package barrier

import (
	"context"
	"fmt"
	"testing"
)

// A stateError is like the errors of pgx and lib/pq.
type stateError string

func (e stateError) Error() string    { return "the server has sent an error" }
func (e stateError) SQLState() string { return string(e) }

// A fieldError is like those of Bun's pgdriver.
type fieldError map[byte]string

func (e fieldError) Error() string          { return "the server has sent an error" }
func (e fieldError) Field(name byte) string { return e[name] }

// Otherwise a refusal after a violated constraint would be retried for good.
func TestEachDriversSQLStateIsRead(t *testing.T) {
	for driver, errorOf := range map[string]func(string) error{
		"pgx":      func(state string) error { return stateError(state) },
		"pgdriver": func(state string) error { return fieldError{'S': "ERROR", 'C': state} },
	} {
		for _, state := range []string{"25P02", "25006", "40P01", "57P01"} {
			err := fmt.Errorf("wrapped: %w", errorOf(state))
			failing := session{text: func(context.Context, string, ...any) (string, error) { return "", err }}
			got := [3]bool{table{}.checkMark(t.Context(), failing) == errAborted, isReadOnly(err), isDeadlock(err)}
			if want := [3]bool{state == "25P02", state == "25006", state == "40P01"}; got != want {
				t.Errorf("%s, %s: aborted, read-only and deadlock are %v, want %v", driver, state, got, want)
			}
		}
	}
}

package assent_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"assent.example/assent"
)

func TestIsFailure(t *testing.T) {
	declined := assent.Fail("declined")
	for name, test := range map[string]struct {
		err  error
		want bool
	}{
		"wrapped":                      {fmt.Errorf("card: %w", declined), true},
		"with a cause":                 {assent.Fail("declined: %w", io.EOF), true},
		"declared with a cause":        {fmt.Errorf("%w: %w", assent.ErrFailure, io.EOF), true},
		"joined with a failure":        {errors.Join(declined, assent.Fail("sold out")), true},
		"joined with a lost reply":     {fmt.Errorf("both cards: %w", errors.Join(declined, io.EOF)), false},
		"declared, but unknown":        {errors.Join(assent.ErrFailure, assent.ErrOutcomeUnknown), false},
		"caused by an unknown outcome": {assent.Fail("unpaid: %w", assent.ErrOutcomeUnknown), false},
		"another error":                {io.EOF, false},
	} {
		if got := assent.IsFailure(test.err); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

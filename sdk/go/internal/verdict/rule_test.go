package verdict

import (
	"testing"

	"assent.example/assent/internal/core"
)

func TestTheValuesOfAWildcardMustAgree(t *testing.T) {
	rule := field{Path: "/units/*/state", Success: []any{"paid"}, Failure: []any{"declined"}, Ongoing: []any{"sent"}}
	for units, want := range map[string]core.Verdict{
		`[{"state":"paid"},{"state":"paid"}]`:     core.Success,
		`[{"state":"declined"}]`:                  core.Failure,
		`[{"state":"paid"},{"state":"sent"},{}]`:  core.Ongoing,
		`[{"state":"paid"},{"state":"declined"}]`: core.Unknown,
		`[{"state":"paid"},{}]`:                   core.Unknown,
		`[]`:                                      core.Unknown,
		`null`:                                    core.Unknown,
		`{"*":{"state":"paid"}}`:                  core.Success,
	} {
		if got := rule.verdict(`{"units":` + units + `}`); got != want {
			t.Errorf("%s: got %v, want %v", units, got, want)
		}
	}
}

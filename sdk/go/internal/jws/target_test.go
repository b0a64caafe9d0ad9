package jws

import (
	"encoding/json"
	"os"
	"testing"
)

// The TypeScript client runs the same cases.
func TestRewrittenQueries(t *testing.T) {
	text, _ := os.ReadFile("testdata/targets.json")
	var cases []struct {
		What, Signed, Received string
		IsSame                 bool
	}
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		if sameTarget(c.Signed, c.Received) != c.IsSame {
			t.Errorf("%s: want %v", c.What, c.IsSame)
		}
	}
}

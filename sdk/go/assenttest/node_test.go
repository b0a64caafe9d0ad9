package assenttest_test

import (
	"errors"
	"testing"

	"assent.example/assent"
	"assent.example/assent/assenttest"
)

func TestStartGivesAnEmptyCluster(t *testing.T) {
	node := assenttest.Start(t)
	if _, err := node.Client.Query(t.Context(), "g"); !errors.Is(err, assent.ErrNotFound) {
		t.Fatalf("got %v, want ErrNotFound", err)
	}
}

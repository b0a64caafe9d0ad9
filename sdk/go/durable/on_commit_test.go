package durable

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"assent.example/assent"
)

func TestAForgottenStartOnCommitHasAnUnknownOutcome(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"workflow":"a later one","status":"succeed"}`)
	}))
	defer node.Close()
	client, err := NewClient(assent.Options{Endpoints: []string{node.URL}})
	if err != nil {
		t.Fatal(err)
	}
	h := Declare[int, int]("w").Handle(Remote(client), "g")
	h.awaitStart = func(context.Context) error { return nil }
	if _, err := h.Result(context.Background()); !errors.Is(err, assent.ErrOutcomeUnknown) || errors.Is(err, assent.ErrGIDTaken) {
		t.Fatalf("Result returned %v", err)
	}
}

package durable_test

import (
	"errors"
	"net/http"
	"testing"

	"assent.example/assent"
)

func TestErase(t *testing.T) {
	scenes(t)("only the outcome of a saga stays", func(t *testing.T, p *program) {
		ctx := t.Context()
		p.mux.HandleFunc("/do", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Assent-Barrier", "none") })
		saga := assent.Saga{Steps: []assent.SagaStep{{Action: p.url + "/do", Compensate: assent.NoCall}}, Options: assent.TxOptions{Labels: map[string]string{"customer": "c-17"}}}
		check(p.client.RunSaga(ctx, "erased", saga))
		if r := must(p.client.Erase(ctx, assent.Erasure{Label: "customer=c-17"})); r.Count != 1 || len(r.Blocked) != 0 {
			t.Fatalf("the result is %+v", r)
		}
		if err := p.client.SubmitSaga(ctx, "erased", saga); !errors.Is(err, assent.ErrAlreadyEnded) {
			t.Fatalf("a repeat gets %v", err)
		}
	})
}

package integration

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/durable"
	"assent.example/assent/signature"
)

// inProcess serves requests without a network.
type inProcess struct{ http.Handler }

func (h inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasPrefix(r.URL.String(), fixtures.Service+"/") {
		return http.DefaultTransport.RoundTrip(r)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result(), nil
}

func TestSignaturesAgreeWithTypeScript(t *testing.T) {
	node := assenttest.Start(t)
	equal(t, len(fixtures.Keys), 2)
	for at, keys := range fixtures.Keys {
		try := func(options assent.Options) error {
			gid := "é " + assent.NewGID()
			return node.NewClient(options).RunTCC(t.Context(), gid, assent.TxOptions{}, func(ctx context.Context, tcc *assent.TCC) error {
				var seen string
				err := tcc.Try(ctx, assent.TCCBranch{Try: fixtures.Service + "/" + keys.Algorithm + "?memo=it's é", Confirm: assent.NoCall, Cancel: assent.NoCall, Payload: "é"}, &seen)
				equal(t, seen == gid, err == nil)
				return err
			})
		}
		own := assent.SecretText(string(keys.Signing))
		is(t, try(assent.Options{SigningKeys: own}), nil)
		is(t, try(assent.Options{SigningKeys: assent.SecretText(string(fixtures.Keys[1-at].Signing))}), assent.ErrOutcomeUnknown)

		// The keys that TypeScript exports for a service.
		verifier := must(signature.NewVerifier(signature.Options{
			WorkerKeys: map[string]signature.Keys{"shop": {Secret: assent.SecretText(string(keys.Verifying))}},
			Audience:   []string{fixtures.Service}, Callers: []string{"shop"},
		}))
		inGo := verifier.Middleware(durable.Handler(durable.Unsigned{}, func(ctx context.Context, _ string) (string, error) {
			branch, _ := assent.BranchFrom(ctx)
			return branch.GID, nil
		}))
		is(t, try(assent.Options{SigningKeys: own, HTTPClient: &http.Client{Transport: inProcess{inGo}}}), nil)
	}
}

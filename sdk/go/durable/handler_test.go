package durable_test

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
	"assent.example/assent/signature"
)

func TestOnlySignedCallsAreServed(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	path, encode := filepath.Join(t.TempDir(), "keys.json"), base64.RawURLEncoding.EncodeToString
	check(os.WriteFile(path, fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":%q,"d":%q}]}`, encode(public), encode(private.Seed())), 0o600))
	scenes(t, "--participants.signingKeysFile", path)("by a worker and its handlers", func(t *testing.T, p *program) {
		verifier := must(signature.NewVerifier(signature.Options{
			Keys: signature.Keys{URLs: []string{p.node.URL + "/v1/signing-keys"}}, Audience: []string{p.url}, AnyCaller: true,
		}))
		w := define(func(f flow) error {
			check(f.Step("charge", p.does("charge"), durable.CompensateAt(p.url+"/refund", 5)))
			f.Sleep("pause", time.Hour)
			return assent.Fail("returned")
		})
		worker := must(durable.NewWorker(p.client, durable.WorkerOptions{Callback: p.url + "/worker", Verifier: verifier, Workflows: []durable.Definition{w}}))
		p.mux.Handle("/worker", worker)
		p.mux.Handle("/refund", durable.VoidHandler(verifier, func(_ context.Context, cents int) error { return p.note("refund %d", cents) }))
		p.mux.Handle("/quote", durable.Handler(verifier, func(context.Context, int) (int, error) { return 1, p.note("quote") }))
		h := must(w.Start(t.Context(), worker, p.gid, void{}))
		for _, route := range []string{"/worker", "/refund", "/quote"} {
			response := must(http.Post(p.url+route+"?gid="+p.gid+"&trans_type=workflow&branch_id=00&op=w", "application/json", strings.NewReader("9")))
			if response.Body.Close(); response.StatusCode != http.StatusUnauthorized {
				t.Errorf("an unsigned call of %s gets %d", route, response.StatusCode)
			}
		}
		p.node.Skip(2 * time.Hour)
		p.await(h, "failed")
		p.expectLedger("charge", "refund 5")
	})
}

func TestAMissingVerifierIsAnError(t *testing.T) {
	for _, verifier := range []durable.Verifier{nil, (*signature.Verifier)(nil)} {
		_, err := durable.NewWorker(nil, durable.WorkerOptions{Callback: "http://127.0.0.1/", Verifier: verifier})
		func() {
			defer func() {
				if panicked, _ := recover().(error); !errors.Is(err, assent.ErrUsage) || !errors.Is(panicked, assent.ErrUsage) {
					t.Errorf("%T gives %v and %v", verifier, err, panicked)
				}
			}()
			durable.VoidHandler(verifier, func(context.Context, int) error { return nil })
		}()
	}
}

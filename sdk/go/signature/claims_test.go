package signature_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/jws"
	"assent.example/assent/signature"
)

// The tokens are made by hand, because no signer of the SDK would make most of them.
func TestTokensWithHS256(t *testing.T) {
	encode := base64.RawURLEncoding.EncodeToString
	secretOf := func(kid string) []byte { return bytes.Repeat([]byte(kid), 32) }
	keysOf := func(kid, fields string) signature.Keys {
		return signature.Keys{Secret: assent.SecretText(fmt.Sprintf(`{"keys":[{"kty":"oct","kid":%q,"aud":%q,"k":%q%s}]}`, kid, origin, encode(secretOf(kid)), fields))}
	}
	handler := must(signature.NewVerifier(signature.Options{
		Keys: keysOf("cluster", ""), WorkerKeys: map[string]signature.Keys{"mail": keysOf("mail", `,"sub":"shop"`)},
		Audience: []string{origin, "https://vault"}, Callers: []string{"shop", "admin"}, BodyLimit: 4,
	})).Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "served for ", signature.Callers(r.Context()))
	}))

	type token struct {
		header map[string]any
		claims jws.Claims
		secret []byte
		body   string
	}
	for _, test := range []struct {
		want   string
		change func(*token)
	}{
		{"served for [shop]", func(*token) {}},
		{"served for [shop admin]", func(k *token) { k.claims.Others = []string{"admin"} }},
		{"not made with the key", func(k *token) { k.secret = secretOf("stranger") }},
		{"not made with the key", func(k *token) { k.header["alg"] = "none" }},
		{"malformed", func(k *token) { k.header["crit"] = []string{"b64"} }},
		{"is not for https://vault", func(k *token) { k.claims.Aud = "https://vault" }},
		{"signs only for mail", func(k *token) { k.header["kid"], k.secret = "mail", secretOf("mail") }},
		{"names no caller", func(k *token) { k.claims.Sub = "" }},
		{"guest is not among", func(k *token) { k.claims.Others = []string{"guest"} }},
		{"has expired", func(k *token) { k.claims.Iat -= 3600 }},
		{"has expired", func(k *token) { k.claims.Exp -= 3600 }},
		{"too large", func(k *token) { k.body = "12345" }},
	} {
		now := time.Now().Unix()
		k := token{
			header: map[string]any{"alg": "HS256", "kid": "cluster", "typ": "JWT"},
			claims: jws.Claims{Sub: "shop", Aud: origin, Method: "POST", Path: "/pay", GID: "g", Iat: now, Exp: now + 300},
			secret: secretOf("cluster"),
		}
		test.change(&k)
		k.claims.BodySHA256 = jws.Digest([]byte(k.body))
		input := encode(must(json.Marshal(k.header))) + "." + encode(must(json.Marshal(k.claims)))
		mac := hmac.New(sha256.New, k.secret)
		mac.Write([]byte(input))
		r, w := httptest.NewRequest("POST", "/pay", strings.NewReader(k.body)), httptest.NewRecorder()
		r.Header.Set(jws.Header, input+"."+encode(mac.Sum(nil)))
		if handler.ServeHTTP(w, r); !strings.Contains(w.Body.String(), test.want) || (w.Code == 200) != strings.HasPrefix(test.want, "served") {
			t.Errorf("got %d %s, want %q", w.Code, w.Body, test.want)
		}
	}
}

package signature

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/jws"
)

// A published is a key set at a URL, and a service that uses it. Its first URL is broken.
type published struct {
	t       *testing.T
	body    atomic.Value
	fetches atomic.Int32
	fetcher *fetcher
	service http.Handler
}

func publish(t *testing.T, body string) *published {
	p := &published{t: t, fetcher: &fetcher{client: http.DefaultClient, logger: slog.New(slog.DiscardHandler)}}
	p.body.Store(body)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			p.fetches.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, keySet("stranger", false))
			return
		}
		fmt.Fprint(w, p.body.Load())
	}))
	t.Cleanup(server.Close)
	for _, path := range []string{"/broken", "/keys"} {
		u, _ := exchange.ParseURL(nil, server.URL+path)
		p.fetcher.urls = append(p.fetcher.urls, u)
	}
	p.fetcher.last.Store(&fetched{})
	v := &Verifier{rings: map[string]ring{"": p.fetcher.keys}, expected: jws.Expected{Audience: []string{"https://bank"}, AnyCaller: true}}
	p.service = v.Middleware(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "served") }))
	return p
}

// keySet derives the key from its id.
func keySet(kid string, isPrivate bool) string {
	seed, encode := bytes.Repeat([]byte(kid), ed25519.SeedSize)[:ed25519.SeedSize], base64.RawURLEncoding.EncodeToString
	fields := fmt.Sprintf(`"kty":"OKP","crv":"Ed25519","sub":"shop","kid":%q,"x":%q`, kid, encode(ed25519.NewKeyFromSeed(seed)[ed25519.SeedSize:]))
	if isPrivate {
		fields += fmt.Sprintf(`,"d":%q`, encode(seed))
	}
	return `{"keys":[{` + fields + `}]}`
}

// call is signed by kid, and comes when the keys have that age. With a negative one, no fetch falls due
// however slowly the test runs.
func (p *published) call(age time.Duration, kid, want string, fetches int32) {
	p.t.Helper()
	if last := *p.fetcher.last.Load(); !last.at.IsZero() {
		last.at = time.Now().Add(-age)
		p.fetcher.last.Store(&last)
	}
	signer, err := jws.ParseSigner(keySet(kid, true))
	if err != nil {
		p.t.Fatal(err)
	}
	r, w := httptest.NewRequest("POST", "/", nil), httptest.NewRecorder()
	r.Header.Set(jws.Header, signer.Sign(assent.Branch{GID: "g"}, "https://bank", "POST", "/", nil, time.Now()))
	p.service.ServeHTTP(w, r)
	if got := p.fetches.Swap(0); !strings.Contains(w.Body.String(), want) || fetches >= 0 && got != fetches {
		p.t.Fatalf("got %s after %d fetches, want %q after %d", w.Body, got, want, fetches)
	}
}

// On a slow machine, an unknown key causes a second fetch.
const anyFetches = -1

func TestKeysAtAURLRotate(t *testing.T) {
	p := publish(t, keySet("one", false))
	p.call(0, "one", "served", 1)
	p.body.Store(keySet("two", false))
	p.call(2*fetchIntervalMin, "one", "served", 0)
	p.call(-time.Hour, "two", "not known", 0)
	p.call(fetchIntervalMin, "two", "served", 1)
	p.call(-time.Hour, "one", "not known", 0)

	// No unknown key tells of a removal.
	p.body.Store(keySet("three", false))
	p.call(refreshInterval, "two", "not known", anyFetches)
}

func TestTheLastKeysStayWhileAURLHasNoUsableOnes(t *testing.T) {
	secret := `{"keys":[{"kty":"oct","kid":"two","aud":"https://bank","k":"` + strings.Repeat("A", 43) + `"}]}`
	for _, body := range []string{"<html>", `{"keys":[]}`, secret, keySet("two", true)} {
		p := publish(t, keySet("one", false))
		p.call(0, "one", "served", 1)
		p.body.Store(body)
		p.call(refreshInterval, "one", "served", 1)
		p.call(fetchIntervalMin, "two", "cannot be fetched", 1)
		p.body.Store(keySet("two", false))
		p.call(fetchIntervalMin, "two", "served", 1)
	}
}

package targets

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/secret"
)

func TestPrefixes(t *testing.T) {
	for _, c := range [][3]string{
		{"Authorization", "Token", "Token k"}, {"Authorization", "Zoho-oauthtoken", "Zoho-oauthtoken k"},
		{"Authorization", "Token token=", "Token token=k"}, {"Authorization", "sk_", "sk_k"},
		{"X-Key", "live", "livek"}, {"X-Key", "Bearer", "Bearer k"},
	} {
		if got := prefixed(c[0], c[1], "k"); got != c[2] {
			t.Errorf("%v: got %q", c, got)
		}
	}
}

func TestARedactedValueIsNotUsed(t *testing.T) {
	body := redact(`{"id":"accounts/shop-eu-prod/7","state":"paid"}`, []echo{{"shop-eu-prod", "X-Account"}}, true)
	if err := CheckUnredacted(body, struct{ State string }{"paid"}); err != nil {
		t.Error(err)
	}
	err := CheckUnredacted(body, struct{ ID string }{"accounts/[redacted header x-account]/7"})
	if !strings.Contains(body, "accounts/[redacted header x-account]/7") || !strings.Contains(fmt.Sprint(err), "header x-account") {
		t.Errorf("got %v for %s", err, body)
	}
}

func TestReplacementsBackOff(t *testing.T) {
	a, start := &accessTokens{}, time.Now()
	issue := func(token string) {
		a.token, a.askedAt, a.replaceAt, a.routes = token, start, time.Time{}, map[string]bool{}
	}
	var waits []time.Duration
	for range 12 {
		issue("t")
		a.reject("t", "/payouts", start)
		a.reject("t", "/payouts", start)
		waits = append(waits, a.replaceAt.Sub(start))
	}
	a.accept("t", "/charges")
	a.reject("t", "/charges", start)
	revoked := a.replaceAt.Sub(start)
	if waits[0] != 0 || waits[3] != 7*time.Second || waits[11] != 15*time.Minute || revoked != 30*time.Second {
		t.Errorf("got %v, and %v for a revoked token", waits, revoked)
	}
}

func TestARejectedTokenIsKeptWhileTheIssuerThrottles(t *testing.T) {
	var asked atomic.Int32
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) > 1 {
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(http.StatusTooManyRequests)
		}
		fmt.Fprint(w, `{"access_token":"first","token_type":"BearerToken","expires_in":3600}`)
	}))
	defer issuer.Close()
	oauth := &OAuth2{TokenURL: issuer.URL, ClientID: "shop", ClientSecret: secret.Text("client-secret")}
	set, err := New([]Entry{{Origin: issuer.URL, OAuth2: oauth}}, issuer.Client(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	forbidden := &exchange.Response{Status: 403, Header: http.Header{"Www-Authenticate": {`Bearer error="insufficient_scope"`}}}
	for range 3 {
		grant, err := set[0].Grant(t.Context())
		if err != nil || grant.token != "first" {
			t.Fatalf("got %v, %v", grant, err)
		}
		grant.Observe(&url.URL{Path: "/refunds"}, forbidden)
	}
	if wait := time.Until(set[0].tokens.Get().nextFetchAt); asked.Load() != 2 || wait < 5*time.Minute {
		t.Errorf("asked %d times, and waits %v", asked.Load(), wait)
	}
}

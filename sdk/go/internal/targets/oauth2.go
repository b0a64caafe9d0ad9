package targets

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/secret"
	"assent.example/assent/internal/verdict"
)

const (
	tokenTimeout       = 5 * time.Second
	tokenIntervalMin   = time.Second
	tokenResponseMax   = 64 << 10
	lifetimeSeconds    = 300
	lifetimeSecondsMax = 86_400
	// After a 429 without Retry-After.
	throttledWait = 30 * time.Second
	// The longest times between two replacements. A route that has accepted the token points to a
	// revocation. Any other may reject every token, and must not use up the issuer's quota.
	revokedBackoffMax       = 30 * time.Second
	neverAcceptedBackoffMax = 15 * time.Minute
	// A token that lasts this long before its first rejection ends the backoff.
	settledAge = 5 * time.Minute
	routesMax  = 64
)

// RFC 6749 §5.2 and RFC 8707.
var errorCode = regexp.MustCompile(`^(?:invalid_(?:request|client|grant|scope|target)|unauthorized_client|unsupported_grant_type|access_denied)$`)

// Apigee calls it BearerToken.
var bearerType = regexp.MustCompile(`(?i)^(?:bearer(?:token)?)?$`)

// OAuth2 is an assent.OAuth2.
type OAuth2 struct {
	TokenURL                  string
	ClientID                  string
	ClientSecret              secret.Source
	Scope, Audience, Resource string
	SecretInBody              bool
}

// accessTokens follows the client credentials grant (RFC 6749 §4.4). It makes one request at a time,
// and at most one a second. A token is renewed in the background, and is used until it expires even if
// that fails. A rejected token is kept until there is another, because other routes may accept it. A
// problem never quotes the response, which may echo the secret.
type accessTokens struct {
	request exchange.Request
	client  func() *http.Client
	logger  *slog.Logger

	mu                              sync.Mutex
	token                           string
	renewAt, expiresAt, nextFetchAt time.Time
	problem                         error
	fetching                        *fetch

	// replaceAt is zero until the token is rejected. From then on, a call waits for the replacement.
	askedAt, replaceAt time.Time
	// routes have accepted the token.
	routes map[string]bool
	// rejections counts the tokens in a row that were rejected soon after they were issued.
	rejections int
}

type fetch struct {
	done  chan struct{}
	token string
	err   error
}

func loadOAuth2(given OAuth2, client func() *http.Client, logger *slog.Logger) (*secret.Value[*accessTokens], error) {
	u, ok := exchange.ParseURL(nil, given.TokenURL)
	if !ok || u.User != nil || given.ClientID == "" {
		return nil, errors.New("OAuth2 needs a ClientID, and an HTTP TokenURL without a user")
	}
	return secret.Load(given.ClientSecret, "OAuth2.ClientSecret", logger, func(text string) (*accessTokens, error) {
		form := url.Values{"grant_type": {"client_credentials"}}
		for name, value := range map[string]string{"scope": given.Scope, "audience": given.Audience, "resource": given.Resource} {
			if value != "" {
				form.Set(name, value)
			}
		}
		header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
		if given.SecretInBody {
			form.Set("client_id", given.ClientID)
			form.Set("client_secret", text)
		} else {
			pair := url.QueryEscape(given.ClientID) + ":" + url.QueryEscape(text)
			header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(pair)))
		}
		request := exchange.Request{Method: http.MethodPost, URL: u, Header: header, Body: []byte(form.Encode()), BytesMax: tokenResponseMax}
		return &accessTokens{request: request, client: client, logger: logger}, checkSecret(text)
	})
}

func (a *accessTokens) get(ctx context.Context) (string, error) {
	token, pending, err := a.current(time.Now())
	if pending == nil {
		return token, err
	}
	select {
	case <-pending.done:
		return pending.token, pending.err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// current returns a token, or a fetch to wait for, or the last problem.
func (a *accessTokens) current(now time.Time) (string, *fetch, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	mayFetch := !now.Before(a.nextFetchAt)
	if a.token != "" && now.Before(a.expiresAt) {
		if !a.replaceAt.IsZero() && !now.Before(a.replaceAt) && (mayFetch || a.problem == nil) {
			a.startFetch()
			return "", a.fetching, nil
		}
		if mayFetch && now.After(a.renewAt) {
			a.startFetch()
		}
		return a.token, nil, nil
	}
	if a.problem != nil && !mayFetch {
		return "", nil, a.problem
	}
	a.startFetch()
	return "", a.fetching, nil
}

func (a *accessTokens) accept(token, route string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.token == token && len(a.routes) < routesMax {
		a.routes[route] = true
	}
}

// reject schedules the token's replacement. A late rejection of an earlier token changes nothing.
func (a *accessTokens) reject(token, route string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.token != token {
		return
	}
	if a.replaceAt.IsZero() {
		if a.rejections++; now.Sub(a.askedAt) >= settledAge {
			a.rejections = 1
		}
	}
	limit := neverAcceptedBackoffMax
	if a.routes[route] {
		limit = revokedBackoffMax
	}
	backoff := tokenIntervalMin * (1<<min(a.rejections-1, 20) - 1)
	if at := a.askedAt.Add(min(backoff, limit)); a.replaceAt.IsZero() || at.Before(a.replaceAt) {
		a.replaceAt = at
	}
}

func (a *accessTokens) startFetch() {
	if a.fetching != nil {
		return
	}
	f := &fetch{done: make(chan struct{})}
	a.fetching = f
	time.AfterFunc(time.Until(a.nextFetchAt), func() {
		defer close(f.done)
		askedAt := time.Now()
		token, lifetime, err := a.ask()
		a.mu.Lock()
		defer a.mu.Unlock()
		wait := tokenIntervalMin
		if err == nil {
			// The last twentieth is for the way to the service.
			a.token, a.renewAt, a.expiresAt = token, askedAt.Add(lifetime*3/4), askedAt.Add(lifetime*19/20)
			a.askedAt, a.replaceAt, a.routes = askedAt, time.Time{}, map[string]bool{}
		} else {
			if refusal := (*tokenRefusal)(nil); errors.As(err, &refusal) {
				wait = max(wait, refusal.wait)
			}
			err = fmt.Errorf("the token endpoint at %s %w", exchange.Origin(a.request.URL), err)
			if a.problem == nil || a.problem.Error() != err.Error() {
				a.logger.Warn("assent: got no OAuth 2 access token", "error", err)
			}
		}
		if f.token, f.err = token, err; err != nil && a.token != "" && time.Now().Before(a.expiresAt) {
			f.token, f.err = a.token, nil
		}
		a.problem, a.fetching, a.nextFetchAt = err, nil, time.Now().Add(wait)
	})
}

func (a *accessTokens) ask() (string, time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), tokenTimeout)
	defer cancel()
	response, lost := exchange.Do(ctx, a.client(), a.request)
	if lost != nil {
		return "", 0, fmt.Errorf("gave none: %w", lost)
	}
	var body struct {
		Token   string          `json:"access_token"`
		Type    string          `json:"token_type"`
		Seconds json.RawMessage `json:"expires_in"`
		Error   string          `json:"error"`
	}
	err := json.Unmarshal(response.Body, &body)
	switch {
	case response.Status != http.StatusOK:
		return "", 0, refusalOf(response, body.Error)
	case err != nil || body.Token == "" || !isPrintable(body.Token) || strings.Contains(body.Token, " "):
		return "", 0, errors.New("sent no access_token")
	case !bearerType.MatchString(body.Type):
		return "", 0, errors.New("sent a token_type other than Bearer")
	}
	// Some servers send the number as a string.
	seconds, _ := strconv.ParseFloat(strings.Trim(string(body.Seconds), `"`), 64)
	if !(seconds > 0) {
		seconds = lifetimeSeconds
	}
	return body.Token, time.Duration(min(seconds, lifetimeSecondsMax) * float64(time.Second)), nil
}

// A tokenRefusal has the time for which the endpoint wants no further request.
type tokenRefusal struct {
	text string
	wait time.Duration
}

func (r *tokenRefusal) Error() string { return r.text }

func refusalOf(response *exchange.Response, code string) *tokenRefusal {
	refusal := &tokenRefusal{fmt.Sprintf("answered %d", response.Status), verdict.RetryAfter(response.Header.Get("Retry-After"), time.Now())}
	if errorCode.MatchString(code) {
		refusal.text += " (" + code + ")"
	}
	if refusal.wait == 0 && response.Status == http.StatusTooManyRequests {
		refusal.wait = throttledWait
	}
	return refusal
}

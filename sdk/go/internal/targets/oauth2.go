package targets

import (
	"cmp"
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
)

const (
	tokenTimeout       = 5 * time.Second
	tokenIntervalMin   = time.Second
	tokenResponseMax   = 64 << 10
	lifetimeSeconds    = 300
	lifetimeSecondsMax = 86_400
)

// RFC 6749 §5.2 and RFC 8707.
var errorCode = regexp.MustCompile(`^(?:invalid_(?:request|client|grant|scope|target)|unauthorized_client|unsupported_grant_type|access_denied)$`)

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
// that fails. A problem never quotes the response, which may echo the secret.
type accessTokens struct {
	request exchange.Request
	client  func() *http.Client
	logger  *slog.Logger

	mu                              sync.Mutex
	token                           string
	renewAt, expiresAt, nextFetchAt time.Time
	problem                         error
	fetching                        *fetch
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
	token, pending, err := a.current()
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
func (a *accessTokens) current() (string, *fetch, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	mayFetch := !now.Before(a.nextFetchAt)
	if a.token != "" && now.Before(a.expiresAt) {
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

// drop spares the present token if an earlier one is rejected late.
func (a *accessTokens) drop(token string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.token == token {
		a.token = ""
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
		if err == nil {
			// The last twentieth is for the way to the service.
			a.token, a.renewAt, a.expiresAt = token, askedAt.Add(lifetime*3/4), askedAt.Add(lifetime*19/20)
		} else {
			err = fmt.Errorf("the token endpoint at %s %w", exchange.Origin(a.request.URL), err)
			if a.problem == nil || a.problem.Error() != err.Error() {
				a.logger.Warn("assent: got no OAuth 2 access token", "error", err)
			}
		}
		f.token, f.err = token, err
		a.problem, a.fetching, a.nextFetchAt = err, nil, time.Now().Add(tokenIntervalMin)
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
	case response.Status != http.StatusOK && errorCode.MatchString(body.Error):
		return "", 0, fmt.Errorf("answered %d (%s)", response.Status, body.Error)
	case response.Status != http.StatusOK:
		return "", 0, fmt.Errorf("answered %d", response.Status)
	case err != nil || body.Token == "" || !isPrintable(body.Token) || strings.Contains(body.Token, " "):
		return "", 0, errors.New("sent no access_token")
	case !strings.EqualFold(cmp.Or(body.Type, "bearer"), "bearer"):
		return "", 0, errors.New("sent a token_type other than Bearer")
	}
	// Some servers send the number as a string.
	seconds, _ := strconv.ParseFloat(strings.Trim(string(body.Seconds), `"`), 64)
	if !(seconds > 0) {
		seconds = lifetimeSeconds
	}
	return body.Token, time.Duration(min(seconds, lifetimeSecondsMax) * float64(time.Second)), nil
}

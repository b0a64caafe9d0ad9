// Package targets gives the calls that a program makes itself the credentials of their targets, by the
// rules of the nodes. An error names a place and never quotes a value, which may be a secret.
package targets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/secret"
)

const (
	entriesMax     = 256
	headersMax     = 16
	secretBytesMax = 8192
)

var (
	validOrigin = regexp.MustCompile(`(?i)^https?://[^/\\?#@*\s]+/?$`)
	validPrefix = regexp.MustCompile(`^(?:/[\w.~:@=+,-]+)*/?$`)
	validHeader = regexp.MustCompile(`^[\w.-]{1,128}$`)
	word        = regexp.MustCompile(`(?i)^[a-z][a-z\d]*(?:-[a-z\d]+)*$`)
	// The SDK sets these headers, or they describe the body. A fixed idempotency key would make a provider treat all
	// charges as the same one.
	reservedHeader = regexp.MustCompile(`(?i)^(?:(?:assent|dtm|grpc|proxy|content)-.*|.*-bin|user-agent|accept-encoding|http2-settings|dapr-app-id|idempotency-key|connection|expect|host|keep-alive|te|trailer|transfer-encoding|upgrade)$`)
)

// An Entry is an assent.Target.
type Entry struct {
	Origin, PathPrefix string
	Headers            map[string]Header
	OAuth2             *OAuth2
	Certificate        *Certificate
}

// A Header is an assent.TargetHeader.
type Header struct {
	Prefix string
	Secret secret.Source
	Value  string
}

// A Credential has the current secrets of an entry.
type Credential struct {
	origin, prefix string
	headers        map[string]func() headerValue
	tokens         *secret.Value[*accessTokens]
	clients        func() clients
}

type headerValue struct {
	text      string
	spellings []string
}

// New checks the entries, and reads their secrets.
func New(entries []Entry, client *http.Client, logger *slog.Logger) (Set, error) {
	if len(entries) > entriesMax {
		return nil, fmt.Errorf("there can be at most %d Targets", entriesMax)
	}
	var set Set
	for at, entry := range entries {
		credential, err := newCredential(entry, client, logger)
		if err != nil {
			return nil, fmt.Errorf("in Targets[%d], %w", at, err)
		}
		if slices.ContainsFunc(set, func(c *Credential) bool { return c.origin == credential.origin && c.prefix == credential.prefix }) {
			return nil, fmt.Errorf("in Targets[%d], Origin and PathPrefix are those of an earlier target", at)
		}
		set = append(set, credential)
	}
	slices.SortStableFunc(set, func(a, b *Credential) int { return len(b.prefix) - len(a.prefix) })
	return set, nil
}

// CloseIdleConnections closes those of client certificates.
func (s Set) CloseIdleConnections() {
	for _, credential := range s {
		credential.clients().closeIdle()
	}
}

func newCredential(entry Entry, client *http.Client, logger *slog.Logger) (*Credential, error) {
	u, isURL := exchange.ParseURL(nil, entry.Origin)
	_, isPlain := lenientPath(entry.PathPrefix)
	switch {
	case !isURL || !validOrigin.MatchString(entry.Origin):
		return nil, errors.New("the Origin must be like https://host; a path goes into PathPrefix")
	case !isPlain || !validPrefix.MatchString(entry.PathPrefix):
		return nil, errors.New("the PathPrefix must be a plain path like /v1/charges, without wildcards, escapes or dot segments")
	case len(entry.Headers) == 0 && entry.OAuth2 == nil && entry.Certificate == nil:
		return nil, errors.New("one of Headers, OAuth2 and Certificate is needed")
	case len(entry.Headers) > headersMax:
		return nil, fmt.Errorf("there can be at most %d Headers", headersMax)
	case entry.Certificate != nil && u.Scheme != "https":
		return nil, errors.New("a Certificate needs an https:// Origin")
	}
	c := &Credential{
		origin:  exchange.Origin(u),
		prefix:  strings.TrimSuffix(entry.PathPrefix, "/"),
		headers: map[string]func() headerValue{},
		clients: func() clients { return clients{target: client, tokens: client} },
	}
	var err error
	for name, header := range entry.Headers {
		switch name = http.CanonicalHeaderKey(name); {
		case !validHeader.MatchString(name):
			return nil, errors.New("a header has a name that cannot be sent")
		case reservedHeader.MatchString(name):
			return nil, fmt.Errorf("the header %s is reserved", name)
		case c.headers[name] != nil, name == "Authorization" && entry.OAuth2 != nil:
			return nil, fmt.Errorf("the header %s is given twice", name)
		}
		if c.headers[name], err = loadHeader(name, header, logger); err != nil {
			return nil, err
		}
	}
	if entry.Certificate != nil {
		if c.clients, err = loadCertificate(*entry.Certificate, client, logger); err != nil {
			return nil, err
		}
	}
	if entry.OAuth2 != nil {
		c.tokens, err = loadOAuth2(*entry.OAuth2, func() *http.Client { return c.clients().tokens }, logger)
	}
	return c, err
}

func loadHeader(name string, header Header, logger *slog.Logger) (func() headerValue, error) {
	option := "the header " + name
	switch {
	case header.Secret.IsZero() == (header.Value == ""):
		return nil, fmt.Errorf("%s needs either a Secret or a Value", option)
	case !isPrintable(header.Prefix + header.Value):
		return nil, fmt.Errorf("%s must be printable ASCII", option)
	case header.Value != "":
		return func() headerValue { return headerValue{text: prefixed(name, header.Prefix, header.Value)} }, nil
	}
	value, err := secret.Load(header.Secret, option, logger, func(text string) (headerValue, error) {
		return secretHeader(name, header.Prefix, text), checkSecret(text)
	})
	return value.Get, err
}

func checkSecret(text string) error {
	if !isPrintable(text) || len(text) < secretBytesMin || len(text) > secretBytesMax {
		return fmt.Errorf("it must be one line of %d to %d printable ASCII characters", secretBytesMin, secretBytesMax)
	}
	return nil
}

func secretHeader(name, prefix, text string) headerValue {
	value := headerValue{prefixed(name, prefix, text), spellingsOf(text)}
	if strings.HasPrefix(strings.ToLower(value.text), "basic ") {
		value.spellings = append(value.spellings, spellingsOf(value.text)...)
	}
	return value
}

// prefixed adds the space after an auth scheme. In Authorization, any word is one, but not sk_.
func prefixed(name, prefix, text string) string {
	isWord := name == "Authorization" && word.MatchString(prefix) && !strings.HasPrefix(text, " ")
	if isWord || strings.EqualFold(prefix, "bearer") || strings.EqualFold(prefix, "basic") {
		return prefix + " " + text
	}
	return prefix + text
}

// A Grant is what one call is sent with.
type Grant struct {
	Header http.Header
	Client *http.Client

	echoes []echo
	tokens *accessTokens
	token  string
}

// Grant fails if there is no access token.
func (c *Credential) Grant(ctx context.Context) (*Grant, error) {
	grant := &Grant{Header: http.Header{}, Client: c.clients().target}
	add := func(name string, value headerValue) {
		grant.Header.Set(name, value.text)
		for _, spelling := range value.spellings {
			grant.echoes = append(grant.echoes, echo{spelling, name})
		}
	}
	for name, get := range c.headers {
		add(name, get())
	}
	if c.tokens != nil {
		var err error
		grant.tokens = c.tokens.Get()
		if grant.token, err = grant.tokens.get(ctx); err != nil {
			return nil, err
		}
		add("Authorization", secretHeader("Authorization", "Bearer", grant.token))
	}
	return grant, nil
}

// Observe notes whether the service has accepted the access token for this URL.
func (g *Grant) Observe(to *url.URL, response *exchange.Response) {
	// RFC 6750 §3.1.
	const code = "insufficient_scope"
	switch status := response.Status; {
	case g.tokens == nil:
	case status < http.StatusMultipleChoices:
		g.tokens.accept(g.token, to.Path)
	case status == http.StatusUnauthorized, status == http.StatusForbidden &&
		(strings.Contains(response.Header.Get("WWW-Authenticate"), code) || bytes.Contains(response.Body, []byte(code))):
		g.tokens.reject(g.token, to.Path, time.Now())
	}
}

// Redact removes the grant's secrets from a text, which may be the result of a call. A nil Grant has none.
func (g *Grant) Redact(text string, isResult bool) string {
	if g == nil {
		return text
	}
	return redact(text, g.echoes, isResult)
}

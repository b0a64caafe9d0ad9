package assent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"assent.example/assent/internal/core"
	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/jws"
	"assent.example/assent/internal/secret"
	"assent.example/assent/internal/targets"
)

const apiPrefix = "/api/dtmsvr"

// Options configure a [Client]. Endpoints is required.
type Options struct {
	// Endpoints are the nodes of the cluster, ideally all of them, such as http://127.0.0.1:36789.
	Endpoints []string
	// WithoutReceipts lists up to 32 services that use no SDK of Assent, and so send no receipt. Each is the beginning
	// of their URLs, such as https://mail.example.com or http://partner/api/.
	WithoutReceipts []string
	// Token is sent as a bearer token, and only to Endpoints.
	Token Secret
	// Header is added to each request to Endpoints.
	Header http.Header
	// TLS is only for Endpoints, so no service sees its client certificate.
	TLS *tls.Config
	// HTTPClient lends its Transport and Timeout to all requests. Its redirect policy and cookies are not
	// used. The Transport must not retry.
	HTTPClient *http.Client

	// AttemptTimeout bounds a request to one node. Default: 12 s.
	AttemptTimeout time.Duration
	// TotalTimeout bounds a request to the cluster, with its retries. Default: 30 s.
	TotalTimeout time.Duration
	// Backoff is the pause after all Endpoints were tried. It doubles up to BackoffMax. Defaults: 100 ms and 2 s.
	Backoff, BackoffMax time.Duration
	// CallTimeout bounds each call that this program makes to a service. Default: 10 s.
	CallTimeout time.Duration

	// SigningKeys is a JWKS whose first key signs the calls that this program makes to services.
	SigningKeys Secret
	// Targets has the credentials for those calls.
	Targets []Target

	// InjectTrace writes the traceparent and tracestate of a context's span, as OpenTelemetry's propagator does.
	// They go with requests to the cluster and with calls to services. Default: those of [WithTrace].
	InjectTrace func(ctx context.Context, header http.Header)

	// Logger gets the errors that no caller gets. Default: [slog.Default].
	Logger *slog.Logger
}

// A Client reaches a cluster, and fails over between its nodes. Make one with durable.NewClient. It is safe for concurrent use.
type Client struct {
	options Options
	// provenRoutes have sent a receipt to this client.
	provenRoutes routeSet
	// stopped is set by the test kit.
	stopped   atomic.Pointer[string]
	endpoints []string
	// current is the index of the endpoint that responded last, or of the next one to try.
	current  atomic.Int64
	retries  retryBudget
	prepares prepares
	cluster  *http.Client
	services *http.Client
	token    *secret.Value[string]
	signer   *secret.Value[jws.Signer]
	targets  targets.Set
	// signerKeys verify webhooks.
	signerKeys signerKeys
}

func newClient(options Options) (*Client, error) {
	if err := cmp.Or(
		checkDuration("AttemptTimeout", options.AttemptTimeout), checkDuration("TotalTimeout", options.TotalTimeout),
		checkDuration("Backoff", options.Backoff), checkDuration("BackoffMax", options.BackoffMax),
		checkDuration("CallTimeout", options.CallTimeout),
		checkPrefixes(options.WithoutReceipts),
	); err != nil {
		return nil, err
	}
	options.AttemptTimeout = cmp.Or(options.AttemptTimeout, 12*time.Second)
	options.TotalTimeout = cmp.Or(options.TotalTimeout, 30*time.Second)
	options.Backoff = cmp.Or(options.Backoff, 100*time.Millisecond)
	options.BackoffMax = cmp.Or(options.BackoffMax, 2*time.Second)
	options.CallTimeout = cmp.Or(options.CallTimeout, 10*time.Second)
	options.Logger = cmp.Or(options.Logger, slog.Default())
	options.Header, options.WithoutReceipts = options.Header.Clone(), slices.Clone(options.WithoutReceipts)

	c := &Client{options: options, services: cmp.Or(options.HTTPClient, newHTTPClient())}
	var err error
	if c.endpoints, err = endpointsOf(options); err != nil {
		return nil, err
	}
	c.cluster = c.services
	if options.TLS != nil {
		if c.cluster, err = exchange.WithTLS(c.services, func(inherited *tls.Config) *tls.Config {
			config := options.TLS.Clone()
			config.NextProtos = inherited.NextProtos
			return config
		}); err != nil {
			return nil, usagef("TLS %v", err)
		}
	}
	if !options.Token.IsZero() {
		if c.token, err = secret.Load(options.Token, "Token", options.Logger, parseToken); err != nil {
			return nil, usagef("%v", err)
		}
	}
	if !options.SigningKeys.IsZero() {
		if c.signer, err = secret.Load(options.SigningKeys, "SigningKeys", options.Logger, jws.ParseSigner); err != nil {
			return nil, usagef("%v", err)
		}
	}
	if c.targets, err = targets.New(entriesOf(options.Targets), c.services, options.Logger); err != nil {
		return nil, usagef("%v", err)
	}
	return c, nil
}

// Close closes the idle connections that the client has opened itself. The client stays usable.
func (c *Client) Close() {
	if c.options.HTTPClient == nil {
		c.services.CloseIdleConnections()
	}
	if c.cluster != c.services {
		c.cluster.CloseIdleConnections()
	}
	c.targets.CloseIdleConnections()
}

func newHTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{}).DialContext,
		TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: 256,
		// Before servers close them, which would race with a request.
		IdleConnTimeout: 4 * time.Second,
	}}
}

func endpointsOf(options Options) ([]string, error) {
	if len(options.Endpoints) == 0 {
		return nil, usagef("Endpoints needs at least one, such as http://127.0.0.1:36789")
	}
	var endpoints []string
	for at, endpoint := range options.Endpoints {
		u, ok := exchange.ParseURL(nil, endpoint)
		if !ok || u.User != nil || strings.ContainsAny(endpoint, "?#") {
			return nil, usagef("Endpoints[%d] must be like http://127.0.0.1:36789, without a user or a query", at)
		}
		if options.TLS != nil && u.Scheme != "https" {
			return nil, usagef("Endpoints[%d] must be https://, because TLS is given", at)
		}
		endpoints = append(endpoints, strings.TrimSuffix(strings.TrimRight(endpoint, "/"), apiPrefix)+apiPrefix)
	}
	return endpoints, nil
}

func parseToken(text string) (string, error) {
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", errors.New("it must be ASCII text without spaces")
	}
	return text, nil
}

// conn keeps the methods of core.Conn out of the client's API.
type conn struct{ *Client }

func init() {
	core.NewClient = func(options any) (any, error) { return newClient(options.(Options)) }
	core.RandomID = randomID
	core.Of = func(client any) core.Conn { return conn{client.(*Client)} }
	core.Stop = func(client any, why string) { client.(*Client).stopped.Store(&why) }
}

func (c conn) CallTimeout() time.Duration { return c.options.CallTimeout }
func (c conn) Logger() *slog.Logger       { return c.options.Logger }
func (c conn) WithoutReceipts() []string  { return c.options.WithoutReceipts }

// Package exchange sends one HTTP request, and tells what net/http hides: whether the request has
// left the process, and whether it was sent twice.
package exchange

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
)

// A Request is sent as it is. Redirects are not followed.
type Request struct {
	Method string
	URL    *url.URL
	Header http.Header
	Body   []byte
	// BytesMax bounds the response's body, before and after decompression.
	BytesMax int64
}

// A Response was received in full.
type Response struct {
	Status int
	Header http.Header
	// Body is decompressed.
	Body []byte
	// Unreadable says that the body is missing, because it is too large or cannot be decoded.
	Unreadable bool
	// Repeated says that the transport wrote the request more than once.
	Repeated bool
}

// An Error says that no response arrived. It has no URL, whose query may hold a secret. It wraps
// nothing: net/http returns the cause of a cancelled context, which may be a business failure.
type Error struct {
	Reason string
	// NotSent says that the request has provably not left this process.
	NotSent bool
	// Kind is the cluster's name for the error, such as dns.
	Kind string
	// Indirect says that an earlier request of the same call may have arrived.
	Indirect bool
}

func (e *Error) Error() string { return e.Reason }

// Do sends the request with the transport and the timeout of client.
func Do(ctx context.Context, client *http.Client, request Request) (*Response, *Error) {
	if err := ctx.Err(); err != nil {
		return nil, errorOf(ctx, err, true)
	}
	var dialed, connected atomic.Bool
	var writes atomic.Int32
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn:      func(string) { dialed.Store(true) },
		GotConn:      func(httptrace.GotConnInfo) { connected.Store(true) },
		WroteHeaders: func() { writes.Add(1) },
	})
	req, err := http.NewRequestWithContext(traced, request.Method, request.URL.String(), bytes.NewReader(request.Body))
	if err != nil {
		return nil, errorOf(ctx, err, true)
	}
	setHeader(req, request.Header)
	direct := http.Client{
		Transport:     client.Transport,
		Timeout:       client.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	res, err := direct.Do(req)
	if err != nil {
		// A transport that does not report its connections proves nothing.
		return nil, errorOf(ctx, err, dialed.Load() && !connected.Load())
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, request.BytesMax+1))
	if err != nil {
		return nil, errorOf(ctx, err, false)
	}
	response := &Response{Status: res.StatusCode, Header: res.Header, Unreadable: true, Repeated: writes.Load() > 1}
	if int64(len(body)) <= request.BytesMax {
		codings := strings.Join(res.Header.Values("Content-Encoding"), ",")
		if decoded, ok := decode(body, codings, res.Header.Get("Content-Type"), request.BytesMax); ok {
			response.Body, response.Unreadable = decoded, false
		}
	}
	return response, nil
}

func setHeader(req *http.Request, header http.Header) {
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Accept-Encoding", "identity")
	for name, values := range header {
		switch name = http.CanonicalHeaderKey(name); name {
		case "Host":
			req.Host = strings.Join(values, "")
		case "Idempotency-Key", "X-Idempotency-Key":
			// Under its canonical name, net/http silently repeats the request when a connection breaks.
			req.Header[strings.ToLower(name)] = values
		default:
			req.Header[name] = values
		}
	}
}

func errorOf(ctx context.Context, err error, notSent bool) *Error {
	kind, reason := reasonOf(ctx, err)
	return &Error{Reason: reason, NotSent: notSent, Kind: kind}
}

// reasonOf uses the words of the cluster's own calls, so that operators read the same text for both.
func reasonOf(ctx context.Context, err error) (kind, reason string) {
	if ctx.Err() != nil {
		return "connection_lost", ctx.Err().Error()
	}
	if withURL := (*url.Error)(nil); errors.As(err, &withURL) {
		err = withURL.Err
	}
	var dns *net.DNSError
	var certificate *tls.CertificateVerificationError
	text := err.Error()
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection_refused", "connection refused: " + text
	case errors.As(err, &dns):
		return "dns", "host name not found: " + text
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "unreachable", "no route: " + text
	case errors.As(err, &certificate), errors.Is(err, http.ErrSchemeMismatch), strings.Contains(text, "tls: "):
		return "tls", "TLS failed: " + text
	case strings.Contains(text, "Location header"):
		return "bad_answer", "a redirect has an invalid address"
	}
	return "connection_lost", text
}

// WithTLS returns a client like the given one, with connections of its own.
func WithTLS(client *http.Client, configure func(inherited *tls.Config) *tls.Config) (*http.Client, error) {
	base := client.Transport
	if base == nil {
		base = http.DefaultTransport
	}
	transport, ok := base.(*http.Transport)
	if !ok {
		return nil, fmt.Errorf("needs an HTTPClient whose Transport is an *http.Transport, not a %T", base)
	}
	transport = transport.Clone()
	if transport.TLSClientConfig == nil {
		transport.TLSClientConfig = &tls.Config{}
	}
	transport.TLSClientConfig = configure(transport.TLSClientConfig)
	return &http.Client{Transport: transport, Timeout: client.Timeout}, nil
}

// Package signature lets a service accept only the calls that its cluster, or a known worker, has signed for
// it. Without it, anybody who reaches the service can have a refund made.
package signature

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
	"assent.example/assent/internal/jws"
)

var validPrefix = regexp.MustCompile(`^(?:/[^/?#]+)*$`)

// Options configure a [Verifier].
type Options struct {
	// Keys are the cluster's, which vouch for any caller. They may be missing if there are WorkerKeys.
	Keys Keys
	// WorkerKeys are by the one caller that each vouches for.
	WorkerKeys map[string]Keys
	// Audience has the origins in the URLs of this service, such as https://bank.internal.
	Audience []string
	// Callers has the names of the tokens and workers that may have this service called.
	Callers []string
	// AnyCaller allows all users of the cluster, instead of Callers.
	AnyCaller bool
	// StrippedPrefix is what a proxy removes from the start of the path, such as /bank. It is not needed
	// for [http.StripPrefix].
	StrippedPrefix string
	// AddedPrefix is what a proxy puts at the start of the path, also in place of StrippedPrefix.
	AddedPrefix string
	// BodyLimit is the largest body, in bytes. Default: 4 MiB, the cluster's limit for a transaction.
	BodyLimit int64
	// Logger is told when keys cannot be read again. Default: [slog.Default].
	Logger *slog.Logger
}

// A Verifier checks the header Assent-Signature. It is safe for concurrent use.
type Verifier struct {
	// rings is by worker. The cluster's name is empty.
	rings          map[string]ring
	expected       jws.Expected
	strippedPrefix string
	addedPrefix    string
	bodyLimit      int64
}

// NewVerifier checks the options, and reads the keys that are not at a URL.
func NewVerifier(options Options) (*Verifier, error) {
	v, err := newVerifier(options)
	if err != nil {
		return nil, fmt.Errorf("%w: signature: %v", assent.ErrUsage, err)
	}
	return v, nil
}

func newVerifier(o Options) (*Verifier, error) {
	switch {
	case o.AnyCaller == (len(o.Callers) > 0):
		return nil, errors.New("either Callers or AnyCaller must be set")
	case len(o.Audience) == 0:
		return nil, errors.New("an Audience is needed: the origin of this service, such as https://bank:8443")
	case !validPrefix.MatchString(o.StrippedPrefix):
		return nil, fmt.Errorf("StrippedPrefix must be a path such as /bank, got %q", o.StrippedPrefix)
	case !validPrefix.MatchString(o.AddedPrefix):
		return nil, fmt.Errorf("AddedPrefix must be a path such as /bank, got %q", o.AddedPrefix)
	case o.BodyLimit < 0:
		return nil, errors.New("BodyLimit is negative")
	}
	v := &Verifier{
		rings:          map[string]ring{},
		expected:       jws.Expected{Callers: slices.Clone(o.Callers), AnyCaller: o.AnyCaller},
		strippedPrefix: o.StrippedPrefix,
		addedPrefix:    o.AddedPrefix,
		bodyLimit:      cmp.Or(o.BodyLimit, 4<<20),
	}
	for _, origin := range o.Audience {
		audience, ok := jws.Audience(origin)
		if !ok {
			return nil, fmt.Errorf("an Audience must be an origin such as https://bank:8443, got %q", origin)
		}
		v.expected.Audience = append(v.expected.Audience, audience)
	}
	logger := cmp.Or(o.Logger, slog.Default())
	var err error
	if !o.Keys.isZero() || len(o.WorkerKeys) == 0 {
		if v.rings[""], err = o.Keys.open("Keys", logger); err != nil {
			return nil, err
		}
	}
	for worker, keys := range o.WorkerKeys {
		if worker == "" {
			return nil, errors.New("a worker in WorkerKeys has no name")
		}
		if v.rings[worker], err = keys.open(fmt.Sprintf("WorkerKeys[%q]", worker), logger); err != nil {
			return nil, err
		}
	}
	return v, nil
}

type callersKey struct{}

// Callers returns who has had a verified request made, with the creator of the transaction first. It is empty
// if that is not known, which only AnyCaller accepts.
func Callers(ctx context.Context) []string {
	callers, _ := ctx.Value(callersKey{}).([]string)
	return callers
}

// Middleware admits only the requests that were signed for this service, with this method, URL and body.
// Others get 401, which is no refusal: the cluster retries.
//
// The query that next gets names the signed branch, even for a step with an idempotency key, which sends none.
// Put the middleware in front of anything that changes the body.
//
// If a barrier skips an action or a try after its compensation, a success that next writes is sent as a refusal.
func (v *Verifier) Middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Before the body, so that a stranger cannot make the service buffer one.
		claims, err := v.claimsOf(r)
		if err != nil {
			reject(w, err)
			return
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, v.bodyLimit))
		if err != nil {
			status := http.StatusBadRequest
			if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
				status = http.StatusRequestEntityTooLarge
			}
			core.WriteFields(w, status, map[string]string{"message": core.WithoutReservedWords(err.Error())})
			return
		}
		if jws.Digest(body) != claims.BodySHA256 {
			reject(w, errors.New("the call was signed for another body"))
			return
		}
		verified := r.Clone(context.WithValue(r.Context(), callersKey{}, claims.Callers()))
		verified.Body = io.NopCloser(bytes.NewReader(body))
		if err := nameBranch(verified.URL, claims); err != nil {
			reject(w, err)
			return
		}
		core.ServeGuarded(next, w, verified, core.Branch{GID: claims.GID, BranchID: claims.BranchID, Op: claims.Op})
	})
}

func (v *Verifier) claimsOf(r *http.Request) (*jws.Claims, error) {
	token := r.Header.Get(jws.Header)
	if token == "" {
		return nil, errors.New("the call has no " + jws.Header)
	}
	// As it has arrived, whatever a router has made of r.URL.
	path := r.RequestURI
	if !strings.HasPrefix(path, "/") {
		// A request line may have the whole URL, and a request that is made in the process has no line.
		whole, _ := url.ParseRequestURI(path)
		path = cmp.Or(whole, r.URL).RequestURI()
	}
	path, hasPrefix := strings.CutPrefix(path, v.addedPrefix)
	if v.addedPrefix != "" && (!hasPrefix || path != "" && path[0] != '/' && path[0] != '?') {
		return nil, errors.New("the path does not begin with AddedPrefix")
	}
	verify := func(isMissing bool) (*jws.Claims, error) {
		keys, isStale := v.keys(isMissing)
		expected := v.expected
		expected.Method, expected.Path, expected.Now = r.Method, v.strippedPrefix+path, time.Now()
		claims, err := jws.Verify(token, keys, expected)
		if isStale && errors.Is(err, jws.ErrUnknownKey) {
			err = fmt.Errorf("%w, and the keys cannot be fetched", err)
		}
		return claims, err
	}
	claims, err := verify(false)
	if errors.Is(err, jws.ErrUnknownKey) {
		return verify(true)
	}
	return claims, err
}

func (v *Verifier) keys(isMissing bool) (all []jws.Key, isStale bool) {
	for worker, ring := range v.rings {
		keys, failed := ring(isMissing)
		isStale = isStale || failed
		for _, key := range keys {
			// Whatever a worker's file says, its keys speak for that worker alone.
			key.Sub = cmp.Or(worker, key.Sub)
			all = append(all, key)
		}
	}
	return all, isStale
}

// nameBranch makes sure that the branch which a handler reads is the signed one.
func nameBranch(u *url.URL, claims *jws.Claims) error {
	query, missing := u.Query(), url.Values{}
	for name, signed := range map[string]string{"gid": claims.GID, "trans_type": claims.TransType, "branch_id": claims.BranchID, "op": claims.Op} {
		if slices.ContainsFunc(query[name], func(given string) bool { return given != signed }) {
			return fmt.Errorf("the URL has another %s than the signature", name)
		}
		if !query.Has(name) {
			missing.Set(name, signed)
		}
	}
	if len(missing) > 0 {
		// In front, for a parser that accepts pairs which net/url drops.
		u.RawQuery = strings.TrimSuffix(missing.Encode()+"&"+u.RawQuery, "&")
	}
	return nil
}

func reject(w http.ResponseWriter, err error) {
	w.Header().Set("WWW-Authenticate", jws.Header)
	core.WriteFields(w, http.StatusUnauthorized, map[string]string{"code": "SIGNATURE_REJECTED", "message": core.WithoutReservedWords(err.Error())})
}

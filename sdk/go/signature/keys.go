package signature

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/exchange"
	"assent.example/assent/internal/jws"
	"assent.example/assent/internal/secret"
)

const (
	refreshInterval = time.Minute
	// Anybody can send a call with an unknown key.
	fetchIntervalMin = time.Second
	fetchTimeout     = 2 * time.Second
	responseBytesMax = 1 << 20
	urlsMax          = 16
)

// Keys says where a key set is: in either Secret or URLs. It is read again, so keys rotate without a restart.
type Keys struct {
	// Secret has the output of "assent signing-key export". A set that can sign for other services is rejected.
	Secret assent.Secret
	// URLs are up to 16 like https://assent:36789/v1/signing-keys, of which the first that responds counts.
	// They are asked once a minute, and at most once a second if a call names an unknown key.
	URLs []string
	// HTTPClient fetches them. Default: [http.DefaultClient].
	HTTPClient *http.Client
}

// A ring returns the current keys, and whether they may be out of date. IsMissing says that a call names a
// key that the last result did not have.
type ring func(isMissing bool) (keys []jws.Key, isStale bool)

func (k Keys) isZero() bool { return k.Secret.IsZero() && len(k.URLs) == 0 }

func (k Keys) open(option string, logger *slog.Logger) (ring, error) {
	if k.Secret.IsZero() == (len(k.URLs) == 0) || len(k.URLs) > urlsMax {
		return nil, fmt.Errorf("%s needs either a Secret or 1 to %d URLs", option, urlsMax)
	}
	if len(k.URLs) == 0 {
		value, err := secret.Load(k.Secret, option, logger, jws.ParseVerifyingKeys)
		return func(bool) ([]jws.Key, bool) { return value.Get(), false }, err
	}
	f := &fetcher{client: cmp.Or(k.HTTPClient, http.DefaultClient), logger: logger}
	f.last.Store(&fetched{})
	for at, address := range k.URLs {
		u, ok := exchange.ParseURL(nil, address)
		if !ok {
			return nil, fmt.Errorf("%s.URLs[%d] is no HTTP URL", option, at)
		}
		f.urls = append(f.urls, u)
	}
	return f.keys, nil
}

type fetcher struct {
	urls   []*url.URL
	client *http.Client
	logger *slog.Logger
	// last is read without the lock, so that a stranger's unknown key holds up no valid call.
	last     atomic.Pointer[fetched]
	fetching sync.Mutex
}

type fetched struct {
	keys    []jws.Key
	at      time.Time
	problem string
}

// keys does not use old keys while it asks, or a rarely called service would accept a removed one.
func (f *fetcher) keys(isMissing bool) ([]jws.Key, bool) {
	ageMax := refreshInterval
	if isMissing {
		ageMax = fetchIntervalMin
	}
	if time.Since(f.last.Load().at) >= ageMax {
		f.fetching.Lock()
		defer f.fetching.Unlock()
		if last := f.last.Load(); time.Since(last.at) >= ageMax {
			f.last.Store(f.refresh(last))
		}
	}
	last := f.last.Load()
	return last.keys, last.problem != ""
}

func (f *fetcher) refresh(last *fetched) *fetched {
	var problem string
	for _, u := range f.urls {
		keys, err := f.fetch(u)
		if err == nil {
			return &fetched{keys: keys, at: time.Now()}
		}
		problem = fmt.Sprintf("no keys from %s: %v", exchange.Origin(u), err)
	}
	if problem != last.problem {
		f.logger.Warn("assent: signing keys cannot be fetched", "error", problem)
	}
	return &fetched{last.keys, time.Now(), problem}
}

func (f *fetcher) fetch(u *url.URL) ([]jws.Key, error) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	response, lost := exchange.Do(ctx, f.client, exchange.Request{Method: http.MethodGet, URL: u, BytesMax: responseBytesMax})
	switch {
	case lost != nil:
		return nil, lost
	case response.Status != http.StatusOK:
		return nil, fmt.Errorf("it answered %d", response.Status)
	case strings.TrimSpace(string(response.Body)) == `{"keys":[]}`:
		return nil, errors.New("it has none: only EdDSA keys are published")
	}
	keys, err := jws.ParseVerifyingKeys(string(response.Body))
	if slices.ContainsFunc(keys, jws.Key.IsSecret) {
		return nil, errors.New("it publishes a secret, with which anybody could sign")
	}
	return keys, err
}

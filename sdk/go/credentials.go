package assent

import (
	"assent.example/assent/internal/secret"
	"assent.example/assent/internal/targets"
)

// A Secret says where a credential is. It is read again at most once a second, so it can be rotated. If
// that fails, the last good value stays in use. Printing a Secret does not reveal it.
type Secret = secret.Source

// SecretFile is the content of a file of up to 1 MiB, without the white space at its ends.
func SecretFile(path string) Secret { return secret.File(path) }

// SecretEnv is the value of an environment variable.
func SecretEnv(name string) Secret { return secret.Env(name) }

// SecretText is a secret that never changes.
func SecretText(text string) Secret { return secret.Text(text) }

// A Target has the credentials for the calls that this program makes to one service. They are never
// stored, do not follow a redirect out of the target, and are removed from responses. A 401 from a
// target never refuses a step, because an earlier attempt may have succeeded.
type Target struct {
	// Origin is like https://api.stripe.com.
	Origin string
	// PathPrefix has whole segments, such as /v1. The longest one that matches decides. Where an origin has
	// prefixes, a path with dot segments or with characters beyond ASCII gets no credentials.
	PathPrefix string
	// Headers replace a call's own of the same name.
	Headers     map[string]TargetHeader
	OAuth2      *OAuth2
	Certificate *TargetCertificate
}

// A TargetHeader has either a Secret of at least 8 characters, or a Value.
type TargetHeader struct {
	// Prefix is like Bearer. In Authorization, a space is added after any word.
	Prefix string
	Secret Secret
	// Value is for what is no secret, such as an account id, and stays in responses.
	Value string
}

// OAuth2 gets access tokens by the client credentials grant.
type OAuth2 struct {
	TokenURL                  string
	ClientID                  string
	ClientSecret              Secret
	Scope, Audience, Resource string
	// SecretInBody selects client_secret_post instead of client_secret_basic.
	SecretInBody bool
}

// A TargetCertificate is a client certificate, in PEM format.
type TargetCertificate struct {
	Chain      Secret
	PrivateKey Secret
	// Authorities are the CAs of the service. Default: the system's.
	Authorities Secret
}

func entriesOf(given []Target) []targets.Entry {
	entries := make([]targets.Entry, len(given))
	for at, target := range given {
		headers := map[string]targets.Header{}
		for name, header := range target.Headers {
			headers[name] = targets.Header(header)
		}
		entries[at] = targets.Entry{
			Origin: target.Origin, PathPrefix: target.PathPrefix, Headers: headers,
			OAuth2: (*targets.OAuth2)(target.OAuth2), Certificate: (*targets.Certificate)(target.Certificate),
		}
	}
	return entries
}

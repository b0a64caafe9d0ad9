package jws

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"assent.example/assent/internal/core"
)

// Header carries the token.
const Header = "Assent-Signature"

const (
	lifetimeSeconds = 300
	// How far the clocks of signer and verifier may differ.
	skewSeconds   = 60
	tokenBytesMax = 64 << 10
)

// ErrUnknownKey says that fresher keys may verify the token.
var ErrUnknownKey = errors.New("the signing key is not known")

// Claims describe one call.
type Claims struct {
	Iss        string   `json:"iss"`
	Sub        string   `json:"sub,omitempty"`
	Others     []string `json:"others,omitempty"`
	Aud        string   `json:"aud"`
	Method     string   `json:"method"`
	Path       string   `json:"path"`
	GID        string   `json:"gid"`
	TransType  string   `json:"trans_type"`
	BranchID   string   `json:"branch_id"`
	Op         string   `json:"op"`
	BodySHA256 string   `json:"body_sha256"`
	Iat        int64    `json:"iat"`
	Exp        int64    `json:"exp"`
}

// Callers has the creator of the transaction first. It is empty if that is not known.
func (c *Claims) Callers() []string {
	if c.Sub == "" {
		return nil
	}
	return append([]string{c.Sub}, c.Others...)
}

type header struct {
	Alg  string          `json:"alg"`
	Kid  string          `json:"kid"`
	Typ  string          `json:"typ"`
	Crit json.RawMessage `json:"crit,omitempty"`
}

// Digest is the claim for a body.
func Digest(body []byte) string {
	sum := sha256.Sum256(body)
	return b64.EncodeToString(sum[:])
}

// A Signer signs in the name that its key has.
type Signer struct {
	name string
	keys []Key
}

// ParseSigner takes a worker's own keys, or those that were exported for it.
func ParseSigner(text string) (Signer, error) {
	keys, err := ParseKeys(text)
	switch {
	case err != nil:
		return Signer{}, err
	case keys[0].aud != "" && keys[0].iss != "":
		return Signer{keys[0].iss, keys}, nil
	case keys[0].Sub == "":
		return Signer{}, errors.New("its first key names no program. If these are the nodes' keys, a program must not have them. Create or export the program's keys with --worker NAME")
	case !keys[0].signsAll():
		return Signer{}, fmt.Errorf("the key %q is a service's, and cannot sign", keys[0].kid)
	}
	return Signer{keys[0].Sub, keys}, nil
}

// keyFor falls back to a key for another origin, whose signature no service accepts.
func (s Signer) keyFor(aud string) Key {
	switch first := s.keys[0]; {
	case first.aud != "":
		return s.keys[max(0, slices.IndexFunc(s.keys, func(k Key) bool { return k.aud == aud }))]
	case first.alg == hs256:
		return first.derived(aud)
	default:
		return first
	}
}

// Sign returns the token. Path has the query, as it is sent.
func (s Signer) Sign(branch core.Branch, origin, method, path string, body []byte, now time.Time) string {
	aud, _ := Audience(origin)
	key := s.keyFor(aud)
	input := encode(header{Alg: key.alg, Kid: key.kid, Typ: "JWT"}) + "." + encode(Claims{
		Iss: s.name, Sub: s.name, Aud: aud, Method: method, Path: path,
		GID: branch.GID, TransType: branch.TransType, BranchID: branch.BranchID, Op: branch.Op,
		BodySHA256: Digest(body), Iat: now.Unix(), Exp: now.Unix() + lifetimeSeconds,
	})
	if key.alg == hs256 {
		return input + "." + b64.EncodeToString(mac(key.secret, input))
	}
	return input + "." + b64.EncodeToString(ed25519.Sign(key.private, []byte(input)))
}

func encode(value any) string {
	text, _ := json.Marshal(value) // Strings and integers cannot fail.
	return b64.EncodeToString(text)
}

// Expected is what a service knows about a call before it reads the body.
type Expected struct {
	// Audience is spelled by [Audience].
	Audience     []string
	Callers      []string
	AnyCaller    bool
	Method, Path string
	Now          time.Time
}

// Verify checks everything but the body.
func Verify(token string, keys []Key, expected Expected) (*Claims, error) {
	parts := strings.SplitN(token, ".", 4)
	var head header
	if len(token) > tokenBytesMax || len(parts) != 3 || json.Unmarshal(decode(parts[0]), &head) != nil ||
		head.Typ != "JWT" || head.Crit != nil {
		return nil, errors.New("the signature is malformed")
	}
	if !slices.ContainsFunc(keys, func(k Key) bool { return k.kid == head.Kid }) {
		if head.Alg == hs256 {
			return nil, fmt.Errorf(`%w: run "assent signing-key export" for the origin of this service`, ErrUnknownKey)
		}
		return nil, ErrUnknownKey
	}
	// Workers choose their own kids, and one must not hide the key of another. The key decides the
	// algorithm.
	at := slices.IndexFunc(keys, func(k Key) bool {
		return k.kid == head.Kid && k.alg == head.Alg && k.verifies(parts[0]+"."+parts[1], decode(parts[2]))
	})
	if at < 0 {
		return nil, errors.New("the signature was not made with the key that it names")
	}
	var claims Claims
	if json.Unmarshal(decode(parts[1]), &claims) != nil {
		return nil, errors.New("the signature has an invalid claim")
	}
	if err := claims.check(keys[at], expected); err != nil {
		return nil, err
	}
	return &claims, nil
}

func (k Key) verifies(input string, signature []byte) bool {
	if k.alg == hs256 {
		return hmac.Equal(signature, mac(k.secret, input))
	}
	return ed25519.Verify(k.public, []byte(input), signature)
}

func (c *Claims) check(key Key, expected Expected) error {
	now := expected.Now.Unix()
	aud, _ := Audience(c.Aud)
	switch {
	case c.Iat > now+skewSeconds:
		return errors.New("the signature is from the future: check the clocks")
	case now-skewSeconds > min(c.Exp, c.Iat+lifetimeSeconds):
		return errors.New("the signature has expired: check the clocks")
	case !slices.Contains(expected.Audience, aud):
		return fmt.Errorf("the call was signed for %s, which is not in the audience", c.Aud)
	case c.Method != expected.Method:
		return errors.New("the call was signed for another method")
	case !sameTarget(c.Path, expected.Path):
		return errors.New("the call was signed for another path or query")
	case key.alg == hs256 && key.aud != aud: // A secret key signs only for its own service.
		return fmt.Errorf("the key %q is not for %s", key.kid, c.Aud)
	case key.Sub != "" && c.Sub != key.Sub: // A worker's key signs only for its own caller.
		return fmt.Errorf("the key %q signs only for %s", key.kid, key.Sub)
	case expected.AnyCaller:
		return nil
	case c.Sub == "":
		return errors.New("the signature names no caller")
	}
	for _, caller := range c.Callers() { // Each of them must be allowed.
		if !slices.Contains(expected.Callers, caller) {
			return fmt.Errorf("%s is not among the allowed callers", caller)
		}
	}
	return nil
}

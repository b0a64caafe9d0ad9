// Package webhook has what the verification of a provider's webhook shares with the test kit, which signs one.
package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"assent.example/assent/internal/pointer"
)

// Placeholder matches one in the template of what is signed.
var Placeholder = regexp.MustCompile(`\{([^{}]+)\}`)

// A Delivery is one event of a webhook.
type Delivery struct {
	Header http.Header
	Body   []byte
	URL    string
	Event  json.RawMessage
}

// Signed fills in the template. signature is the text of the signature's header.
func (d Delivery) Signed(template, secret, signature string) (signed []byte, err error) {
	text := Placeholder.ReplaceAllStringFunc(template, func(placeholder string) string {
		name := strings.Trim(placeholder, "{}")
		switch header, isHeader := strings.CutPrefix(name, "header:"); {
		case isHeader:
			return d.Header.Get(header)
		case name[0] == '/':
			return pointer.Text(d.Event, name)
		case name == "body":
			return string(d.Body)
		case name == "crc32":
			return strconv.FormatUint(uint64(crc32.ChecksumIEEE(d.Body)), 10)
		case name == "secret":
			return secret
		case name == "t":
			return append(Items(signature, "t="), "")[0]
		case name != "url":
			err = fmt.Errorf("the rules sign the unknown placeholder %s", placeholder)
		case d.URL == "":
			err = errors.New("this provider signs the URL that you have registered for its webhooks, so give that as the option URL")
		}
		return d.URL
	})
	return []byte(text), err
}

// Items returns what follows the prefix in each item of a header that has it. Without a prefix, the header is one item.
func Items(header, prefix string) (items []string) {
	listed := []string{header}
	if strings.Contains(prefix, ",") {
		listed = strings.Split(header, " ")
	} else if prefix != "" {
		listed = strings.Split(header, ",")
	}
	for _, item := range listed {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(item), prefix); ok && rest != "" {
			items = append(items, rest)
		}
	}
	return items
}

// An Encoding writes bytes as text.
type Encoding struct {
	Encode func([]byte) string
	Decode func(string) ([]byte, error)
}

// Encodings are by their names in the rules.
var Encodings = map[string]Encoding{
	"hex":    {hex.EncodeToString, hex.DecodeString},
	"base64": {base64.StdEncoding.EncodeToString, base64.StdEncoding.DecodeString},
}

// MAC is the HMAC with SHA-256. Without a keyEncoding, the secret's text is the key.
func MAC(secret, keyEncoding string, signed []byte) ([]byte, error) {
	key := []byte(secret)
	if keyEncoding != "" {
		encoding, ok := Encodings[keyEncoding]
		if !ok {
			return nil, errors.New("the KeyEncoding of the rules must be hex or base64")
		}
		var err error
		// That error would quote a part of the secret.
		if key, err = encoding.Decode(secret); err != nil {
			return nil, fmt.Errorf("the secret of these webhooks must be %s, as the provider shows it", keyEncoding)
		}
	}
	mac := hmac.New(sha256.New, key)
	mac.Write(signed)
	return mac.Sum(nil), nil
}

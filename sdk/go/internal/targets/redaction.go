package targets

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Shorter texts occur in responses by chance, and replacing them would damage results.
const secretBytesMin = 8

var (
	jsonEscapes  = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	asJavaScript = strings.NewReplacer("+", "%20", "%21", "!", "%27", "'", "%28", "(", "%29", ")", "%2A", "*")
)

// spellingsOf returns the forms in which a service may echo a secret.
func spellingsOf(secret string) []string {
	// A service echoes a key without its scheme, and Basic credentials decoded.
	words := strings.Fields(secret)
	parts := append([]string{secret}, words...)
	if len(words) == 2 && strings.EqualFold(words[0], "basic") {
		pair, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(words[1], "="))
		// Beside a password, the user is an account's name, which results may need.
		user, password, _ := strings.Cut(string(pair), ":")
		if len(password) < secretBytesMin {
			password = user
		}
		parts = append(parts, password)
	}
	var spellings []string
	for _, part := range parts {
		if len(part) < secretBytesMin {
			continue
		}
		inJSON, inURL := jsonEscapes.Replace(part), url.QueryEscape(part)
		inGo, _ := json.Marshal(part) // A string cannot fail.
		spellings = append(spellings, part, inJSON, string(inGo[1:len(inGo)-1]),
			// As PHP, Gson and .NET write JSON.
			strings.ReplaceAll(inJSON, "/", `\/`), strings.ReplaceAll(inJSON, "=", `\u003d`), strings.ReplaceAll(inJSON, "+", `\u002B`),
			inURL, asJavaScript.Replace(inURL), base64.RawStdEncoding.EncodeToString([]byte(part)))
	}
	slices.Sort(spellings)
	return slices.Compact(spellings)
}

// An echo is one form in which a service may return the secret of a header.
type echo struct{ spelling, header string }

// The cluster and the TypeScript client write and read the same mark.
var resultMark = regexp.MustCompile(`\[redacted header ([\w.-]+)\]`)

// redact also removes the beginning of a secret at the end of a text that was cut. In a result, whose
// values may be used, the mark names the header.
func redact(text string, echoes []echo, isResult bool) string {
	markOf := func(e echo) string {
		if isResult {
			return "[redacted header " + strings.ToLower(e.header) + "]"
		}
		return "[redacted]"
	}
	echoes = slices.SortedFunc(slices.Values(echoes), func(a, b echo) int { return len(b.spelling) - len(a.spelling) })
	for _, e := range echoes {
		text = strings.ReplaceAll(text, e.spelling, markOf(e))
	}
	for _, e := range echoes {
		for n := min(len(e.spelling), len(text)); n >= secretBytesMin; n-- {
			if rest, ok := strings.CutSuffix(text, e.spelling[:n]); ok {
				text = rest + markOf(e)
				break
			}
		}
	}
	return text
}

// CheckUnredacted fails if the value that was decoded from a body has taken in something that redaction has
// changed. A field that its type lacks does no harm.
func CheckUnredacted(body string, value any) error {
	if !resultMark.MatchString(body) {
		return nil
	}
	// Unless the body is JSON and the value can be written again, any mark may be in use.
	if kept, err := json.Marshal(value); err == nil && json.Valid([]byte(body)) {
		body = string(kept)
	}
	if match := resultMark.FindStringSubmatch(body); match != nil {
		return fmt.Errorf("it contains the redacted value of the header %s; if that is no secret, give it as a Value", match[1])
	}
	return nil
}

package targets

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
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

// redact also removes the beginning of a secret at the end of a text that was cut.
func redact(text string, spellings []string) string {
	const mark = "[redacted]"
	spellings = slices.SortedFunc(slices.Values(spellings), func(a, b string) int { return len(b) - len(a) })
	for _, spelling := range spellings {
		text = strings.ReplaceAll(text, spelling, mark)
	}
	for _, spelling := range spellings {
		for n := min(len(spelling), len(text)); n >= secretBytesMin; n-- {
			if rest, ok := strings.CutSuffix(text, spelling[:n]); ok {
				text = rest + mark
				break
			}
		}
	}
	return text
}

package jws

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	escape = regexp.MustCompile(`%[[:xdigit:]]{2}`)
	// Parsers split at or drop a semicolon, cut at a #, and disagree about a stray % and about which =
	// ends the name.
	unambiguous = regexp.MustCompile(`^` + plainByte + `+(?:=` + plainByte + `*)?$`)
)

const plainByte = `(?:[!"$&-:<>-~]|%[[:xdigit:]]{2})`

type parameter struct{ raw, name, value string }

// sameTarget compares the path and query of a request with the signed ones. Hosts such as AWS Lambda
// parse a query and write it anew, with other escapes or in another order, so it compares the decoded
// parameters. Those of one name must keep their order, and a new spelling must be one that all parsers
// read alike.
func sameTarget(signed, received string) bool {
	if signed == received {
		return true
	}
	signedPath, signedQuery, _ := strings.Cut(signed, "?")
	path, query, _ := strings.Cut(received, "?")
	wanted := strings.FieldsFunc(signedQuery, func(r rune) bool { return r == '&' })
	// Empty parameters are not skipped in the request: they count against some parsers' limits.
	var seen []string
	if query != "" {
		seen = strings.Split(query, "&")
	}
	return path == signedPath && slices.EqualFunc(parametersOf(seen), parametersOf(wanted), func(a, b parameter) bool {
		return a.raw == b.raw || a.name == b.name && a.value == b.value && unambiguous.MatchString(a.raw)
	})
}

func parametersOf(pairs []string) []parameter {
	all := make([]parameter, len(pairs))
	for at, raw := range pairs {
		name, value, _ := strings.Cut(raw, "=")
		all[at] = parameter{raw, unescape(name), unescape(value)}
	}
	slices.SortStableFunc(all, func(a, b parameter) int { return strings.Compare(a.name, b.name) })
	return all
}

// unescape keeps a stray %, at which url.QueryUnescape fails.
func unescape(text string) string {
	return escape.ReplaceAllStringFunc(strings.ReplaceAll(text, "+", " "), func(escaped string) string {
		b, _ := strconv.ParseUint(escaped[1:], 16, 8) // The pattern has checked it.
		return string([]byte{byte(b)})
	})
}

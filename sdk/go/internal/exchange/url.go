package exchange

import (
	"fmt"
	"net/url"
	"strings"
)

// ParseURL accepts an absolute HTTP URL, or with a base also a relative one.
func ParseURL(base *url.URL, text string) (*url.URL, bool) {
	u, err := url.Parse(text)
	if err != nil {
		return nil, false
	}
	if base != nil {
		u = base.ResolveReference(u)
	}
	u.RawQuery = escapeQuery(u.RawQuery)
	return u, (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}

// escapeQuery escapes what browsers do. net/http sends a query as it is, even with spaces.
func escapeQuery(query string) string {
	var escaped strings.Builder
	for _, c := range []byte(query) {
		if c <= ' ' || c > '~' || strings.IndexByte(`"'<>`, c) >= 0 {
			fmt.Fprintf(&escaped, "%%%02X", c)
		} else {
			escaped.WriteByte(c)
		}
	}
	return escaped.String()
}

// Origin is in lower case, and has no default port.
func Origin(u *url.URL) string {
	host := strings.TrimSuffix(strings.ToLower(u.Host), ":")
	if u.Scheme == "http" {
		return "http://" + strings.TrimSuffix(host, ":80")
	}
	return u.Scheme + "://" + strings.TrimSuffix(host, ":443")
}

// SamePath ignores a slash at the end.
func SamePath(a, b *url.URL) bool {
	return strings.TrimSuffix(a.EscapedPath(), "/") == strings.TrimSuffix(b.EscapedPath(), "/")
}

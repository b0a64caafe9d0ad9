package assent

import (
	"crypto/rand"
	"strings"
	"unicode/utf8"
)

// NewGID returns a random gid. Prefer one that is derived from your own data, such as the id of an order:
// it makes a retry safe even after a crash.
func NewGID() string { return rand.Text() }

func checkGID(gid string) error {
	// The cluster strips these characters, and JSON replaces invalid bytes, so two gids would become one.
	if gid == "" || strings.ContainsAny(gid, "\n\r;") || !utf8.ValidString(gid) {
		return usagef("a gid must be UTF-8 text without line breaks or semicolons, got %q", cut(gid, 80))
	}
	return nil
}

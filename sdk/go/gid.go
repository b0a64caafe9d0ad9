package assent

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"assent.example/assent/internal/core"
)

// NewGID returns a random gid. Prefer one that is derived from your own data, such as the id of an order:
// it makes a retry safe even after a crash. With a random one, each repeat of a handler or a step pays again: use [DeriveGID] there.
func NewGID() string { return rand.Text() }

// A token may be limited to gids with a prefix, so a derived gid begins like that of its call.
const derivedPrefixBytesMax = 64

// DeriveGID returns a gid that is the same in every repeat of the handler or the step whose context this is, and in
// every SDK. Give each transaction of the call its own name, such as "payout" or the id of an item. It fails for any
// other context.
func DeriveGID(ctx context.Context, name string) (string, error) {
	branch, ok := core.BranchFrom(ctx)
	if !ok {
		return "", usagef("DeriveGID needs the context of a handler or a step")
	}
	sum := sha256.Sum256([]byte(strings.Join([]string{branch.GID, branch.BranchID, branch.Op, name}, "\x00")))
	return fmt.Sprintf("%s-%x", cut(branch.GID, derivedPrefixBytesMax), sum[:16]), nil
}

func randomID(ctx context.Context, what, advice string) (string, error) {
	if !core.IsRunning(ctx) {
		return NewGID(), nil
	}
	// Another attempt may have sent it, so the caller must not pay in another way.
	return "", afterEffect(usagef("%s was not sent, because it is in a handler or a step, which can be repeated. If an earlier version of your program ran this code without an id, first let its open calls finish on that version, or they pay twice. %s", what, advice))
}

func (c conn) Begin(ctx context.Context, gid string, send func(core.Origin) error) error {
	origin := core.OriginOf(ctx, gid)
	err := send(origin)
	if origin.IsInCall() && errors.Is(err, ErrGIDTaken) {
		return afterEffect(err) // An earlier attempt may have made this very payment.
	}
	return err
}

func checkGID(gid string) error {
	// The cluster strips these characters, and JSON replaces invalid bytes, so two gids would become one.
	if gid == "" || strings.ContainsAny(gid, "\n\r;") || !utf8.ValidString(gid) {
		return usagef("a gid must be UTF-8 text without line breaks or semicolons, got %q", cut(gid, 80))
	}
	return nil
}

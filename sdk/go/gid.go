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
	return derivedGID(branch, name), nil
}

func derivedGID(branch *core.Branch, name string) string {
	sum := sha256.Sum256([]byte(strings.Join([]string{branch.GID, branch.BranchID, branch.Op, name}, "\x00")))
	return fmt.Sprintf("%s-%x", cut(branch.GID, derivedPrefixBytesMax), sum[:16])
}

// GIDFrom is like [DeriveGID], but gives other gids.
//
// Deprecated: Use DeriveGID. Switch only while no call of that handler or step is open, or its repeat pays again.
func GIDFrom(ctx context.Context, name string) (string, error) {
	branch, ok := core.BranchFrom(ctx)
	if !ok {
		return "", usagef("GIDFrom needs the context of a handler or a step")
	}
	return core.NamedID(branch, name), nil
}

const idAdvice = "Give it an id from your own data that differs for each payment and is the same in every retry, such as the id of an item, or one from assent.DeriveGID. Do not use a random id, or an index in a list"

func (c conn) WithID(ctx context.Context, target string, send func(id string, isRemembered bool) error) error {
	isTrigger := strings.HasPrefix(target, "trigger ")
	// Another attempt may send it, so the caller must not pay in another way.
	unsent := func(why any) error {
		if isTrigger {
			return afterEffect(usagef("a trigger without an id was not sent, because %v. Use TriggerWithID, with an id of at most 64 characters from your own data that differs for each run and is the same in every retry", why))
		}
		return afterEffect(usagef("a workflow or a signal without an id was not sent, because %v. %s", why, idAdvice))
	}
	if c.options.RequireIDs && !core.IsRunning(ctx) {
		return send(NewGID(), false)
	}
	// Without the defaults, the id of a trigger is optional.
	if c.options.RequireIDs && (c.rules.HasDefaults() || !isTrigger) {
		return unsent("it is in a handler or a step, which can be repeated")
	}
	id, release, err := core.DeriveID(ctx, target)
	if err != nil {
		return unsent(err)
	} else if id == "" {
		return send(NewGID(), false)
	}
	blocker := errors.New("it did not return")
	defer func() { release(blocker) }()
	err = core.RememberIfPossible(true, func(isRemembered bool) error { return send(id, isRemembered) })
	// After an error the position may be empty, or hold another request.
	blocker = err
	var refusal *Error
	if errors.Is(err, ErrGIDTaken) || errors.As(err, &refusal) && refusal.Code == "SIGNAL_CONFLICT" {
		// The earlier attempt may have made this very payment.
		err = afterEffect(fmt.Errorf("%w. An earlier attempt of the call has used this id. %s", err, idAdvice))
	} else if target != "" && errors.Is(err, ErrRefused) {
		blocker = nil // The signal is too late, and so are the next ones.
	}
	return err
}

func (c conn) WithOwnGID(ctx context.Context, send func(isRemembered bool) error) error {
	isRepeatable := core.IsRepeatable(ctx)
	// A call can be retried for longer than the cluster keeps a finished transaction. Programs without RequireIDs may
	// reuse their gids after that.
	err := core.RememberIfPossible(isRepeatable && c.options.RequireIDs, send)
	if isRepeatable && errors.Is(err, ErrGIDTaken) {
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

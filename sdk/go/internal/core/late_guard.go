package core

// For a handler that writes its own response: refuses a late retry, and adds the verdict (docs/internals/protocol.md §10.10).

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
)

// A lateGuard replaces the success of an action or a try once a barrier has found its compensation.
type lateGuard struct {
	http.ResponseWriter
	branch Branch
	// encoding is the Content-Encoding of an outer middleware, which also applies to the refusal.
	encoding             []string
	hasBegun, isReplaced bool

	mu     sync.Mutex
	scopes []*Scope
}

type lateGuardKey struct{}

// ServeGuarded serves a call of the branch. It replaces only the response to a compensated action or try.
func ServeGuarded(next http.Handler, w http.ResponseWriter, r *http.Request, branch Branch) {
	guard := &lateGuard{ResponseWriter: w, branch: branch, encoding: w.Header()["Content-Encoding"]}
	next.ServeHTTP(guard, r.WithContext(context.WithValue(r.Context(), lateGuardKey{}, guard)))
	// A handler that writes nothing responds with 200.
	guard.begin(http.StatusOK)
}

// GuardScope tells the guard of the context's request about a scope, unless that is another branch's.
func GuardScope(request, inBranch context.Context) {
	guard, isGuarded := request.Value(lateGuardKey{}).(*lateGuard)
	branch, hasBranch := BranchFrom(inBranch)
	if !isGuarded || !hasBranch || branch.GID != guard.branch.GID || branch.BranchID != guard.branch.BranchID || branch.Op != guard.branch.Op {
		return
	}
	guard.mu.Lock()
	defer guard.mu.Unlock()
	if scope := ScopeFrom(inBranch); !slices.Contains(guard.scopes, scope) {
		guard.scopes = append(guard.scopes, scope)
	}
}

func (g *lateGuard) compensated() *Scope {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, scope := range g.scopes {
		if scope.Compensated() != nil {
			return scope
		}
	}
	return nil
}

// begin decides at the response's first status, and reports whether the handler's response is passed on.
func (g *lateGuard) begin(status int) bool {
	if g.hasBegun || status < http.StatusOK {
		return !g.isReplaced
	}
	g.hasBegun = true
	header, scope := g.Header(), g.compensated()
	if scope != nil {
		header.Set(ReceiptHeader, scope.Receipt())
	}
	if g.isReplaced = scope != nil && status < http.StatusMultipleChoices; g.isReplaced {
		header.Del("Content-Length")
		header["Content-Encoding"] = g.encoding
		WriteRefusal(g.ResponseWriter, scope.Compensated())
	} else if header.Get(VerdictHeader) == "" {
		// An earlier verdict is the handler's, and this status may be a middleware's.
		addVerdict(header, status)
	}
	return !g.isReplaced
}

func (g *lateGuard) WriteHeader(status int) {
	if g.begin(status) {
		g.ResponseWriter.WriteHeader(status)
	}
}

func (g *lateGuard) Write(data []byte) (int, error) {
	if !g.begin(http.StatusOK) {
		return len(data), nil
	}
	return g.ResponseWriter.Write(data)
}

func (g *lateGuard) Flush() { _ = g.FlushError() }

func (g *lateGuard) FlushError() error {
	g.begin(http.StatusOK)
	return http.NewResponseController(g.ResponseWriter).Flush()
}

func (g *lateGuard) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(g.ResponseWriter).Hijack()
}

// CloseNotify is there for gin, which asserts it without a check.
func (g *lateGuard) CloseNotify() <-chan bool {
	if notifier, ok := g.ResponseWriter.(interface{ CloseNotify() <-chan bool }); ok {
		return notifier.CloseNotify()
	}
	return nil
}

// ReadFrom passes through Write, so that a replaced response stays replaced.
func (g *lateGuard) ReadFrom(r io.Reader) (int64, error) { return io.Copy(struct{ io.Writer }{g}, r) }

// Unwrap serves [http.ResponseController].
func (g *lateGuard) Unwrap() http.ResponseWriter { return g.ResponseWriter }

package core

import (
	"context"
	"time"
)

// A Branch identifies one call of a transaction.
type Branch struct {
	GID       string
	TransType string
	BranchID  string
	Op        string

	// scope is set for the branch of a request, so that all its contexts share one.
	scope *Scope
	// These are set by [WithHints].
	recordedIDs string
	isPivot     bool
	isRetried   bool
	isReused    bool
	isAllUndone bool
	databaseID  string
	age         time.Duration
}

// EffectsRemain tells a workflow's cleanup whether steps remain or may remain, as after a payout. It is
// false only if the cluster has stated that nothing remains.
func (b Branch) EffectsRemain() bool { return !b.isAllUndone }

// Incoming returns the branch of one request.
func Incoming(branch Branch) *Branch {
	branch.scope = new(Scope)
	return &branch
}

type branchKey struct{}

type scoped struct {
	branch *Branch
	scope  *Scope
}

// WithBranch starts the scope of one call. With nil, the context has no branch.
func WithBranch(ctx context.Context, branch *Branch) context.Context {
	if branch == nil {
		return context.WithValue(ctx, branchKey{}, nil)
	}
	scope := branch.scope
	if scope == nil {
		scope = new(Scope)
	}
	return context.WithValue(ctx, branchKey{}, scoped{branch, scope})
}

// BranchFrom returns what [WithBranch] has stored.
func BranchFrom(ctx context.Context) (*Branch, bool) {
	found, ok := ctx.Value(branchKey{}).(scoped)
	return found.branch, ok
}

// ScopeFrom returns the scope that [WithBranch] has started, or nil.
func ScopeFrom(ctx context.Context) *Scope {
	found, _ := ctx.Value(branchKey{}).(scoped)
	return found.scope
}

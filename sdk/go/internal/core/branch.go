package core

import "context"

// A Branch identifies one call of a transaction.
type Branch struct {
	GID       string
	TransType string
	BranchID  string
	Op        string
}

type branchKey struct{}

// WithBranch starts the scope of one call.
func WithBranch(ctx context.Context, branch *Branch) context.Context {
	return context.WithValue(ctx, branchKey{}, branch)
}

// BranchFrom returns what [WithBranch] has stored.
func BranchFrom(ctx context.Context) (*Branch, bool) {
	branch, ok := ctx.Value(branchKey{}).(*Branch)
	return branch, ok
}

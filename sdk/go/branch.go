package assent

import (
	"context"
	"net/http"
	"slices"

	"assent.example/assent/internal/core"
)

// A Branch identifies one call of a transaction, by the strings GID, TransType, BranchID and Op.
// A barrier deduplicates by it.
type Branch = core.Branch

// BranchFrom returns the branch of a handler, or of a workflow's step.
func BranchFrom(ctx context.Context) (*Branch, bool) { return core.BranchFrom(ctx) }

// BranchFromRequest reads the branch from the query of a call. A durable.Handler does that for you.
func BranchFromRequest(r *http.Request) (*Branch, error) {
	query := r.URL.Query()
	// The branch is added behind the URL's own query. A barrier would skip a step that shares such a value.
	for _, name := range []string{"gid", "trans_type", "branch_id", "op"} {
		if len(slices.Compact(query[name])) > 1 {
			return nil, usagef("the query has %s twice, so the step's URL must call its own parameter something else", name)
		}
	}
	b := Branch{GID: query.Get("gid"), TransType: query.Get("trans_type"), BranchID: query.Get("branch_id"), Op: query.Get("op")}
	if b.GID == "" || b.TransType == "" || b.BranchID == "" || b.Op == "" {
		return nil, usagef("the request has no branch: its query needs gid, trans_type, branch_id and op")
	}
	branch := core.Incoming(core.WithHints(b, query.Get))
	// The handler may go on with a context that is not derived from the request's.
	core.GuardScope(r.Context(), core.WithBranch(r.Context(), branch))
	return branch, nil
}

// WithBranch returns a context in which a barrier finds the branch. It is for handlers that do not use
// durable.Handler, and for tests.
func WithBranch(ctx context.Context, branch *Branch) context.Context {
	inBranch := core.WithBranch(ctx, branch)
	core.GuardScope(ctx, inBranch)
	return inBranch
}

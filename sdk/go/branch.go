package assent

import (
	"context"

	"assent.example/assent/internal/core"
)

// A Branch identifies one call of a transaction. A barrier deduplicates by it.
type Branch = core.Branch

// BranchFrom returns the branch of a handler, or of a workflow's step.
func BranchFrom(ctx context.Context) (*Branch, bool) { return core.BranchFrom(ctx) }

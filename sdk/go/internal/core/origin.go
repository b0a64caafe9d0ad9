package core

// The cluster may hold a workflow that an earlier attempt of a call has started without a gid, under one that SDKs up to
// 1.0.0-rc.5 derived from its position in the call. A retry with a gid of its own would pay a second time. So each start
// in a call names that gid by position, and the cluster rejects the start if the gid exists.

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
)

// An Origin is what a start tells the cluster about the handler or the step that sends it. It is zero outside a call.
type Origin struct{ positionalGID string }

// OriginOf takes the gid of a start. Once that is the gid by position, later starts name the next position.
func OriginOf(ctx context.Context, gid string) Origin {
	if !IsRepeatable(ctx) {
		return Origin{}
	}
	branch, _ := BranchFrom(ctx)
	a := &ScopeFrom(ctx).attempt
	a.mu.Lock()
	defer a.mu.Unlock()
	place := a.place()
	// This must never change. It tells a step from a handler, to which the step may have passed its branch.
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x %t %d %d ", branch.GID, branch.BranchID, branch.Op, branch.scope != nil, place.barrier, place.claimed+1))
	positional := base32.StdEncoding.EncodeToString(sum[:])[:26]
	if gid == positional {
		place.claimed++
	}
	return Origin{positional}
}

// IsInCall reports whether a handler or a step sends the start.
func (o Origin) IsInCall() bool { return o.positionalGID != "" }

// AddTo returns the branch headers of the start.
func (o Origin) AddTo(headers map[string]string) map[string]string {
	if !o.IsInCall() {
		return headers
	}
	return withOption(headers, "positional_gid", o.positionalGID)
}

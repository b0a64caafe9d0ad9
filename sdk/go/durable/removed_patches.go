package durable

// A workflow on the old path of a patch has no marker, and neither has one that began after the patch was removed. The
// record of code does not show its values, so after the removal the first could refund another amount than it has
// debited. To tell the two apart, the fingerprint of code ends in a stamp of the patches that were removed when it ran.
// That takes no row, so a later deploy can drop the patch from ChangedSteps.

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"
)

// A stamp is stored, so its form never changes. A fingerprint has at most 128 characters.
const (
	tokenChars = 4
	tokensMax  = 26
)

// removedPatches are those that ChangedSteps lists.
type removedPatches struct {
	markers []string
	// stamp is empty, or a colon and a token for each marker. Beyond tokensMax, it has one token for the whole list.
	stamp string
}

func removedPatchesIn(changedSteps []string) (removed removedPatches) {
	removed.markers = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(changedSteps))), func(name string) bool {
		return !strings.HasPrefix(name, markerPrefix)
	})
	if len(removed.markers) > tokensMax {
		removed.stamp = ":" + tokenOf(strings.Join(removed.markers, " "))
	} else if len(removed.markers) > 0 {
		removed.stamp = ":"
		for _, marker := range removed.markers {
			removed.stamp += tokenOf(marker)
		}
	}
	return removed
}

func tokenOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:])[:tokenChars]
}

func (r *row) stamp() string {
	if parts := strings.SplitN(r.Data, ":", 3); len(parts) == 3 && strings.HasPrefix(parts[0], "code") {
		return ":" + parts[2]
	}
	return ""
}

func (r *row) hasToken(token string) bool {
	stamp := r.stamp()
	for at := 1; at+tokenChars <= len(stamp); at += tokenChars {
		if stamp[at:at+tokenChars] == token {
			return true
		}
	}
	return false
}

// ranAfterRemoval reports whether code without the patch's old path has taken a step. Code that still has the patch, as
// in a rolling deploy, must then take the new path too.
func (j *journal) ranAfterRemoval(marker string) bool {
	token := tokenOf(marker)
	return slices.ContainsFunc(j.steps, func(r *row) bool { return r.hasToken(token) })
}

// checkRemovedPatches fails for recorded code with an effect that may have run on the old path of a removed patch. The
// fingerprint of a call or a child shows that by itself.
func (e *execution) checkRemovedPatches(s *step, recorded *row) error {
	isCode := s.work != nil && s.work.code != nil && !recorded.isMarker()
	if !isCode || s.begin.ReadOnly || e.def.isWaived(s.name) || recorded.stamp() == e.def.removed.stamp {
		return nil
	}
	for _, marker := range e.def.removed.markers {
		if e.journal.recorded[marker] == nil && !recorded.hasToken(tokenOf(marker)) {
			return e.nondeterminism("step %s has run without %s, whose old path the code lacks, so it could be repeated or compensated with other values. If the step comes before the patch, or this workflow began after the patch was removed, list the step in ChangedSteps, and do not restore the patch. Otherwise deploy the code with that patch", s.name, marker)
		}
	}
	return nil
}

// untakenPatches returns the ids of the removed patches whose old path the workflow may be on.
func (e *execution) untakenPatches() (ids []string) {
	for _, marker := range e.def.removed.markers {
		if e.journal.recorded[marker] == nil && !e.journal.ranAfterRemoval(marker) {
			ids = append(ids, strings.TrimPrefix(marker, markerPrefix))
		}
	}
	return ids
}

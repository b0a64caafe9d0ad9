package durable

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const findingsMax = 1000

// ReplayOptions configure [Replay].
type ReplayOptions struct {
	Workflows []Definition
	// GIDs defaults to all running workflows with one of the names, which needs the role admin.
	GIDs []string
}

// A ReplayReport is the result of [Replay].
type ReplayReport struct {
	Replayed int
	// Findings has the first 1,000 workflows that would stop or take an inserted step. Omitted counts the others.
	Findings []Finding
	Omitted  int
	// UnreachedPatches has the first 1,000.
	UnreachedPatches []UnreachedPatch
}

// An UnreachedPatch is a patch that a running workflow has taken, and that the code does not come to. If the patch was
// removed with its old path, list it in [ChangedSteps].
type UnreachedPatch struct {
	GID      string
	Workflow string
	ID       string
	// IsUntaken says instead that ChangedSteps lists the patch, and that the workflow has not taken it. So it may be
	// on the old path, unless it began after the removal or has not come that far.
	IsUntaken bool
}

// A Finding is a running workflow that a deploy would affect.
type Finding struct {
	GID      string
	Workflow string
	// Err says why it would stop, be rolled back, or lose a field of its input or of a result. It is nil if it would go on.
	Err error
	// NewSteps has the steps that it would take at its next wake-up, and that come before a recorded step.
	NewSteps []string
}

// Replay runs the functions of the running workflows against their records, to check code before it is deployed.
// It runs no step, and changes nothing.
func Replay(ctx context.Context, client *assent.Client, options ReplayOptions) (ReplayReport, error) {
	var report ReplayReport
	workflows, err := byName(options.Workflows)
	if err != nil {
		return report, err
	}
	w := wire{Conn: core.Of(client)}
	check := func(gid string) error {
		v, err := w.query(ctx, gid, "history")
		// The list also has dtm's kind of workflow, and what has been deleted since.
		if options.GIDs == nil && (errors.Is(err, assent.ErrRefused) || errors.Is(err, assent.ErrNotFound)) {
			return nil
		}
		if err != nil || v.History == nil || workflows[v.Workflow] == nil {
			return err
		}
		report.Replayed++
		finding, patches := replayOne(workflows[v.Workflow], gid, v)
		room := findingsMax - len(report.UnreachedPatches)
		report.UnreachedPatches = append(report.UnreachedPatches, patches[:min(len(patches), room)]...)
		switch {
		case finding.Err == nil && len(finding.NewSteps) == 0:
		case len(report.Findings) < findingsMax:
			report.Findings = append(report.Findings, finding)
		default:
			report.Omitted++
		}
		return nil
	}
	if options.GIDs == nil {
		err = w.forEachRunning(ctx, check)
	}
	for i := 0; i < len(options.GIDs) && err == nil; i++ {
		err = check(options.GIDs[i])
	}
	return report, err
}

func (w wire) forEachRunning(ctx context.Context, visit func(gid string) error) error {
	for position := ""; ; {
		var page struct {
			Transactions []struct {
				GID string `json:"gid"`
			} `json:"transactions"`
			Next string `json:"next_position"`
		}
		route := "all?transType=workflow&status=prepared&position=" + url.QueryEscape(position)
		if err := w.Send(ctx, core.Request{Route: route}, &page); err != nil {
			return err
		}
		for _, transaction := range page.Transactions {
			if err := visit(transaction.GID); err != nil {
				return err
			}
		}
		if position = page.Next; position == "" {
			return nil
		}
	}
}

func replayOne(def *definition, gid string, v *view) (finding Finding, patches []UnreachedPatch) {
	j := newJournal()
	j.merge(&view{Status: statusPrepared, Generation: v.Generation, Run: v.History})
	// What follows a signal that has not been taken yet is progress, not a change.
	j.pendingSignals = nil
	hasBegun := len(j.steps) > 0
	e := newExecution(def, gid, j, func(error) {})
	e.isCheck = true
	defer e.close()
	e.start(v.History.Input)
	b := newBatch(eventsMax)
	e.advance(b)
	finding = Finding{GID: gid, Workflow: def.name}
	// The first steps of a workflow that is still queued are no change.
	if !hasBegun && !e.ending.isBroken() {
		return finding, nil
	}
	// A journal can be read between two steps, so what follows its last step may be progress.
	isPastRecord := !hasBegun
	for _, s := range e.steps {
		if isPastRecord = isPastRecord || s.name == j.steps[len(j.steps)-1].Name; isPastRecord {
			break
		}
		if slices.Contains(b.events, s.begin) && s.op != opCleanup && s.begin.Fingerprint != patchFingerprint {
			finding.NewSteps = append(finding.NewSteps, s.name)
		}
	}
	// The code that wrote the journal may be about to fail too, if no step follows its last result.
	mayFailNext := isPastRecord && j.passed < len(j.resultOrder)
	for _, r := range j.steps {
		// A new step may hold the function up before the patch.
		if r.isMarker() && e.isMissed(r) && (len(finding.NewSteps) == 0 || !e.wouldReach(r.Name)) {
			patches = append(patches, UnreachedPatch{GID: gid, Workflow: def.name, ID: strings.TrimPrefix(r.Name, markerPrefix)})
		}
	}
	for _, id := range e.untakenPatches() {
		patches = append(patches, UnreachedPatch{GID: gid, Workflow: def.name, ID: id, IsUntaken: true})
	}
	if e.ending != nil {
		end := e.conclusion()
		if finding.Err = end.err; end.reason != "" && !mayFailNext {
			finding.Err = fmt.Errorf("it would be rolled back (%s)", end.reason)
		}
	} else if ahead := e.unreached(); len(ahead) > 0 && !e.wouldReach(ahead[0].Name) {
		finding.Err = e.nondeterminism("step %s is on record, but the function skips it. %s", ahead[0].Name, wayOut)
	}
	return finding, patches
}

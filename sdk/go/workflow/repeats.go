package workflow

// Code that ignores its key or its barrier passes every test without a lost response. Go has no source text at run
// time, so the evidence is what the attempts in this process have read from their context.

import (
	"fmt"
	"reflect"
	"strings"
	"sync"

	"assent.example/assent/internal/core"
)

const (
	keyIgnored      = "has succeeded without reading its IdempotencyKey, so the provider would take a repeat for a new request. Pass the key on, or add the option SafeToRepeat() if the code has a stable key of its own"
	repeatUnguarded = "has succeeded with neither a barrier nor its IdempotencyKey, so a repeat takes effect again. Use one of them, or add the option SafeToRepeat() if a repeat is harmless"
	notRepeated     = `was not repeated, because its code has succeeded and failed in this process without ever reading its IdempotencyKey, so a repeat could pay twice. Check the earlier attempt at the provider, and use "assent txn resolve" before you deploy a fix. If the code has a stable key of its own, add the option SafeToRepeat()`

	// Further steps of a workflow are repeated as if nothing were known of them.
	keyUsesMax = 1000
)

// A guard is what the code of a step must use to make its repeat harmless.
type guard int

const (
	needsNothing guard = iota
	needsKey
	needsKeyOrBranch
)

func (s *settings) guardIn(def *definition) guard {
	switch {
	case !def.isSafe || s.isSafeToRepeat || s.isReadOnly:
		return needsNothing
	case s.idempotency != nil || s.usesKey:
		return needsKey
	case s.compensate != nil || s.compensation != nil || s.usesBarrier:
		return needsKeyOrBranch
	}
	return needsNothing
}

// A keyUse is the set of things that the attempts of a step have done.
type keyUse uint8

const (
	// The branch counts too, because code can make a stable key of it.
	readKeyOrBranch keyUse = 1 << iota
	succeededWithout
	failedWithout
)

// A stepSite identifies a step in all workflows of a definition. Steps may share their code through a wrapper, and
// those of a loop differ only after the prefix of their [StepName].
type stepSite struct {
	code   uintptr
	prefix string
}

func (s *step) site() stepSite {
	prefix, _, _ := strings.Cut(s.name, ":")
	return stepSite{reflect.ValueOf(s.work.source).Pointer(), prefix}
}

type keyUses struct {
	mu     sync.Mutex
	bySite map[stepSite]keyUse
}

func (k *keyUses) add(site stepSite, use keyUse) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.bySite == nil {
		k.bySite = map[stepSite]keyUse{}
	}
	if k.bySite[site] != 0 || len(k.bySite) < keyUsesMax {
		k.bySite[site] |= use
	}
}

func (k *keyUses) of(site stepSite) keyUse {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.bySite[site]
}

func (a *attempt) guard() guard {
	if a.op != opAction {
		return needsNothing
	}
	return a.step.work.guard
}

// noteKeyRead does not wait for the attempt's end, because its code may outlast its timeout.
func (a *attempt) noteKeyRead() {
	if !a.isKeyRead.Swap(true) && a.guard() == needsKey {
		a.def.keyUses.add(a.step.site(), readKeyOrBranch)
	}
}

// checkGuard is called when the code has ended.
func (a *attempt) checkGuard(verdict core.Verdict, isBranchRead bool) {
	guard := a.guard()
	if guard == needsNothing || a.isKeyRead.Load() || (guard == needsKeyOrBranch && isBranchRead) {
		return
	}
	site, problem := a.step.site(), repeatUnguarded
	if guard == needsKey {
		problem = keyIgnored
		switch {
		case isBranchRead:
			a.def.keyUses.add(site, readKeyOrBranch)
		case verdict == core.Success:
			a.def.keyUses.add(site, succeededWithout)
		case verdict == core.Unknown:
			a.def.keyUses.add(site, failedWithout)
		}
	}
	if verdict == core.Success {
		a.def.warnOnce(fmt.Sprint("guard ", guard, site.code), "step "+a.step.name+" "+problem)
	}
}

// isUnguardedRepeat needs both a success and an error without the key, because correct code may fail before it
// reaches the provider, or succeed with nothing to pay. One attempt that reads the key lets all repeats go on.
func (a *attempt) isUnguardedRepeat() bool {
	return a.number > 1 && a.guard() == needsKey && a.def.keyUses.of(a.step.site()) == succeededWithout|failedWithout
}

package assenttest

// Finds lost updates. One call is held just before its commit while a call of another gid runs, which is when a lock
// that ends inside the barrier's function no longer protects anything.

import (
	"fmt"
	"net/http"
	"time"

	"assent.example/assent"
)

const (
	// The second call rightly waits if the first holds a lock. A machine that is too slow for this time can miss a
	// fault, but reports no false one.
	holdMax = 150 * time.Millisecond
	// A deadlock or a conflict of versions is no fault, because the cluster retries.
	overlapRetriesMax = 3
)

// A pair has the ops of two gids.
type pair [2]string

func (c *checker) checkOverlaps() error {
	ops := []string{c.action}
	if c.Confirmation != "" {
		ops = append(ops, opConfirm)
	}
	if c.Compensation != "" {
		ops = append(ops, c.undo)
	}
	for _, held := range ops {
		for _, other := range ops {
			if err := c.checkOverlap(pair{held, other}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *checker) checkOverlap(ops pair) error {
	first, commits, isPossible := c.runSerially(ops)
	second, _, isAlsoPossible := c.runSerially(pair{ops[1], ops[0]})
	// The calls cannot both succeed even in turn, as when the payload has an id that two gids cannot share.
	if !isPossible || !isAlsoPossible {
		return nil
	}
	for commit := int32(1); commit <= commits; commit++ {
		scenario := fmt.Sprintf("a call of another gid (op %s) runs before commit %d of the call (op %s)", ops[1], commit, ops[0])
		gids, _ := c.prepare(ops)
		for at, last := range c.overlap(gids, ops, commit) {
			for retries := 0; !c.hasResult(last); retries++ {
				if retries == overlapRetriesMax {
					return fmt.Errorf("assenttest: if %s, the call (op %s) keeps getting %d: %s", scenario, ops[at], last.status, last.body)
				}
				last = c.serve(gids[at], ops[at], &delivery{})
			}
		}
		if got := c.State(); !isSameState(got, first) && !isSameState(got, second) {
			return fmt.Errorf("assenttest: an update is lost. If %s, the state is %+v, but one after the other they give %+v. "+
				"Update the row in one statement, or read it with FOR UPDATE. A mutex must enclose the barrier's call", scenario, got, first)
		}
	}
	return nil
}

// prepare delivers the actions that the ops follow. Nothing confirms a try that was refused.
func (c *checker) prepare(ops pair) (gids pair, isPossible bool) {
	c.Reset()
	gids, isPossible = pair{assent.NewGID(), assent.NewGID()}, true
	for at, op := range ops {
		if op != c.action && c.serve(gids[at], c.action, &delivery{}).status != http.StatusOK {
			isPossible = false
		}
	}
	return gids, isPossible
}

// runSerially also counts the commits of the first call.
func (c *checker) runSerially(ops pair) (state any, commits int32, isPossible bool) {
	gids, isPossible := c.prepare(ops)
	if !isPossible {
		return nil, 0, false
	}
	first := c.serve(gids[0], ops[0], &delivery{})
	second := c.serve(gids[1], ops[1], &delivery{})
	return c.State(), first.commits.Load(), c.hasResult(first) && c.hasResult(second)
}

func (c *checker) overlap(gids, ops pair, commit int32) [2]*delivery {
	other, hasEnded := &delivery{}, make(chan struct{})
	held := c.serve(gids[0], ops[0], &delivery{beforeCommit: func(n int32) {
		if n != commit {
			return
		}
		go func() {
			defer close(hasEnded)
			c.serve(gids[1], ops[1], other)
		}()
		select {
		case <-hasEnded:
		case <-time.After(holdMax):
		}
	}})
	if held.commits.Load() >= commit {
		<-hasEnded
	}
	return [2]*delivery{held, other}
}

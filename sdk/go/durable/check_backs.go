package durable

// Answers the check-backs that a worker gets through its queue.

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"assent.example/assent/internal/core"
)

const (
	// Each takes a connection from the application's pool, which with pgx may have only four.
	checkBacksMax = 2
	// An operator may have given a cloned database a new id.
	rereadInterval = time.Minute
	readIDTimeout  = 5 * time.Second
)

func checkBarriers(barriers []Barrier) error {
	for _, b := range barriers {
		if value := reflect.ValueOf(b); b == nil || value.Kind() == reflect.Pointer && value.IsNil() {
			return usagef("one of the worker's Barriers is nil")
		}
	}
	return nil
}

// checkBacks consumes check-backs. Only its poller's goroutine uses ids and readAt.
type checkBacks struct {
	worker   *Worker
	poller   *queuePoller
	barriers []Barrier
	// ids has the database id of each barrier, which is empty until it has been read.
	ids     []string
	readAt  time.Time
	running atomic.Int32
}

// addresses precedes each poll. A database that is down does not keep the others' check-backs from being answered.
func (c *checkBacks) addresses(ctx context.Context) (addresses []string, err error) {
	isDue := time.Since(c.readAt) >= rereadInterval
	if isDue {
		c.readAt = time.Now()
	}
	if err = c.readIDs(ctx, isDue); err != nil {
		err = fmt.Errorf("a barrier's database id cannot be read: %w", err)
		if !slices.ContainsFunc(c.ids, func(id string) bool { return id != "" }) {
			return nil, err
		}
		if isDue {
			c.worker.wire.Logger().Warn("worker may miss check-backs", "error", err)
		}
	}
	for _, id := range c.ids {
		if id != "" {
			addresses = append(addresses, core.AddressOfDatabase(id))
		}
	}
	return addresses, nil
}

func (c *checkBacks) readIDs(ctx context.Context, all bool) error {
	ctx, cancel := context.WithTimeout(ctx, readIDTimeout)
	defer cancel()
	errs := make([]error, len(c.barriers))
	var reads sync.WaitGroup
	for at, b := range c.barriers {
		if !all && c.ids[at] != "" {
			continue
		}
		reads.Add(1)
		go func() {
			defer reads.Done()
			var id string
			if id, errs[at] = b.DatabaseID(ctx); errs[at] == nil {
				c.ids[at] = id
			}
		}()
	}
	reads.Wait()
	return errors.Join(errs...)
}

func (c *checkBacks) room() int { return max(0, checkBacksMax-int(c.running.Load())) }

func (c *checkBacks) take(item workItem) func() (string, error) {
	at := slices.IndexFunc(c.ids, func(id string) bool { return id != "" && core.AddressOfDatabase(id) == item.Barrier })
	switch {
	case at < 0:
		return settled(outcomeError, usagef("this worker has no barrier with the address %s", truncate(item.Barrier, 100)))
	case c.room() == 0 || c.worker.hasClosed():
		return settled(outcomeBusy, errFull)
	}
	c.running.Add(1)
	databaseID := c.ids[at]
	return func() (string, error) {
		defer c.poller.noteRoom()
		defer c.running.Add(-1)
		return c.ask(c.barriers[at], item, databaseID)
	}
}

func (c *checkBacks) ask(b Barrier, item workItem, databaseID string) (outcome string, cause error) {
	ctx, cancel := context.WithTimeout(c.poller.ctx, c.worker.wire.CallTimeout())
	defer cancel()
	hints := map[string]string{"barrier_db": databaseID}
	branch := core.WithHints(core.Branch{GID: item.GID, TransType: "msg", BranchID: "00", Op: "msg"}, func(name string) string { return hints[name] })
	err := b.CheckBack(core.WithBranch(ctx, &branch))
	switch core.VerdictOf(err) {
	case core.Success:
		return outcomeCommitted, nil
	case core.Failure:
		return outcomeNotCommitted, nil
	case core.Ongoing:
		return outcomeBusy, err
	}
	c.worker.wire.Logger().Error("a check-back failed, and will be retried", "gid", item.GID, "barrier", item.Barrier, "error", err)
	return outcomeError, err
}

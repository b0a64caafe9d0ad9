package durable

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"
)

// A replayClock derives the time and random numbers from the result that the function got last, which is
// the same in every replay. So they take no row, and a deploy can add them.
type replayClock struct {
	journal *journal
	wall    func() time.Time
	last    *row
	// own is the event of the last result, while it is in the batch that is being filled.
	own *event
	// started has the time that the function has seen before the workflow's creation.
	started   *event
	latestMs  int64
	drawCount int
}

func (c *replayClock) noteDelivered(result *row, own *event) {
	c.last, c.own, c.drawCount = result, own, 0
}

// seal ends the batch, and adds the time of the start if the function has asked for it.
func (c *replayClock) seal(b *batch) {
	if c.started != nil {
		b.add(c.started)
	}
	c.own, c.started = nil, nil
}

func (c *replayClock) now() time.Time {
	ms := c.journal.startMs
	switch {
	case c.own != nil && c.own.NowMs == 0:
		// This worker's clock may be behind the cluster's, which has ended a sleep before.
		ms = max(c.latestMs, c.journal.latestMs, c.journal.startMs, c.wall().UnixMilli())
		c.own.Type, c.own.NowMs, c.last.NowMs = "timed_result", ms, ms
	case c.last != nil:
		ms = c.last.NowMs
	case !c.journal.isCreated && ms == 0:
		ms = c.wall().UnixMilli()
		c.started, c.journal.startMs = &event{Type: "started", NowMs: ms}, ms
	}
	c.latestMs = max(c.latestMs, ms)
	return time.UnixMilli(ms).UTC()
}

func (c *replayClock) random(gid string) float64 {
	c.drawCount++
	name := ""
	if c.last != nil {
		name = c.last.Name
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s %d", gid, c.journal.generation, name, c.drawCount))
	return float64(binary.BigEndian.Uint64(sum[:])>>16) / (1 << 48)
}

package durable

const (
	// The protocol's limits.
	eventsMax   = 1000
	childrenMax = 200
	// Well below the 1 MiB that proxies commonly allow. The last event may go beyond it.
	batchBytesMax = 256 << 10
	// A fail and a suspend go together, and so do the result of a wait and its reject.
	lastEventsMax = 3
)

// A batch has the events of one checkpoint. What does not fit waits for the next one, so that no limit
// of a request becomes a limit of the workflow.
type batch struct {
	events   []*event
	limit    int
	bytes    int
	children int
}

func newBatch(limit int) *batch { return &batch{limit: min(limit, eventsMax-lastEventsMax)} }

func (b *batch) isFull() bool {
	return len(b.events) >= b.limit || b.bytes >= batchBytesMax || b.children >= childrenMax
}

func (b *batch) add(e *event) {
	b.events = append(b.events, e)
	if e.Type == opChild {
		b.children++
	}
	text, _ := marshal(e)
	b.bytes += len(text)
}

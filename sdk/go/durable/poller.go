package durable

// A worker's long polls of its queue (docs/workflow-protocol.md).

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"assent.example/assent"
)

const (
	// A node holds a poll for 3 s, so a longer silence means that the response is lost.
	queuePollTimeout = 5 * time.Second
	// A full worker says so often that it is alive.
	aliveInterval = 3 * time.Second
	// The cluster delivers again whatever a worker does not give back, so leaving is brief.
	leaveTimeout      = time.Second
	answersMax        = 256
	hostBytesMax      = 64
	reconnectPauseMin = 100 * time.Millisecond
	reconnectPauseMax = 5 * time.Second
	outageLogInterval = 30 * time.Second
	// After hastyPollsMax empty responses in a row that took less than hastyPoll, each is followed by a pause.
	hastyPoll     = 50 * time.Millisecond
	hastyPollsMax = 3
)

// The outcomes of an answer.
const (
	outcomeCommitted    = "committed"
	outcomeNotCommitted = "not_committed"
	outcomeBusy         = "busy"
	outcomeError        = "error"
)

type pollRequest struct {
	Queue     string   `json:"queue"`
	Worker    string   `json:"worker"`
	Label     string   `json:"label"`
	Seq       int      `json:"seq"`
	Workflows []string `json:"workflows,omitempty"`
	Barriers  []string `json:"barriers,omitempty"`
	Room      int      `json:"room"`
	Leaving   bool     `json:"leaving,omitempty"`
}

// A workItem is a callback if it has a Workflow, and a check-back if it has a Barrier.
type workItem struct {
	ID       string `json:"id"`
	GID      string `json:"gid"`
	Workflow string `json:"workflow"`
	Barrier  string `json:"barrier"`
}

type answer struct {
	ID      string `json:"id"`
	GID     string `json:"gid"`
	Outcome string `json:"outcome"`
	Detail  string `json:"detail,omitempty"`
}

// A consumer takes the items of one queuePoller.
type consumer interface {
	room() int
	// take reserves room for the item, and does not block. The function that it returns does the work. An empty
	// outcome needs no answer.
	take(workItem) func() (outcome string, cause error)
}

// A queuePoller keeps one poll open until it leaves or halts.
type queuePoller struct {
	wire     wire
	consumer consumer
	// barriers returns the addresses that a poller of check-backs asks for.
	barriers func(context.Context) ([]string, error)
	// ctx ends when the poller halts, and then nothing more is sent.
	ctx  context.Context
	halt context.CancelFunc
	// staying ends when the poller begins to leave.
	staying      context.Context
	beginLeaving context.CancelFunc
	hasRoom      chan struct{}
	// connected is closed after the first response, and stopped after the last poll.
	connected, stopped chan struct{}
	// tasks counts the items in progress.
	tasks sync.WaitGroup

	mu          sync.Mutex
	request     pollRequest
	lastError   error
	answers     []answer
	isAnswering bool
}

// newQueuePoller takes a request with the queue, and with the names that the consumer knows.
func newQueuePoller(w wire, request pollRequest, c consumer) *queuePoller {
	host, _ := os.Hostname() // It is only shown.
	request.Worker, request.Label = assent.NewGID(), fmt.Sprintf("%s:%d", truncate(host, hostBytesMax), os.Getpid())
	if len(request.Workflows) == 0 {
		request.Label += " check-backs"
	}
	p := &queuePoller{
		wire: w, consumer: c, request: request,
		hasRoom: make(chan struct{}, 1), connected: make(chan struct{}), stopped: make(chan struct{}),
	}
	p.ctx, p.halt = context.WithCancel(context.Background())
	p.staying, p.beginLeaving = context.WithCancel(p.ctx)
	return p
}

// noteRoom ends the pause of a poller whose consumer was full.
func (p *queuePoller) noteRoom() {
	select {
	case p.hasRoom <- struct{}{}:
	default:
	}
}

func (p *queuePoller) run() {
	defer close(p.stopped)
	// A poll without room returns at once, so it tells promptly that the cluster can be reached.
	if _, ok := p.pollUntilAnswered(func() int { return 0 }); !ok {
		return
	}
	close(p.connected)
	for hastyPolls := 0; ; {
		p.awaitRoom()
		asked := time.Now()
		work, ok := p.pollUntilAnswered(p.consumer.room)
		if !ok {
			return
		}
		for _, item := range work {
			p.begin(item)
		}
		if hastyPolls++; len(work) > 0 || time.Since(asked) >= hastyPoll {
			hastyPolls = 0
		} else if hastyPolls > hastyPollsMax && p.consumer.room() > 0 {
			p.pause(reconnectPauseMin)
		}
	}
}

func (p *queuePoller) awaitRoom() {
	for alive := time.After(aliveInterval); p.consumer.room() == 0; {
		select {
		case <-p.hasRoom:
		case <-alive:
			return
		case <-p.staying.Done():
			return
		}
	}
}

// pollUntilAnswered retries every error, until the poller leaves.
func (p *queuePoller) pollUntilAnswered(room func() int) (work []workItem, ok bool) {
	var failedAt, loggedAt time.Time
	log := p.wire.Logger()
	for backoff := reconnectPauseMin; p.staying.Err() == nil; backoff = min(2*backoff, reconnectPauseMax) {
		work, retryAfter, err := p.poll(p.ctx, queuePollTimeout, room(), false)
		if err == nil {
			if !failedAt.IsZero() {
				log.Info("worker polls its queue again", "queue", p.request.Queue, "after", time.Since(failedAt).Round(time.Millisecond))
			}
			return work, true
		}
		if failedAt.IsZero() {
			failedAt = time.Now()
		}
		if p.staying.Err() == nil && time.Since(loggedAt) >= outageLogInterval {
			loggedAt = time.Now()
			log.Warn("worker cannot poll its queue, and keeps trying", "queue", p.request.Queue, "error", err)
		}
		p.pause(max(backoff/2+rand.N(backoff/2), min(retryAfter, reconnectPauseMax)))
	}
	return nil, false
}

func (p *queuePoller) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-p.staying.Done():
	}
}

func (p *queuePoller) poll(ctx context.Context, timeout time.Duration, room int, isLeaving bool) ([]workItem, time.Duration, error) {
	if p.barriers != nil && !isLeaving {
		addresses, err := p.barriers(p.staying)
		p.mu.Lock()
		p.request.Barriers, p.lastError = addresses, err
		p.mu.Unlock()
		if err != nil {
			return nil, 0, err
		}
	}
	p.mu.Lock()
	// The farewell must have the highest number, or a later poll would register the worker again.
	if !isLeaving && p.staying.Err() != nil {
		p.mu.Unlock()
		return nil, 0, context.Canceled
	}
	p.request.Seq++
	request := p.request
	p.mu.Unlock()
	request.Room, request.Leaving = room, isLeaving
	var reply struct {
		Work []workItem `json:"work"`
	}
	retryAfter, err := p.wire.SendOnce(ctx, "pollQueue", timeout, request, &reply)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastError = err
	return reply.Work, retryAfter, err
}

func (p *queuePoller) begin(item workItem) {
	work := p.consumer.take(item)
	p.tasks.Add(1)
	go func() {
		defer p.tasks.Done()
		outcome, cause := work()
		if outcome == "" {
			return
		}
		a := answer{ID: item.ID, GID: item.GID, Outcome: outcome}
		if cause != nil {
			a.Detail = truncate(cause.Error(), detailBytesMax)
		}
		p.answer(a)
	}()
}

// answer sends one request at a time, with all answers that have accumulated.
func (p *queuePoller) answer(a answer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answers = append(p.answers, a); p.isAnswering {
		return
	}
	for p.isAnswering = true; len(p.answers) > 0; {
		batch := slices.Clone(p.answers[:min(len(p.answers), answersMax)])
		p.answers = slices.Delete(p.answers, 0, len(batch))
		p.mu.Unlock()
		_, err := p.wire.SendOnce(p.ctx, "answerQueue", queuePollTimeout, map[string]any{"queue": p.request.Queue, "answers": batch}, nil)
		if err != nil {
			p.wire.Logger().Debug("worker's answers are lost, so the cluster delivers again", "queue", p.request.Queue, "error", err)
		}
		p.mu.Lock()
	}
	p.isAnswering = false
}

// leave ends the open poll, and waits for the items in progress. The consumer has closed, and gives back new items.
func (p *queuePoller) leave(ctx context.Context) {
	defer p.halt()
	defer context.AfterFunc(ctx, p.halt)()
	p.beginLeaving()
	if _, _, err := p.poll(p.ctx, leaveTimeout, 0, true); err != nil {
		return
	}
	select {
	case <-p.stopped:
		p.tasks.Wait()
	case <-time.After(leaveTimeout):
	}
}

// awaitConnection returns the last error of a poller that has not reached its queue in time.
func (p *queuePoller) awaitConnection(ctx context.Context) error {
	select {
	case <-p.connected:
		return nil
	case <-p.stopped:
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Errorf("the worker cannot poll the queue %s: %w", p.request.Queue, cmp.Or(p.lastError, context.Cause(ctx), errors.New("it has closed")))
}

package main

// The load of ../driver.ts, which describes it.

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	refusedOneIn    = 20
	asleepOrdersMin = 2
)

// A startOrder returns when the workflow is durable. Its result sends the signal and waits for the end. A
// workflow that ends with a refusal has an empty payment.
type startOrder func(Order) func(Approval) Payment

type load struct {
	Signal     string
	Clients    int
	StartingMs float64
}

type driven struct {
	Workflows int      `json:"workflows"`
	PerSecond float64  `json:"perSecond"`
	P50Ms     float64  `json:"p50Ms"`
	P99Ms     float64  `json:"p99Ms"`
	Mistakes  []string `json:"mistakes"`
}

type placed struct {
	order    Order
	approved bool
	calls    map[string]int
	reserved chan struct{}
	finish   func(Approval) Payment
}

type driver struct {
	mu        sync.Mutex
	placed    map[string]*placed
	count     int
	latencies []float64
	mistakes  []string
}

func (d *driver) called(effect, id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.placed[id]
	if p == nil {
		d.mistakes = append(d.mistakes, id+": "+effect+" after its result")
	} else if p.calls[effect]++; effect == "reserve" && p.calls[effect] == 1 {
		close(p.reserved)
	}
}

func inParallel(clients int, client func()) {
	var group sync.WaitGroup
	for range clients {
		group.Go(client)
	}
	group.Wait()
}

func (d *driver) run(start startOrder, l load) driven {
	began := time.Now()
	end := began.Add(time.Duration(l.StartingMs * float64(time.Millisecond)))
	if l.Signal == "asleep" {
		d.signalAsleep(start, l.Clients, end)
	} else {
		inParallel(l.Clients, func() {
			for now := time.Now(); now.Before(end); now = time.Now() {
				d.finish(d.place(start), now)
			}
		})
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	count, elapsed := len(d.latencies), time.Since(began)
	slices.Sort(d.latencies)
	result := driven{count, float64(count) / elapsed.Seconds(), d.latencies[count/2], d.latencies[count*99/100], append([]string{}, d.mistakes...)}
	d.latencies, d.mistakes = nil, nil
	return result
}

func (d *driver) signalAsleep(start startOrder, clients int, end time.Time) {
	var waiting []*placed
	inParallel(clients, func() {
		for count := 0; count < asleepOrdersMin || time.Now().Before(end); count++ {
			p := d.place(start)
			d.mu.Lock()
			waiting = append(waiting, p)
			d.mu.Unlock()
			<-p.reserved
		}
	})
	oldestFirst := make(chan *placed, len(waiting))
	for _, p := range waiting {
		oldestFirst <- p
	}
	close(oldestFirst)
	inParallel(clients, func() {
		for p := range oldestFirst {
			d.finish(p, time.Now())
		}
	})
}

func (d *driver) place(start startOrder) *placed {
	p := &placed{order: Order{rand.Text(), "book", "valid"}, calls: map[string]int{}, reserved: make(chan struct{})}
	d.mu.Lock()
	d.count++
	turn := d.count % refusedOneIn
	d.placed[p.order.ID] = p
	d.mu.Unlock()
	if p.approved = turn != 0; turn == refusedOneIn/2 {
		p.order.Card = "declined"
	}
	p.finish = start(p.order)
	return p
}

func (d *driver) finish(p *placed, since time.Time) {
	payment := p.finish(Approval{p.approved})
	latency := time.Since(since)
	calls, id := map[string]int{"reserve": 1}, ""
	if p.approved {
		calls["charge"] = 1
	}
	if p.approved && p.order.Card == "valid" {
		id = "pay-" + p.order.ID
	} else {
		calls["release"] = 1
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latencies = append(d.latencies, float64(latency)/float64(time.Millisecond))
	delete(d.placed, p.order.ID)
	if payment.PaymentID != id || !maps.Equal(p.calls, calls) {
		d.mistakes = append(d.mistakes, fmt.Sprintf("%s: %q %v instead of %q %v", p.order.ID, payment.PaymentID, p.calls, id, calls))
	}
}

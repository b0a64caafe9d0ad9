package main

// As in test/support/family-workflow.ts.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// A plan keeps its stages as they came, so that a child's input is the same in both SDKs.
type plan struct {
	Runs       [][]json.RawMessage `json:"runs"`
	HasTimeout bool                `json:"hasTimeout,omitempty"`
	CleanupRun int                 `json:"cleanupRun,omitempty"`
	Report     report              `json:"report"`
}

type report struct {
	GID     string   `json:"gid"`
	Runs    int      `json:"runs"`
	Signals []int    `json:"signals"`
	Caught  []string `json:"caught"`
}

type stage struct {
	part
	Name                    string
	IsCode, IsMute, Catches bool
	PaddingBytes            int
	Plans                   []json.RawMessage
}

var (
	tick = durable.NewRepeatableSignal[int]("tick")
	// By whether it has a timeout.
	family = map[bool]*durable.Workflow[json.RawMessage, report]{}
)

func families() []durable.Definition {
	family[false] = durable.Define("family", runFamily, durable.RetryInterval(time.Second))
	family[true] = durable.Define("family-with-timeout", runFamily, durable.RetryInterval(time.Second), durable.Timeout(4*time.Second))
	return []durable.Definition{family[false], family[true]}
}

func runFamily(flow *durable.Flow, input json.RawMessage) (report, error) {
	p := plan{Report: report{Signals: []int{}, Caught: []string{}}}
	if err := json.Unmarshal(input, &p); err != nil {
		return report{}, err
	}
	p.Report.GID, p.Report.Runs = flow.GID(), p.Report.Runs+1
	if p.Report.Runs == p.CleanupRun {
		flow.CallOnRollback("close", origin+"/move", movement{})
	}
	for _, text := range p.Runs[0] {
		var s stage
		if err := json.Unmarshal(text, &s); err != nil {
			return report{}, err
		}
		if err := p.Report.perform(flow, s); err != nil {
			return report{}, err
		}
	}
	if p.Runs, p.HasTimeout = p.Runs[1:], false; len(p.Runs) == 0 {
		return p.Report, nil
	}
	next, err := json.Marshal(p)
	return report{}, cmp.Or(err, flow.ContinueAsNew(json.RawMessage(next)))
}

func (r *report) catch(step string) { r.Caught = append(r.Caught, fmt.Sprint(r.Runs, "/", step)) }

func (r *report) perform(flow *durable.Flow, s stage) error {
	switch s.Kind {
	case "sleep":
		flow.Sleep(s.Name, s.duration())
		return nil
	case "signal":
		if number, err := tick.Wait(flow, timeoutOf(s.Ms)); err == nil {
			r.Signals = append(r.Signals, number)
		}
		return nil
	case "commit":
		return flow.Commit()
	case "fail":
		return assent.Fail("as planned")
	case "fanOut":
		reports, err := durable.FanOut(flow, s.Name, family[false], s.Plans, 2)
		for at, child := range reports {
			err = cmp.Or(err, child.checkFrom(fmt.Sprint("item-", at)))
		}
		return err
	case "children":
		return r.children(flow, s)
	}
	return r.transfer(flow, s)
}

func (r report) checkFrom(step string) error {
	if !strings.HasSuffix(r.GID, step) {
		return fmt.Errorf("%s has the result of %q", step, r.GID)
	}
	return nil
}

func (r *report) children(flow *durable.Flow, s stage) error {
	var futures []*durable.Future[report]
	for at, input := range s.Plans {
		var p plan
		if err := json.Unmarshal(input, &p); err != nil {
			return err
		}
		futures = append(futures, durable.ChildAsync(flow, fmt.Sprint(s.Name, "-", at), family[p.HasTimeout], input))
	}
	for at, future := range durable.AsCompleted(flow, futures...) {
		step := fmt.Sprint(s.Name, "-", at)
		child, err := future.Get()
		if err != nil && s.Catches {
			flow.Handled(err)
			r.catch(step)
		} else if err = cmp.Or(err, child.checkFrom(step)); err != nil {
			return err
		}
	}
	return nil
}

func (r *report) transfer(flow *durable.Flow, s stage) (err error) {
	out, undo := movement{Account: s.From, Amount: -s.Amount}, durable.Compensation{URL: origin + "/move/undo"}
	if s.Kind == "transfer" {
		undo.URL = origin + "/move"
	}
	attempts, optional := retry(0), interface {
		durable.StepOption
		durable.CallOption
	}(nil)
	if s.Kind == "optional" {
		attempts, optional = retry(2), durable.Optional()
	}
	if s.IsCode {
		err = flow.Step(s.Name+"-out", func(ctx context.Context) error {
			if err := move(out)(ctx); err != nil || !s.IsMute {
				return err
			}
			return errors.New("no response")
		}, durable.CompensateVoid(move(out)), attempts, optional)
	} else {
		padding, url := strings.Repeat("x", s.PaddingBytes), origin+"/move"
		if out.Padding = &padding; s.IsMute {
			url += "/mute"
		}
		err = flow.Call(s.Name+"-out", url, out, undo, attempts, optional, callTimeout)
	}
	var exhausted *durable.ExhaustedError
	if errors.As(err, &exhausted) || (err != nil && s.Kind == "fallback") {
		flow.Handled(err)
		r.catch(s.Name + "-out")
		return nil
	}
	if err != nil {
		return err
	}
	return flow.Call(s.Name+"-in", origin+"/move", movement{Account: s.To, Amount: s.Amount}, undo, retry(0), callTimeout)
}

package durable

import (
	"cmp"
	"slices"
)

// A journal is what an execution knows of its workflow: the cluster's rows, and its own run's results.
type journal struct {
	// steps has the steps, children and timers, in the order of their rows.
	steps    []*row
	recorded map[string]*row
	// markers has the steps that record patches.
	markers []*row
	results map[string]*row
	// resultOrder is the order in which the function gets the results.
	resultOrder []*row
	// passed counts those of them that a step follows.
	passed int
	// undelivered has the recorded results that the function has not got yet.
	undelivered []*row
	signals     map[string]string
	signalsMs   map[string]int64
	// pendingSignals has the names of the signals without a result, in the order of arrival.
	pendingSignals []string
	lateSignals    []string
	cleanups       []string
	stalled        []stalledSlice

	// hasDefaults says that the workflow began with the mark "defaults".
	hasDefaults bool

	isCreated     bool
	isRollingBack bool
	generation    int
	startMs       int64
	acceptedMs    int64
	scheduledMs   int64
	latestMs      int64
}

func newJournal() *journal {
	return &journal{
		recorded:   map[string]*row{},
		results:    map[string]*row{},
		signals:    map[string]string{},
		signalsMs:  map[string]int64{},
		generation: 1,
	}
}

// merge adds what the cluster has recorded since the last call.
func (j *journal) merge(v *view) {
	j.isCreated = true
	j.isRollingBack = v.Status != statusPrepared
	j.generation = max(1, v.Generation)
	// The function's goroutine reads it, and by then it does not change.
	if !j.hasDefaults && v.Run.Defaults != "" {
		j.hasDefaults = true
	}
	j.startMs = cmp.Or(j.startMs, v.Run.StartMs)
	j.acceptedMs = cmp.Or(j.acceptedMs, v.Run.AcceptedMs, j.startMs)
	if j.scheduledMs == 0 && v.Run.ScheduledMs != 0 {
		j.scheduledMs = v.Run.ScheduledMs
	}
	j.latestMs = max(j.latestMs, v.Run.NowMs)
	j.lateSignals, j.stalled = v.Run.LateSignals, v.Run.Stalled
	// The list is whole or absent, and a kept function gets it again at each wake-up.
	if len(v.Run.Cleanups) > 0 {
		j.cleanups = v.Run.Cleanups
	}
	for _, r := range v.Run.Journal {
		switch known := j.recorded[r.Name]; {
		case r.Op == opResult:
			j.mergeResult(r)
		case r.Op == opSignal:
			if r.Status == statusSucceed {
				j.addSignal(r.Name, r.Data)
				j.signalsMs[r.Name] = r.AcceptedMs
			}
		case known != nil:
			r.position = known.position
			*known = *r
		default:
			j.recorded[r.Name] = r
			r.position = len(j.steps)
			j.steps = append(j.steps, r)
			if r.isMarker() {
				j.markers = append(j.markers, r)
			}
			for ; j.passed < len(j.resultOrder); j.passed++ {
				j.resultOrder[j.passed].isPassed = true
			}
		}
	}
}

func (j *journal) mergeResult(r *row) {
	j.latestMs = max(j.latestMs, r.NowMs)
	if own := j.results[r.Name]; own != nil {
		own.NowMs = r.NowMs
		return
	}
	j.addResult(r)
	j.undelivered = append(j.undelivered, r)
}

func (j *journal) addResult(r *row) {
	j.results[r.Name] = r
	j.resultOrder = append(j.resultOrder, r)
	j.dropPending(r.Name)
}

func (j *journal) addSignal(name, data string) {
	if _, isKnown := j.signals[name]; !isKnown && j.results[name] == nil {
		j.pendingSignals = append(j.pendingSignals, name)
	}
	j.signals[name] = data
}

func (j *journal) rejectSignal(name string) {
	delete(j.signals, name)
	j.dropPending(name)
}

func (j *journal) dropPending(name string) {
	j.pendingSignals = slices.DeleteFunc(j.pendingSignals, func(one string) bool { return one == name })
}

// clone is for another replay from the start.
func (j *journal) clone() *journal {
	var rows []*row
	for _, step := range j.steps {
		// The copy checks only the order of the steps, so it leaves out whether they have compensations.
		rows = append(rows, &row{Op: step.Op, Name: step.Name, Status: step.Status, Data: step.Data})
	}
	for _, result := range j.resultOrder {
		r := *result
		if r.NowMs == 0 {
			r.NowMs = max(j.latestMs, j.startMs)
		}
		rows = append(rows, &r, &row{Op: opSignal, Name: r.Name, Status: statusSucceed, Data: j.signals[r.Name], AcceptedMs: j.signalsMs[r.Name]})
	}
	clone := newJournal()
	clone.hasDefaults = j.hasDefaults
	clone.merge(&view{Status: statusPrepared, Generation: j.generation, Run: &runView{StartMs: j.startMs, AcceptedMs: j.acceptedMs, ScheduledMs: j.scheduledMs, Journal: rows}})
	return clone
}

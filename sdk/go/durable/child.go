package durable

import "cmp"

// Child runs another workflow exactly once, and returns its result or its [*FailedError]. A rollback of this workflow
// rolls the child back too, also if it has returned. If steps of a failed child stand, this workflow is rolled back,
// unless the child is [Optional].
func Child[In, Out any](flow *Flow, name string, child *Workflow[In, Out], input In, options ...ChildOption) (Out, error) {
	return ChildAsync(flow, name, child, input, options...).Get()
}

// ChildAsync starts a [Child], and does not wait for it.
func ChildAsync[In, Out any](flow *Flow, name string, child *Workflow[In, Out], input In, options ...ChildOption) *Future[Out] {
	return begin[Out](flow, name, func() (*step, error) {
		s, err := applyAll(&settings{}, options)
		text, problem := flow.e.childInput(name, child.def, input)
		if err = cmp.Or(child.def.err, err, problem); err != nil {
			return nil, err
		}
		taken := childStep(child.def, text, s, decoderOf[Out]())
		taken.hasOwnResult = child.def.run != nil && s.callback == ""
		return taken, nil
	})
}

// childInput does not validate the input of a child that has started, whose rules a deploy may have changed.
func (e *execution) childInput(name string, child *definition, input any) (string, error) {
	if e.recordedStep(name) != nil {
		return encodeCanonical(input)
	}
	e.watcher.See("the input of workflow", child.name, input)
	return child.encodeNewInput(input)
}

// recordedStep is for the function's goroutine, outside the SDK's lock.
func (e *execution) recordedStep(name string) (copied *row) {
	e.co.inside(func() {
		if r := e.journal.recorded[name]; r != nil {
			copied = &row{Data: r.Data}
		}
	})
	return copied
}

func childStep(child *definition, input string, s *settings, decode decoder) *step {
	newRequest := newStartRequest
	// Another parent can choose the same explicit gid, so the cluster must remember that gid itself.
	if s.gid != "" {
		newRequest = newRememberedRequest
	}
	return &step{op: opChild, decode: decode, isOptional: s.isOptional, begin: &event{
		Type:         opChild,
		KnowsEffects: true,
		Fingerprint:  fingerprintOf("child", false, child.name+" "+input),
		Start:        newRequest(child, s.gid, input, s),
	}}
}

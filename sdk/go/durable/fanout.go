package durable

import "assent.example/assent/workflow"

// An ItemOutcome is how an item of [FanOutIndependent] has ended: with a Value, or with its child's [*FailedError] as
// Err. If its slice is listed in [ChangedSteps] because the results were too large, Err matches only
// assent.ErrOutcomeUnknown. An invalid item does not run, and its Err also matches assent.ErrInvalidInput.
type ItemOutcome[Out any] = workflow.ItemOutcome[Out]

// A FanOutOption configures a fan-out whose items have the type In.
type FanOutOption[In any] struct{ labels func(In) map[string]string }

// ItemLabels lets operators search for the child of each item.
func ItemLabels[In any](labels func(item In) map[string]string) FanOutOption[In] {
	return FanOutOption[In]{labels}
}

// FanOut runs a child for each item, at most concurrency (1 to 200) at once, and returns their results. It works for
// 100,000 items, and a slow item holds only its own slot. If one child fails, this workflow is rolled back, and FanOut
// does not return. The child must be among the workflows of this worker.
func FanOut[In, Out any](flow *Flow, name string, child *Workflow[In, Out], items []In, concurrency int, options ...FanOutOption[In]) ([]Out, error) {
	return workflow.FanOutWith(flow.engine(), name, child.definition, items, fanOutOptions(concurrency, options))
}

// FanOutIndependent is [FanOut] for items that fail alone, such as payouts. A failed child is rolled back, and the
// others go on. It returns the outcomes in the order of the items.
func FanOutIndependent[In, Out any](flow *Flow, name string, child *Workflow[In, Out], items []In, concurrency int, options ...FanOutOption[In]) ([]ItemOutcome[Out], error) {
	return workflow.FanOutIndependent(flow.engine(), name, child.definition, items, fanOutOptions(concurrency, options))
}

func fanOutOptions[In any](concurrency int, options []FanOutOption[In]) workflow.FanOutOptions[In] {
	all := workflow.FanOutOptions[In]{Concurrency: concurrency}
	for _, o := range options {
		if o.labels != nil {
			all.Labels = o.labels
		}
	}
	return all
}

package durable

// What the options of a definition, a step or a request add up to.

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// defineSettings are those that a definition keeps.
type defineSettings struct {
	timeout          time.Duration
	retryInterval    time.Duration
	gidRetention     time.Duration
	header           map[string]string
	changedSteps     []string
	cancelsOnTimeout bool
	isRestartable    bool
}

type settings struct {
	defineSettings
	// isWait says that a Timeout may be zero or negative.
	isWait bool

	deadline     time.Time
	retry        Retry
	isOptional   bool
	compensation *Compensation
	compensate   *codeCompensation
	idempotency  *idempotency
	service      string
	isPivot      bool
	usesBarrier  bool
	usesKey      bool
	isReadOnly   bool

	method       string
	encoding     string
	refusedBy    []json.RawMessage
	unlisted     *assent.UnlistedErrors
	outcome      *assent.OutcomeField
	isAny2xx     bool
	trustAnyPage bool

	receipt core.Switch
	// withoutReceipts is the option of the client.
	withoutReceipts []string

	gid string
	// callback is a URL, or the address of a queue.
	callback string
	labels   map[string]string
	signalID string

	concurrencyKey string
	refuseIfHeld   bool
	origin         core.Origin
}

type anyOption interface {
	apply(*settings) error
}

// applyAll returns the settings also with an error.
func applyAll[O anyOption](s *settings, options []O) (*settings, error) {
	for _, o := range options {
		if any(o) == nil {
			continue
		}
		if err := o.apply(s); err != nil {
			return s, err
		}
	}
	return s, nil
}

// option fits every use. The result type of its constructor narrows that.
type option struct {
	name string
	set  func(*settings) error
}

func (o option) apply(s *settings) error {
	if err := o.set(s); err != nil {
		return fmt.Errorf("the option %s %w", o.name, err)
	}
	return nil
}

func (option) forDefine()  {}
func (option) forStart()   {}
func (option) forStep()    {}
func (option) forCall()    {}
func (option) forWait()    {}
func (option) forChild()   {}
func (option) forCleanup() {}
func (option) forSend()    {}

// plainOption is one that has no invalid value.
func plainOption(set func(*settings)) option {
	return option{set: func(s *settings) error {
		set(s)
		return nil
	}}
}

// require returns nil if the condition holds.
func require(condition bool, otherwise string) error {
	if condition {
		return nil
	}
	return errors.New(otherwise)
}

func (s *settings) setCallback(address string) error {
	isMixed := s.callback != "" && core.IsQueue(s.callback) != core.IsQueue(address)
	s.callback = address
	return require(!isMixed, "is one too many: a workflow has a Queue or a Callback, but not both")
}

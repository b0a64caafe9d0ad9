package durable_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"assent.example/assent/durable"
)

type invoiceOf[Cents ~int] struct{ Amount Cents }

type secret string

func (secret) MarshalText() ([]byte, error) { return []byte("[REDACTED]"), nil }

// A tagSet has another order each time.
type tagSet map[string]bool

func (s tagSet) MarshalJSON() ([]byte, error) { return json.Marshal(slices.Collect(maps.Keys(s))) }

func (s *tagSet) UnmarshalJSON(data []byte) error {
	var tags []string
	err := json.Unmarshal(data, &tags)
	*s = tagSet{}
	for _, tag := range tags {
		(*s)[tag] = true
	}
	return err
}

// A sealed is written with a new nonce each time, as by authenticated encryption.
type sealed string

func (s sealed) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%x:%s", rand.Uint64(), s), nil
}

func (s *sealed) UnmarshalText(text []byte) error {
	_, plain, _ := strings.Cut(string(text), ":")
	*s = sealed(plain)
	return nil
}

// A currency is normalized when it is read.
type currency string

func (c *currency) UnmarshalText(text []byte) error {
	*c = currency(strings.ToUpper(string(text)))
	return nil
}

func billing[Cents ~int](p *program) func(flow) error {
	return func(f flow) error {
		invoice, err := durable.Step(f, "bill", func(context.Context) (invoiceOf[Cents], error) {
			return invoiceOf[Cents]{1250}, p.note("bill")
		}, durable.Compensate(func(_ context.Context, billed *invoiceOf[Cents]) error { return p.note("refund %d", billed.Amount) }))
		if err != nil {
			return err
		}
		return f.Step("pay", func(context.Context) error { return p.note("pay %d", invoice.Amount) }, durable.NoCompensation{})
	}
}

func waitingBill[Cents ~int](p *program) func(flow) error {
	return func(f flow) error {
		check(billing[Cents](p)(f))
		f.Sleep("later", time.Hour)
		return nil
	}
}

func TestConvertedValues(t *testing.T) {
	scene := scenes(t)
	const message = "value.Amount changes whenever it is read"

	scene("a step's result waits for a deploy, and the step is not repeated", func(t *testing.T, p *program) {
		h := p.start(billing[cents](p))
		p.await(h, message)
		p.deploy(define(billing[int](p)))
		p.node.Skip(10 * time.Minute)
		must(h.Result(t.Context()))
		p.expectLedger("bill", "pay 1250")
	})

	scene("a refund waits for that deploy too", func(t *testing.T, p *program) {
		h := p.start(billing[cents](p))
		p.await(h, message)
		check(h.Cancel(t.Context(), ""))
		p.node.Skip(10 * time.Minute)
		p.expectLedger("bill")
		p.deploy(define(billing[int](p)))
		p.node.Skip(time.Hour)
		p.await(h, "failed")
		p.expectLedger("bill", "refund 1250")
	})

	scene("a masked secret stops, and text that looks like one does not", func(t *testing.T, p *program) {
		type account struct {
			Comment string
			IBAN    secret
		}
		h := p.start(func(f flow) error {
			must(durable.Step(f, "comment", func(context.Context) (string, error) { return "***", nil }, durable.NoCompensation{}))
			found := must(durable.Step(f, "find", func(context.Context) (account, error) { return account{"***", "DE02"}, nil }, durable.NoCompensation{}))
			return f.Step("pay", p.does(string(found.IBAN)), durable.NoCompensation{})
		})
		p.await(h, "value.IBAN is a secret")
		p.expectLedger()
	})

	scene("a result that the workflow has acted on stands", func(t *testing.T, p *program) {
		h := p.start(waitingBill[int](p))
		p.await(h, "the end of the sleep")
		p.deploy(define(waitingBill[cents](p)))
		p.node.Skip(2 * time.Hour)
		must(h.Result(t.Context()))
		p.expectLedger("bill", "pay 1250")
	})

	scene("a workflow does not end with such a result", func(t *testing.T, p *program) {
		w := durable.Define("bill", func(f flow, _ void) (invoiceOf[cents], error) {
			return invoiceOf[cents]{1250}, f.Step("bill", p.does("bill"), durable.NoCompensation{})
		})
		worker := p.deploy(w)
		must(w.Start(t.Context(), worker, p.gid, void{}))
		p.await(durable.Declare[void, void]("bill").Handle(worker, p.gid), message)
		p.expectLedger("bill")
	})

	scene("an encrypted field and a normalized one pass", func(t *testing.T, p *program) {
		type account struct {
			IBAN     sealed
			Currency currency
		}
		h := p.start(func(f flow) error {
			found := must(durable.Step(f, "find", func(context.Context) (account, error) { return account{"DE02", "eur"}, nil }, durable.NoCompensation{}))
			return f.Step("pay", p.does(fmt.Sprintf("%s %s", found.IBAN, found.Currency)), durable.NoCompensation{})
		})
		must(h.Result(t.Context()))
		p.expectLedger("DE02 EUR")
	})

	scene("an input and a signal are rejected, and a set is not", func(t *testing.T, p *program) {
		converted := durable.Define("converted", func(flow, invoiceOf[cents]) (void, error) { return void{}, nil })
		tagged := durable.Define("tagged", func(f flow, tags tagSet) (tagSet, error) { return tags, nil })
		worker, invoice := p.deploy(converted, tagged), invoiceOf[cents]{1250}
		h := must(tagged.Start(t.Context(), worker, p.gid, tagSet{"a": true, "b": true, "c": true, "d": true, "e": true}))
		must(h.Result(t.Context()))
		_, ofStart := converted.Start(t.Context(), worker, p.gid+"-2", invoice)
		for _, err := range []error{ofStart, durable.NewSignal[invoiceOf[cents]]("invoice").Send(t.Context(), h, invoice)} {
			if err == nil || !strings.Contains(err.Error(), message) {
				t.Errorf("got %v, want %q", err, message)
			}
		}
	})
}

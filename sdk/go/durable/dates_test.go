package durable_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var daysPassed atomic.Int64

// A booking is valid until its date.
type booking struct {
	Date time.Time
	Note string
}

func (b booking) Validate() error {
	return b.ValidateAsOf(time.Now().AddDate(0, 0, int(daysPassed.Load())))
}

func (b booking) ValidateAsOf(now time.Time) error {
	if b.Date.Before(now) {
		return errors.New("its date has passed")
	}
	return nil
}

func TestADateThatPassesWhileItsValueWaits(t *testing.T) {
	defer daysPassed.Store(0)
	scene := scenes(t)
	tomorrow, moved := booking{Date: time.Now().AddDate(0, 0, 1)}, durable.NewSignal[booking]("moved")

	scene("blocks no input, signal or response, unless it had passed before", func(t *testing.T, p *program) {
		// The response lacks a field, as it would after a deploy that has added one.
		p.mux.HandleFunc("/quote", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"Date":"`+tomorrow.Date.Format(time.RFC3339)+`"}`)
		})
		holder := define(func(f flow) error {
			if _, err := durable.Call[booking](f, "quote", p.url+"/quote", nil, durable.ReadOnly{}); err != nil {
				return err
			}
			f.Sleep("busy", 48*time.Hour)
			_, err := moved.Wait(f)
			return err
		})
		queued := durable.Define("book", func(f flow, _ booking) (void, error) {
			return void{}, f.Step("book", func(context.Context) error { return p.note("book %s", f.GID()) }, durable.NoCompensation{}, durable.SafeToRepeat())
		})
		worker, key := p.deploy(holder, queued), durable.ConcurrencyKey("customer")
		first := must(holder.Start(t.Context(), worker, "first", void{}, key))
		check(moved.Send(t.Context(), first, tomorrow))
		must(queued.Start(t.Context(), worker, "valid", tomorrow, key))
		unchecked := durable.Declare[any, void]("book")
		invalid := must(unchecked.Start(t.Context(), durable.Remote(p.client), "invalid", booking{}, key, durable.Callback(p.url+"/callback")))
		p.node.Skip(0)
		p.deploy(holder, queued)
		daysPassed.Store(2)
		p.node.Skip(48*time.Hour + time.Minute)
		p.await(first, string(durable.Succeeded))
		p.await(invalid, "its date has passed")
		p.expectLedger("book valid")

		if _, err := queued.Start(t.Context(), p.worker.Load(), "valid", tomorrow, key); err != nil {
			t.Errorf("the repeat of a start gives %v", err)
		}
		for _, gid := range []string{"valid", "new"} {
			if _, err := queued.Start(t.Context(), p.worker.Load(), gid, booking{tomorrow.Date, "other"}, key); !errors.Is(err, assent.ErrInvalidInput) {
				t.Errorf("an invalid input for the gid %s gives %v", gid, err)
			}
		}
	})
}

package durable_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var centsMax atomic.Int32

type limited int32

func (cents limited) Validate() error {
	if int32(cents) > centsMax.Load() {
		return errors.New("above the limit")
	}
	return nil
}

// The conformance suite has the window, independent items and their labels.
func TestFanOutLimits(t *testing.T) {
	scene := scenes(t)

	scene("a bad label stops it before any item", func(t *testing.T, p *program) {
		item := durable.Define("item", func(f flow, _ string) (void, error) { return void{}, f.Step("pay", p.does("pay"), durable.Pivot{}) })
		for _, bad := range []string{"", "a,b", " a", "a\nb", strings.Repeat("😀", 65)} {
			w := define(func(f flow) error {
				_, err := durable.FanOut(f, "pay", item, []string{"good", bad}, 1, durable.ItemLabels(func(seller string) map[string]string {
					return map[string]string{"seller": seller}
				}))
				return err
			})
			if _, err := w.Start(t.Context(), p.deploy(w, item), p.gid, void{}); !errors.Is(err, assent.ErrUsage) || !strings.Contains(err.Error(), "labels of item 1") {
				t.Fatalf("%q: got %v", bad, err)
			}
		}
		p.expectLedger()
	})

	scene("an invalid independent item fails alone, also in a replay under other rules", func(t *testing.T, p *program) {
		centsMax.Store(5)
		item := durable.Define("item", func(f flow, cents limited) (int, error) {
			return int(cents), f.Step("pay", p.does(fmt.Sprint("pay ", cents)), durable.Pivot{})
		})
		w := define(func(f flow) error {
			outcomes := must(durable.FanOutIndependent(f, "some", item, []limited{9, 1, 9, 2}, 1))
			outcomes = append(outcomes, must(durable.FanOutIndependent(f, "none", item, []limited{9}, 1))...)
			must(proceed.Wait(f))
			var seen []any
			for _, o := range outcomes {
				seen = append(seen, o.Value, assent.IsFailure(o.Err) && errors.Is(o.Err, assent.ErrInvalidInput))
			}
			return f.Step("report", p.does(fmt.Sprint(seen...)), durable.ReadOnly{})
		})
		h := must(w.Start(t.Context(), p.deploy(w, item), p.gid, void{}))
		p.await(h, "proceed")
		centsMax.Store(10)
		check(proceed.Send(t.Context(), h, void{}))
		p.await(h, "succeed")
		p.expectLedger("pay 1", "pay 2", "0 true 1 false 0 true 2 false 0 true")
	})

	for _, isIndependent := range []bool{false, true} {
		scene(fmt.Sprint("results that are too large can be waived, independent: ", isIndependent), func(t *testing.T, p *program) {
			item := durable.Define("item", func(f flow, _ int) (string, error) {
				return strings.Repeat("x", 1500<<10), f.Step("pay", p.does("pay"), durable.NoCompensation{})
			})
			run := func(f flow) error {
				var seen string
				if isIndependent {
					last := must(durable.FanOutIndependent(f, "pay", item, []int{1, 2, 3}, 1))[2]
					seen = fmt.Sprintf("%q %t", last.Value, errors.Is(last.Err, assent.ErrOutcomeUnknown) && !errors.Is(last.Err, assent.ErrFailure))
				} else {
					seen = fmt.Sprintf("%q true", must(durable.FanOut(f, "pay", item, []int{1, 2, 3}, 1))[2])
				}
				return f.Step("report", func(context.Context) error { return p.note("%s", seen) }, durable.ReadOnly{})
			}
			w := define(run)
			h := must(w.Start(t.Context(), p.deploy(w, item), p.gid, void{}))
			p.await(h, "step pay:0 has succeeded and is not repeated")
			p.deploy(define(run, durable.ChangedSteps("pay:0")), item)
			p.node.Skip(time.Hour)
			p.await(h, "succeed")
			p.expectLedger("pay", "pay", "pay", `"" true`)
		})
	}
}

package durable_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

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

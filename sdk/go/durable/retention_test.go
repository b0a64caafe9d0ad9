package durable_test

import (
	"errors"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func TestAFinishedGIDIsRemembered(t *testing.T) {
	scene := scenes(t, "--retention.finishedMs", "86400000", "--retention.purgeIntervalMs", "100")
	for name, c := range map[string]struct {
		option       durable.DefineOption
		isRemembered bool
	}{
		"for 90 days":           {nil, true},
		"beside other options":  {durable.Header("assent-options", `{"labels":{"a":"b"}}`), true},
		"or as long as it says": {durable.GIDRetention(48 * time.Hour), false},
	} {
		scene(name, func(t *testing.T, p *program) {
			w := define(func(f flow) error { return f.Step("pay", p.does("pay"), durable.Pivot{}) }, c.option)
			worker := p.deploy(w)
			h := must(w.Start(t.Context(), worker, p.gid, void{}))
			must(h.Result(t.Context()))
			p.node.Skip(89 * 24 * time.Hour)
			want := map[bool]error{true: assent.ErrAlreadyEnded, false: assent.ErrNotFound}[c.isRemembered]
			// The record is deleted in the background.
			for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
				if _, err := w.Handle(worker, p.gid).Result(t.Context()); errors.Is(err, want) {
					break
				} else if time.Now().After(deadline) {
					t.Fatalf("got %v, want %v", err, want)
				}
				// The record may have been deleted only after the last sweep of gids.
				if !c.isRemembered {
					p.node.Skip(time.Hour)
				}
			}
			second, err := w.Start(t.Context(), worker, p.gid, void{})
			if errors.Is(err, assent.ErrAlreadyEnded) != c.isRemembered {
				t.Fatalf("a second start gives %v", err)
			}
			// A workflow that outlives its worker would keep the next scene from skipping time.
			if !c.isRemembered {
				must(second.Result(t.Context()))
			}
		})
	}
}

func TestAChildWithItsOwnGIDIsRemembered(t *testing.T) {
	scenes(t, "--retention.finishedMs", "86400000", "--retention.purgeIntervalMs", "100")("for 90 days", func(t *testing.T, p *program) {
		child := durable.Define("child", func(f flow, _ void) (void, error) {
			return void{}, f.Step("pay", p.does("pay"), durable.CompensateVoid(p.does("unpay")))
		})
		gid := p.gid + "-payment"
		w := define(func(f flow) error {
			_, err := durable.Child(f, "child", child, void{}, durable.GID(gid))
			return err
		})
		worker := p.deploy(w, child)
		must(must(w.Start(t.Context(), worker, p.gid, void{})).Result(t.Context()))
		p.node.Skip(89 * 24 * time.Hour)
		for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
			if _, err := child.Handle(worker, gid).Result(t.Context()); errors.Is(err, assent.ErrAlreadyEnded) {
				return
			} else if time.Now().After(deadline) {
				t.Fatalf("got %v, want ErrAlreadyEnded", err)
			}
		}
	})
}

package shop

import (
	"context"
	"database/sql"
	"net/http"
	"time"

	"assent.example/assent"
	"assent.example/assent/durable"
)

type bank struct {
	db     *sql.DB
	client interface{ Pay(context.Context) error }
}

func (b *bank) book(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := b.db.ExecContext(limited, "UPDATE"); ctx.Err() != nil {
		return err
	}
	return b.book(ctx)
}

func (b *bank) keyed(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return post(durable.IdempotencyKey(limited))
}

func post(key string) error { _, err := http.Get(key); return err }

func blind(context.Context) error { return post("") }

func counted(context.Context) (int, error) { return 1, post("") }

func unguarded(flow *durable.Flow, b *bank) (err error) {
	err = flow.Step("a", blind, durable.Pivot{}, durable.Idempotency{})                                   // want "never reads its IdempotencyKey"
	err = flow.Step("b", b.book, durable.CompensateVoid(pay), durable.UsesKey())                          // want "never reads its IdempotencyKey"
	err = flow.Step("c", func(c context.Context) error { return b.book(c) }, durable.CompensateVoid(pay)) // want "neither a barrier nor"
	err = flow.Step("d", blind, durable.Pivot{UsesBarrier: true})                                         // want "neither a barrier nor"
	_, err = durable.Step(flow, "e", counted, durable.CompensateAt("url", 1), durable.Retry{})            // want "neither a barrier nor"
	return err
}

func guarded(flow *durable.Flow, b *bank, option durable.StepOption, options []durable.StepOption) (err error) {
	err = flow.Step("a", b.keyed, durable.Pivot{}, durable.Idempotency{})
	err = flow.Step("b", b.client.Pay, durable.Pivot{}, durable.Idempotency{})
	err = flow.Step("c", func(ctx context.Context) error { return b.client.Pay(ctx) }, durable.CompensateVoid(pay))
	err = flow.Step("d", func(ctx context.Context) error {
		_, err := http.NewRequestWithContext(ctx, "POST", "url", nil)
		return err
	}, durable.Pivot{}, durable.Idempotency{})
	err = flow.Step("e", blind, durable.Pivot{}, durable.Idempotency{}, durable.SafeToRepeat())
	err = flow.Step("f", blind, durable.CompensateVoid(pay), option)
	err = flow.Step("g", blind, durable.CompensateVoid(pay), options...)
	err = flow.Step("h", blind, durable.ReadOnly{}, durable.Idempotency{})
	err = flow.Step("i", blind, durable.Pivot{})
	err = flow.Step("j", blind, durable.NoCompensation{})
	code := func(context.Context) error { return post("") }
	code = b.keyed
	return flow.Step("k", code, durable.CompensateVoid(pay))
}

func handlers(b *bank, v durable.Verifier) {
	durable.VoidHandler(v, func(ctx context.Context, _ int) error { return b.book(ctx) }, assent.WithBodyLimit(1)) // want "handler uses no barrier"
	durable.VoidHandler(v, func(ctx context.Context, _ int) error { return b.book(ctx) }, assent.SafeToRepeat())
	durable.VoidHandler(v, func(context.Context, int) error { return nil })
	durable.Handler(v, func(ctx context.Context, _ int) (string, error) {
		branch, _ := assent.BranchFrom(ctx)
		return branch.GID, nil
	})
}

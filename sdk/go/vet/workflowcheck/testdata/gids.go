package shop

import (
	"context"

	"assent.example/assent"
	"assent.example/assent/durable"
)

func gids(flow *durable.Flow, client *assent.Client) error {
	return flow.Step("pay", func(ctx context.Context) error {
		random := assent.NewGID()
		stable, err := assent.DeriveGID(ctx, "payout")
		if err == nil {
			err = client.SubmitSaga(ctx, stable, assent.Saga{})
		}
		if err == nil {
			err = client.SubmitSaga(ctx, random, assent.Saga{}) // want "has another gid"
		}
		if err == nil {
			err = client.SubmitMsg(ctx, assent.NewGID(), assent.Msg{}) // want "has another gid"
		}
		return err
	}, durable.ReadOnly{})
}

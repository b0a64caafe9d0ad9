package barrier_test

import (
	"context"
	"database/sql"
	"log"
	"net/http"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
	"assent.example/assent/signature"
)

var (
	db       *sql.DB
	client   *assent.Client
	verifier *signature.Verifier
)

type Order struct{ Item string }

func Example() {
	b := barrier.Postgres(db)
	if err := b.CreateTable(context.Background()); err != nil {
		log.Fatal(err)
	}
	http.Handle("/reserve", durable.Handler(verifier, func(ctx context.Context, order Order) (int64, error) {
		return barrier.Remember(ctx, b, func(tx *sql.Tx) (id int64, err error) {
			err = tx.QueryRowContext(ctx, "INSERT INTO reservations (item) VALUES ($1) RETURNING id", order.Item).Scan(&id)
			return id, err
		})
	}))
	http.Handle("/release", durable.VoidHandler(verifier, func(ctx context.Context, _ Order) error {
		return barrier.Undo(ctx, b, func(tx *sql.Tx, id int64) error {
			_, err := tx.ExecContext(ctx, "DELETE FROM reservations WHERE id = $1", id)
			return err
		})
	}))
}

func Example_message() {
	b := barrier.Postgres(db)
	worker, err := durable.NewWorker(client, durable.WorkerOptions{Queue: "shop", Barriers: []durable.Barrier{b}})
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	defer worker.Shutdown(ctx)

	_, err = b.QueueOutbox(client, "shop").SendOnCommit(ctx, "order-17", func(tx *sql.Tx) (assent.Msg, error) {
		_, err := tx.ExecContext(ctx, "UPDATE orders SET paid = true WHERE id = 17")
		return assent.Msg{Steps: []assent.MsgStep{{Action: "http://warehouse/ship", Payload: Order{"book"}}}}, err
	})
	if err != nil {
		log.Print(err)
	}
}

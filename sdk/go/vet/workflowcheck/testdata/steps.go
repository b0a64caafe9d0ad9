package shop

import (
	"context"
	"database/sql"
	"strings"
	"time"

	"assent.example/assent/durable"
)

func inStep(flow *durable.Flow, work func(*sql.Tx)) error {
	return flow.Step("work", func(context.Context) error { work(nil); return nil }, durable.NoCompensation{})
}

func misplaced(flow *durable.Flow, db *sql.DB) (time.Time, error) {
	db.Exec("DELETE FROM cart") // want "a statement in workflow code"
	if err := inStep(flow, func(tx *sql.Tx) { tx.Exec("UPDATE cart SET seen = $1", time.Now()) }); err != nil {
		return time.Time{}, err
	}
	return durable.Step(flow, "stamp", func(context.Context) (time.Time, error) {
		db.Exec("SELECT $1", flow.GID())
		return flow.Now(), nil // want "cannot use the flow"
	}, durable.ReadOnly{})
}

type dueDate time.Time

type invoiceTree struct {
	Parts   []*invoiceTree
	At      time.Time
	Foreign strings.Builder
	Skipped dueDate `json:"-"`
}

var (
	_ = durable.NewSignal[invoiceTree]("kept")
	_ = durable.NewSignal[[]struct{ Due *dueDate }]("emptied") // want "dueDate has no exported fields"
)

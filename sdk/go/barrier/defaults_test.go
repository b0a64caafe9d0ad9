package barrier_test

import (
	"database/sql"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

func TestAnOutboxWarnsOnceOfABarrierWithoutItsClientsDefaults(t *testing.T) {
	for _, c := range []struct {
		ofClient, ofBarrier assent.Defaults
		warnings            int
	}{{assent.Defaults1_0, "", 1}, {assent.Defaults1_0, assent.Defaults1_0, 0}, {"", "", 0}} {
		var log strings.Builder
		client, err := durable.NewClient(assent.Options{
			Endpoints: []string{"http://127.0.0.1:1"}, Defaults: c.ofClient, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		if err != nil {
			t.Fatal(err)
		}
		b := barrier.Postgres(new(sql.DB), barrier.WithDefaults(c.ofBarrier))
		for range 2 {
			// Without a check-back, the call ends before it needs the database or the cluster.
			if _, err := b.Outbox(client, "").SendOnCommit(t.Context(), "id", nil); !errors.Is(err, assent.ErrUsage) {
				t.Fatal(err)
			}
		}
		if got := strings.Count(log.String(), "barrier.WithDefaults"); got != c.warnings {
			t.Errorf("%+v: got %d warnings", c, got)
		}
	}
}

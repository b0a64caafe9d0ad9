package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"

	"github.com/getsentry/sentry-go"
	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
	"assent.example/assent/grpcbranch"
)

type shop struct {
	url      string
	barrier  *barrier.Barrier[pgx.Tx]
	auditLog *sql.DB
	prices   *lru.Cache[string, int]
	jobs     *river.Client[pgx.Tx]
}

type order struct{ Tenant, Item string }

type receipt struct{ GID string }

func (receipt) Kind() string { return "receipt" }

// A quote has a oneof.
type quote = grpcbranch.Proto[*structpb.Value]

var (
	catalog    = map[string]int{"lamp": 10, "recalled": 20, "yacht": 5000}
	errNoFunds = errors.New("no funds")
)

func (s *shop) checkout(flow *durable.Flow, o order) (*emptypb.Empty, error) {
	price, err := durable.Step(flow, "quote", func(ctx context.Context) (quote, error) {
		s.prices.ContainsOrAdd(o.Item, catalog[o.Item])
		cents, _ := s.prices.Get(o.Item)
		return quote{Message: structpb.NewNumberValue(float64(cents))}, s.audit(ctx, flow.GID(), "quote")
	}, durable.ReadOnly{})
	if err != nil {
		return nil, err
	}
	cents, query := int(price.Message.GetNumberValue()), "?tenant="+o.Tenant
	if err := flow.Call("debit", s.url+"/debit"+query, cents, durable.Compensation{URL: s.url + "/refund" + query}); err != nil {
		return nil, err
	}
	return durable.Step(flow, "sell", func(ctx context.Context) (*emptypb.Empty, error) {
		sentry.GetHubFromContext(ctx).Scope().SetTag("tenant", o.Tenant)
		err := s.barrier.Call(ctx, func(tx pgx.Tx) error {
			if _, err := s.jobs.InsertTx(ctx, tx, receipt{flow.GID()}, nil); err != nil {
				return err
			}
			if o.Item == "recalled" {
				return assent.Fail("not for sale")
			}
			return add(ctx, tx, "seller", cents)
		})
		if err == nil {
			killAt("commit")
		}
		return usedReply(), err
	}, durable.Pivot{UsesBarrier: true})
}

// usedReply has the internal state that a message has after a gRPC call.
func usedReply() *emptypb.Empty {
	reply := new(emptypb.Empty)
	must(proto.Marshal(reply))
	return reply
}

func (s *shop) debit(ctx context.Context, cents int) (*emptypb.Empty, error) {
	branch, _ := assent.BranchFrom(ctx)
	err := s.barrier.Call(ctx, func(tx pgx.Tx) error {
		if err := s.audit(ctx, branch.GID, "debit"); err != nil {
			return err
		}
		return add(ctx, tx, ctx.Value(tenantKey{}).(string), -cents)
	})
	if assent.IsFailure(err) && !errors.Is(err, context.Canceled) {
		sentry.GetHubFromContext(ctx).CaptureException(err)
		killAt("refusal")
		err = cmp.Or(s.audit(ctx, branch.GID, "decline"), err)
	}
	return usedReply(), err
}

func (s *shop) refund(ctx context.Context, cents int) error {
	return s.barrier.Call(ctx, func(tx pgx.Tx) error { return add(ctx, tx, ctx.Value(tenantKey{}).(string), cents) })
}

// audit logs attempts, so its rows stay after a refusal, and may repeat.
func (s *shop) audit(ctx context.Context, gid, event string) error {
	_, err := s.auditLog.ExecContext(ctx, "INSERT INTO audit VALUES (?, ?, ?)", gid, event, trace.SpanContextFromContext(ctx).TraceID().String())
	return err
}

func add(ctx context.Context, tx pgx.Tx, owner string, cents int) error {
	var left int
	err := tx.QueryRow(ctx, "UPDATE shop_wallet SET cents = cents + $2 WHERE owner = $1 RETURNING cents", owner, cents).Scan(&left)
	if err == nil && left < 0 {
		return assent.Fail("wallet: %w", errNoFunds)
	}
	return err
}

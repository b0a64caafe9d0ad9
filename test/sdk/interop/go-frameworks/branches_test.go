package frameworks

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	kratoserrors "github.com/go-kratos/kratos/v2/errors"
	_ "github.com/jackc/pgx/v5/stdlib"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/barrier"
	"assent.example/assent/grpcbranch"
	"assent.example/assent/signature"
)

// unary is what protoc generates for a method that takes an amount.
func unary(name string, fn func(ctx context.Context, amount int) error) grpc.MethodDesc {
	return grpc.MethodDesc{MethodName: name, Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		in := new(wrapperspb.Int32Value)
		if err := decode(in); err != nil {
			return nil, err
		}
		return intercept(ctx, in, &grpc.UnaryServerInfo{FullMethod: "/bank.Bank/" + name}, func(ctx context.Context, request any) (any, error) {
			return &emptypb.Empty{}, fn(ctx, int(request.(*wrapperspb.Int32Value).Value))
		})
	}}
}

func TestBranches(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "keys.json")
	public, private, _ := ed25519.GenerateKey(nil)
	encode := base64.RawURLEncoding.EncodeToString
	check(os.WriteFile(keys, fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":%q,"d":%q}]}`, encode(public), encode(private.Seed())), 0o600))
	source := os.Getenv("DATABASE_URL")
	if source == "" {
		t.Fatal(`run these tests by "node --import tsx test/sdk/interop/go-frameworks.ts", which starts PostgreSQL`)
	}
	node, db := assenttest.Start(t, "--participants.signingKeysFile", keys), must(sql.Open("pgx", source))
	defer db.Close()
	check(barrier.Postgres(db).CreateTable(t.Context()))
	must(db.Exec("CREATE TABLE IF NOT EXISTS entries (id SERIAL, gid TEXT, amount INT)"))
	for name, serve := range map[string]framework{"go-zero": goZero, "Kratos": kratos} {
		t.Run(name, func(t *testing.T) { testBranches(t, serve, node, db) })
	}
}

func testBranches(t *testing.T, serve framework, node *assenttest.Node, db *sql.DB) {
	b, listener := barrier.Postgres(db), must(net.Listen("tcp", "127.0.0.1:0"))
	address := listener.Addr().String()
	verifier := must(signature.NewVerifier(signature.Options{
		Keys: signature.Keys{URLs: []string{node.URL + "/v1/signing-keys"}}, Audience: []string{"grpc://" + address}, AnyCaller: true,
	}))
	// requests has the last metadata by method.
	var requests sync.Map
	metadataOf := func(name string) metadata.MD {
		found, _ := requests.Load("/bank.Bank/" + name)
		return found.(metadata.MD).Copy()
	}
	book := func(ctx context.Context, amount int) error {
		method, _ := grpc.Method(ctx)
		incoming, _ := metadata.FromIncomingContext(ctx)
		requests.Store(method, incoming)
		branch, _ := assent.BranchFrom(ctx)
		return b.Call(ctx, func(tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO entries (gid, amount) VALUES ($1, $2)", branch.GID, amount)
			return err
		})
	}
	var attempts atomic.Int32
	serve(t, listener, grpcbranch.ServerOptions(verifier, "/bank.Bank/Balance"), &grpc.ServiceDesc{ServiceName: "bank.Bank", Methods: []grpc.MethodDesc{
		unary("Debit", func(ctx context.Context, amount int) error { return book(ctx, -amount) }),
		unary("Refund", book),
		unary("Refuse", func(ctx context.Context, _ int) error {
			return b.Call(ctx, func(*sql.Tx) error { return fmt.Errorf("credit: %w", assent.Fail("the account is closed")) })
		}),
		// After its commit, it ends in each way that must not be taken for a refusal.
		unary("Credit", func(ctx context.Context, amount int) error {
			if err := book(ctx, amount); err != nil {
				return err
			}
			switch attempts.Add(1) {
			case 1:
				panic("a bug")
			case 2:
				<-ctx.Done()
				return ctx.Err()
			case 3:
				return kratoserrors.Conflict("BUSY", "its gRPC code is Aborted")
			case 4:
				return assent.ErrOngoing
			}
			return nil
		}),
		unary("Balance", func(context.Context, int) error { return nil }),
	}})

	entries := func(gid string) (all string) {
		check(db.QueryRow("SELECT COALESCE(string_agg(amount::text, ' ' ORDER BY id), '') FROM entries WHERE gid = $1", gid).Scan(&all))
		return all
	}
	transfer := func(t *testing.T, second string, want assent.Status) (gid string) {
		gid, method := assent.NewGID(), address+"/bank.Bank/"
		// The last of two values counts, so encoding the second message again gives other bytes than were signed.
		saga := must(json.Marshal(map[string]any{
			"gid": gid, "trans_type": "saga", "protocol": "grpc", "payloads": []string{"\x08\x05", "\x08\x01\x08\x05"},
			"steps": []map[string]string{{"action": method + "Debit", "compensate": method + "Refund"}, {"action": method + second, "compensate": ""}},
		}))
		check(must(http.Post(node.URL+"/api/dtmsvr/submit", "application/json", bytes.NewReader(saga))).Body.Close())
		node.Skip(time.Hour)
		equal(t, must(node.NewClient(assent.Options{}).Query(t.Context(), gid)).Status, want)
		return gid
	}

	t.Run("a refusal rolls back", func(t *testing.T) {
		equal(t, entries(transfer(t, "Refuse", assent.StatusFailed)), "-5 5")
		// The cluster has got the receipt.
		equal(t, metadataOf("Refund").Get("dtm-barrier_ids")[0], "01")
	})

	var paid string
	t.Run("a panic, a timeout and a conflict are retried, and book once", func(t *testing.T) {
		paid = transfer(t, "Credit", assent.StatusSucceeded)
		equal(t, entries(paid), "-5 5")
		equal(t, attempts.Load() >= 5, true)
	})

	t.Run("only signed calls reach a branch", func(t *testing.T) {
		conn := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy()))
		defer conn.Close()
		call := func(name string, amount int32, md metadata.MD) codes.Code {
			return status.Code(conn.Invoke(metadata.NewOutgoingContext(t.Context(), md), "/bank.Bank/"+name, wrapperspb.Int32(amount), new(emptypb.Empty)))
		}
		signed, otherGID, unsigned := metadataOf("Debit"), metadataOf("Debit"), metadataOf("Debit")
		otherGID.Set("dtm-gid", "other")
		unsigned.Delete("assent-signature")
		equal(t, call("Debit", 5, signed), codes.OK)
		equal(t, call("Debit", 500, signed), codes.Unauthenticated)
		equal(t, call("Refund", 5, signed), codes.Unauthenticated)
		equal(t, call("Debit", 5, otherGID), codes.Unauthenticated)
		equal(t, call("Debit", 5, unsigned), codes.Unauthenticated)
		equal(t, call("Balance", 5, nil), codes.OK)
		equal(t, entries(paid)+entries("other"), "-5 5")
		health := must(grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}))
		equal(t, health.Status, grpc_health_v1.HealthCheckResponse_SERVING)
	})
}

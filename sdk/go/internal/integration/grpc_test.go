package integration

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"assent.example/assent"
	"assent.example/assent/assenttest"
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
		return intercept(ctx, in, &grpc.UnaryServerInfo{FullMethod: "/bank.Bank/" + name}, func(ctx context.Context, _ any) (any, error) {
			return &emptypb.Empty{}, fn(ctx, int(in.Value))
		})
	}}
}

func TestASagaOverGRPC(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "keys.json")
	public, private, _ := ed25519.GenerateKey(nil)
	encode := base64.RawURLEncoding.EncodeToString
	must(0, os.WriteFile(keys, fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":%q,"d":%q}]}`, encode(public), encode(private.Seed())), 0o600))
	node, b := assenttest.Start(t, "--participants.signingKeysFile", keys), pgxBank(t)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	address := listener.Addr().String()
	verifier := must(signature.NewVerifier(signature.Options{
		Keys: signature.Keys{URLs: []string{node.URL + "/v1/signing-keys"}}, Audience: []string{"grpc://" + address}, AnyCaller: true,
	}))
	var debit, refund, refusal atomic.Pointer[metadata.MD]
	var trace atomic.Value
	var booked atomic.Int32
	record := func(ctx context.Context, to *atomic.Pointer[metadata.MD]) {
		incoming, _ := metadata.FromIncomingContext(ctx)
		to.Store(&incoming)
	}
	server := grpc.NewServer(grpcbranch.ServerOptions(verifier, "/bank.Bank/Balance")...)
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "bank.Bank", Methods: []grpc.MethodDesc{
		unary("Debit", func(ctx context.Context, amount int) error {
			record(ctx, &debit)
			outgoing := http.Header{}
			assent.InjectTrace(ctx, outgoing)
			trace.Store(outgoing.Get("Traceparent"))
			return b.Call(ctx, b.book(t.Name(), -amount))
		}),
		unary("Refund", func(ctx context.Context, amount int) error {
			record(ctx, &refund)
			return b.Call(ctx, b.book(t.Name(), amount))
		}),
		unary("Credit", func(ctx context.Context, _ int) error {
			record(ctx, &refusal)
			if booked.Swap(int32(b.balance(t.Name()))) == 0 {
				return assent.Fail("the account is closed")
			}
			return status.Error(codes.Aborted, "a conflict in another service")
		}),
		unary("Balance", func(context.Context, int) error { return nil }),
	}}, nil)
	go server.Serve(listener)
	defer server.Stop()

	// The last of two values counts, so encoding the message again gives other bytes than were signed.
	twice, once := "\x08\x01\x08\x05", "\x08\x05"
	method := address + "/bank.Bank/"
	saga := must(json.Marshal(map[string]any{
		"gid": t.Name(), "trans_type": "saga", "protocol": "grpc", "wait_result": true, "payloads": []string{once, twice},
		"steps": []map[string]string{{"action": method + "Debit", "compensate": method + "Refund"}, {"action": method + "Credit", "compensate": ""}},
	}))
	response := must(http.Post(node.URL+"/api/dtmsvr/submit", "application/json", bytes.NewReader(saga)))
	response.Body.Close()
	equal(t, must(node.NewClient(assent.Options{}).Query(t.Context(), t.Name())).Status, assent.StatusFailed)
	equal(t, booked.Load(), -5)
	equal(t, b.balance(t.Name()), 0)
	// The cluster has got the receipt.
	equal(t, refund.Load().Get("dtm-barrier_ids")[0], "01")

	conn := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	var header metadata.MD
	call := func(name string, amount *wrapperspb.Int32Value, md metadata.MD) codes.Code {
		return status.Code(conn.Invoke(metadata.NewOutgoingContext(t.Context(), md), "/bank.Bank/"+name, amount, new(emptypb.Empty), grpc.Header(&header)))
	}
	five, signed := wrapperspb.Int32(5), *debit.Load()
	otherGID, unsigned := signed.Copy(), signed.Copy()
	otherGID.Set("dtm-gid", "other")
	unsigned.Delete("assent-signature")
	signed.Set("traceparent", traceParent)
	// The debit has been compensated, so its repeat is no success.
	equal(t, call("Debit", five, signed), codes.Aborted)
	equal(t, header.Get("assent-verdict")[0], "refusal")
	equal(t, trace.Load(), any(traceParent))
	equal(t, call("Debit", wrapperspb.Int32(500), signed), codes.Unauthenticated)
	equal(t, call("Refund", five, signed), codes.Unauthenticated)
	equal(t, call("Debit", five, otherGID), codes.Unauthenticated)
	equal(t, call("Debit", five, unsigned), codes.Unauthenticated)
	equal(t, call("Debit", five, nil), codes.Unauthenticated)
	equal(t, call("Balance", five, nil), codes.OK)
	equal(t, b.balance(t.Name()), 0)

	raw := new(wrapperspb.Int32Value)
	raw.ProtoReflect().SetUnknown([]byte(twice))
	equal(t, call("Credit", raw, *refusal.Load()), codes.Unknown)
	equal(t, header.Get("assent-verdict")[0], "error")
}

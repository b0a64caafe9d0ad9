// Package grpcbranch serves branches over gRPC. It is a module of its own, so that the SDK has no dependencies.
package grpcbranch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	signatureHeader = "Assent-Signature"
	healthService   = "/grpc.health.v1.Health/"
)

// A Verifier is a *signature.Verifier with an Audience such as grpc://bank:50051, or durable.Unsigned{}.
type Verifier interface {
	Middleware(next http.Handler) http.Handler
}

// ServerOptions make every unary method a branch, except the health check and those in except, whose items are
// like /bank.Bank/Balance, or /bank.Public/ for a whole service. Streams are not affected.
//
// A call must be signed. Its context has the branch for a barrier, and its response has the barrier's receipt.
// A method refuses with [assent.Fail], and any other error is retried.
//
// The options are an interceptor and a codec for protobuf, because a signature covers bytes that an interceptor
// does not get. It panics if the verifier is nil.
func ServerOptions(verifier Verifier, except ...string) []grpc.ServerOption {
	if v := reflect.ValueOf(verifier); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		panic(fmt.Errorf("%w: grpcbranch: the Verifier is nil. Make one with signature.NewVerifier, or accept calls from anybody with durable.Unsigned{}", assent.ErrUsage))
	}
	i := &interceptor{verifier, newCodec(), append([]string{healthService}, except...)}
	return []grpc.ServerOption{grpc.ForceServerCodecV2(i.codec), grpc.ChainUnaryInterceptor(i.intercept)}
}

type interceptor struct {
	verifier Verifier
	codec    *codec
	except   []string
}

func (i *interceptor) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (reply any, err error) {
	body, hasBody := i.codec.take(request)
	service := info.FullMethod[:strings.LastIndex(info.FullMethod, "/")+1]
	if slices.Contains(i.except, info.FullMethod) || slices.Contains(i.except, service) {
		return handler(ctx, request)
	}
	if !hasBody {
		return nil, status.Error(codes.Internal, "grpcbranch: the request's bytes are not known, because another codec or an earlier interceptor has replaced it")
	}
	verified, err := i.verify(ctx, info.FullMethod, body)
	if err != nil {
		return nil, err
	}
	branch, err := assent.BranchFromRequest(verified)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, "the call has no branch: its metadata needs one each of dtm-gid, dtm-trans_type, dtm-branch_id and dtm-op")
	}
	ctx = assent.WithBranch(assent.WithTrace(verified.Context(), verified.Header), branch)
	scope := core.ScopeFrom(ctx)
	// It stands after a panic.
	verdict := core.Unknown
	defer func() {
		// It fails only if the method has sent the header itself.
		_ = grpc.SetHeader(ctx, metadata.Pairs(core.ReceiptHeader, scope.Receipt(), core.VerdictHeader, verdict.Word()))
	}()
	err = scope.Run(assent.ErrUsage, func() (err error) {
		reply, err = handler(ctx, request)
		return err
	})
	verdict = core.VerdictOf(err)
	return reply, statusOf(err)
}

// verify passes the call to the verifier as the HTTP request that it is, with dtm's metadata as its query.
func (i *interceptor) verify(ctx context.Context, method string, body []byte) (*http.Request, error) {
	incoming, _ := metadata.FromIncomingContext(ctx)
	query := url.Values{}
	for key, values := range incoming {
		if name, ok := strings.CutPrefix(key, "dtm-"); ok {
			query[name] = values
		}
	}
	request := &http.Request{
		Method:     http.MethodPost,
		RequestURI: method,
		URL:        &url.URL{Path: method, RawQuery: query.Encode()},
		Header:     http.Header{signatureHeader: incoming.Get(signatureHeader), "Traceparent": incoming.Get("traceparent"), "Tracestate": incoming.Get("tracestate")},
		Body:       io.NopCloser(bytes.NewReader(body)),
	}
	var verified *http.Request
	var rejection rejection
	accept := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { verified = r })
	if i.verifier.Middleware(accept).ServeHTTP(&rejection, request.WithContext(ctx)); verified == nil {
		return nil, status.Error(codes.Unauthenticated, strings.TrimSpace(rejection.String()))
	}
	return verified, nil
}

// A rejection keeps the body of the verifier's response.
type rejection struct{ bytes.Buffer }

func (*rejection) Header() http.Header { return http.Header{} }
func (*rejection) WriteHeader(int)     {}

// statusOf uses dtm's codes. Only a failure gets Aborted, which a database or another service may also return.
func statusOf(err error) error {
	if err == nil {
		return nil
	}
	text := core.WithoutReservedWords(err.Error())
	switch code := status.Code(err); {
	case assent.IsFailure(err):
		return status.Error(codes.Aborted, text+" FAILURE")
	case errors.Is(err, assent.ErrOngoing):
		return status.Error(codes.FailedPrecondition, text+" ONGOING")
	case errors.Is(err, assent.ErrFailure) && !errors.Is(err, assent.ErrOutcomeUnknown):
		return status.Error(codes.Unknown, core.MixedRefusal+text)
	case code == codes.Aborted || code == codes.FailedPrecondition:
		return status.Error(codes.Unknown, text+" (to refuse, return assent.Fail)")
	default:
		return status.Error(code, text)
	}
}

// grpc-go on both sides of a node: it submits sagas, and is the service that their steps call. Both sides
// renew their connections all the time, and no step may be lost or called twice.
//
//	grpc-go HOST:PORT
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	wire "google.golang.org/protobuf/encoding/protowire"
)

// Messages as they are on the wire.
type raw struct{}

func (raw) Name() string                  { return "proto" }
func (raw) Marshal(v any) ([]byte, error) { return *v.(*[]byte), nil }
func (raw) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = bytes.Clone(data)
	return nil
}

type call struct {
	payload []byte
	header  string
}

type service struct {
	address string
	mutex   sync.Mutex
	calls   map[string][]call
}

func (s *service) handle(_ any, stream grpc.ServerStream) error {
	var payload []byte
	if err := stream.RecvMsg(&payload); err != nil {
		return err
	}
	headers, _ := metadata.FromIncomingContext(stream.Context())
	gid := headers.Get("dtm-gid")[0]
	s.mutex.Lock()
	s.calls[gid] = append(s.calls[gid], call{payload, strings.Join(headers.Get("x-text"), "")})
	s.mutex.Unlock()
	switch method, _ := grpc.MethodFromServerStream(stream); method {
	case "/bank.Bank/Refuse":
		return status.Error(codes.Aborted, "Größe: 100%")
	case "/bank.Bank/Hang":
		<-stream.Context().Done()
		return stream.Context().Err()
	}
	answer := payload[:min(len(payload), 500_000)]
	return stream.SendMsg(&answer)
}

func serve(options ...grpc.ServerOption) *service {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err == nil, "listen: %v", err)
	s := &service{address: listener.Addr().String(), calls: map[string][]call{}}
	options = append(options, grpc.ForceServerCodec(raw{}), grpc.UnknownServiceHandler(s.handle))
	go grpc.NewServer(options...).Serve(listener)
	return s
}

func field(to []byte, number wire.Number, value []byte) []byte {
	return wire.AppendBytes(wire.AppendTag(to, number, wire.BytesType), value)
}

func random(length int) []byte {
	value := make([]byte, length)
	rand.Read(value)
	return value
}

// Submits a saga of one step and waits for it. If it succeeds, the service must have got the step once.
func (s *service) submit(ctx context.Context, node *grpc.ClientConn, method string, step call) error {
	gid := fmt.Sprintf("%x", random(12))
	waitResult := []byte{8, 1}
	options := field(waitResult, 5, field(field(nil, 1, []byte("x-text")), 2, []byte(step.header)))
	steps := fmt.Sprintf(`[{"action":"%s/bank.Bank/%s","compensate":""}]`, s.address, method)
	request := field(field(nil, 1, []byte(gid)), 2, []byte("saga"))
	request = field(field(field(request, 3, options), 5, step.payload), 7, []byte(steps))
	ctx = metadata.AppendToOutgoingContext(ctx, "x-text", strings.Repeat(step.header, 5), "x-gid", gid)
	if err := node.Invoke(ctx, "/dtmgimp.Dtm/Submit", &request, new([]byte), grpc.ForceCodec(raw{})); err != nil {
		return err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	got := s.calls[gid]
	check(len(got) == 1, "%s was called %d times", gid, len(got))
	check(bytes.Equal(got[0].payload, step.payload) && got[0].header == step.header, "%s arrived changed", gid)
	return nil
}

func check(holds bool, format string, values ...any) {
	if !holds {
		log.Fatalf(format, values...)
	}
}

func together(clients, times int, run func(client int)) {
	var all sync.WaitGroup
	for client := range clients {
		all.Add(1)
		go func() {
			defer all.Done()
			for range times {
				run(client)
			}
		}()
	}
	all.Wait()
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	node, err := grpc.Dial(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err == nil, "dial: %v", err)
	renewing := grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: 300 * time.Millisecond})
	usual := serve(renewing)
	narrow := serve(renewing, grpc.MaxConcurrentStreams(4), grpc.HeaderTableSize(0))

	for name, s := range map[string]*service{"usual": usual, "narrow": narrow} {
		together(32, 100, func(client int) {
			err := s.submit(ctx, node, "Pay", call{random(client * 10), fmt.Sprintf("%x", random(client+1))})
			check(err == nil, "short messages, %s service: %v", name, err)
		})
		together(3, 2, func(int) {
			err := s.submit(ctx, node, "Pay", call{random(1_500_000), fmt.Sprintf("%x", random(3_500))})
			check(err == nil, "long messages and headers, %s service: %v", name, err)
		})
	}

	err = usual.submit(ctx, node, "Refuse", call{header: "a"})
	isRefusal := status.Code(err) == codes.Aborted && strings.Contains(err.Error(), "Größe: 100%")
	check(isRefusal, "a refusal: %v", err)

	together(20, 1, func(int) {
		short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		err := usual.submit(short, node, "Hang", call{header: "a"})
		check(status.Code(err) == codes.DeadlineExceeded, "a deadline: %v", err)
	})

	watch, err := health.NewHealthClient(node).Watch(ctx, &health.HealthCheckRequest{})
	check(err == nil, "health: %v", err)
	told, err := watch.Recv()
	check(told.GetStatus() == health.HealthCheckResponse_SERVING, "health: %v, %v", told, err)
	fmt.Println("grpc-go: passed")
}

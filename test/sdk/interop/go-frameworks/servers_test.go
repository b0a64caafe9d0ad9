// Package frameworks serves branches with the gRPC servers of go-zero and Kratos. It is a module of its own, so that
// the SDK has no dependencies. "node --import tsx test/sdk/interop/go-frameworks.ts" runs it.
package frameworks

import (
	"net"
	"testing"

	"github.com/go-kratos/kratos/v2/middleware/metadata"
	"github.com/go-kratos/kratos/v2/middleware/recovery"
	kratosgrpc "github.com/go-kratos/kratos/v2/transport/grpc"
	"github.com/zeromicro/go-zero/core/conf"
	"github.com/zeromicro/go-zero/zrpc"
	"google.golang.org/grpc"
)

// A framework serves the service at the listener's address, until the test ends.
type framework func(t *testing.T, listener net.Listener, options []grpc.ServerOption, service *grpc.ServiceDesc)

// goZero has all default middleware, whose timeout runs the method in another goroutine.
func goZero(t *testing.T, listener net.Listener, options []grpc.ServerOption, service *grpc.ServiceDesc) {
	var config zrpc.RpcServerConf
	check(conf.LoadFromYamlBytes([]byte("Name: bank\nLog: {Level: severe}\nCpuThreshold: 0\nListenOn: "+listener.Addr().String()), &config))
	config.DevServer.Enabled = false
	registered := make(chan *grpc.Server)
	server := zrpc.MustNewServer(config, func(s *grpc.Server) {
		s.RegisterService(service, nil)
		registered <- s
	})
	server.AddOptions(options...)
	check(listener.Close()) // It opens its own.
	go server.Start()
	t.Cleanup((<-registered).Stop)
}

func kratos(t *testing.T, listener net.Listener, options []grpc.ServerOption, service *grpc.ServiceDesc) {
	server := kratosgrpc.NewServer(kratosgrpc.Listener(listener), kratosgrpc.Address(listener.Addr().String()),
		kratosgrpc.Middleware(recovery.Recovery(), metadata.Server()), kratosgrpc.Options(options...))
	server.RegisterService(service, nil)
	go func() { _ = server.Start(t.Context()) }() // It ends with Stop.
	t.Cleanup(server.Server.Stop)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

// A go-zero service that registers, finds the coordinator in the same registry, and submits sagas
// that lead back to itself. It prints each call that it gets.
//
// Usage: go-zero etcd|consul REGISTRY_ADDRESS OWN_ADDRESS
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"time"

	consul "github.com/hashicorp/consul/api"
	"github.com/zeromicro/go-zero/core/conf"
	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/logx"
	"github.com/zeromicro/go-zero/zrpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

const name, coordinator = "stock.rpc", "dtmservice"

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func method(name string, result error) grpc.MethodDesc {
	handle := func(_ any, ctx context.Context, _ func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		md, _ := metadata.FromIncomingContext(ctx)
		fmt.Println(md.Get("dtm-gid")[0], name)
		return &emptypb.Empty{}, result
	}
	return grpc.MethodDesc{MethodName: name, Handler: handle}
}

// Resolves consul://host/name to the address and port of each instance, as go-zero's plugin does.
type consulResolver struct{ client *consul.Client }

func (consulResolver) Scheme() string                        { return "consul" }
func (consulResolver) ResolveNow(resolver.ResolveNowOptions) {}
func (consulResolver) Close()                                {}
func (r consulResolver) Build(target resolver.Target, to resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	entries, _, err := r.client.Health().Service(target.Endpoint(), "", true, nil)
	check(err)
	var state resolver.State
	for _, one := range entries {
		address := net.JoinHostPort(one.Service.Address, strconv.Itoa(one.Service.Port))
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	return r, to.UpdateState(state)
}

func useConsul(registry, own string) {
	client := must(consul.NewClient(&consul.Config{Address: registry}))
	address := must(net.ResolveTCPAddr("tcp", own))
	check(client.Agent().ServiceRegister(&consul.AgentServiceRegistration{
		Name:    name,
		Address: address.IP.String(),
		Port:    address.Port,
		Check:   &consul.AgentServiceCheck{TTL: "10m", Status: "passing"},
	}))
	resolver.Register(consulResolver{client})
}

// A DtmRequest that waits for the result. Its fields travel as unknown ones.
func saga(gid, target string, actions ...string) *emptypb.Empty {
	var wire []byte
	add := func(number protowire.Number, value string) {
		wire = protowire.AppendString(protowire.AppendTag(wire, number, protowire.BytesType), value)
	}
	var steps []map[string]string
	for _, action := range actions {
		url := target + "/shop.Stock/"
		steps = append(steps, map[string]string{"action": url + action, "compensate": url + "Undo"})
		add(5, "")
	}
	add(1, gid)
	add(2, "saga")
	add(3, "\x08\x01")
	add(7, string(must(json.Marshal(steps))))
	request := &emptypb.Empty{}
	request.ProtoReflect().SetUnknown(wire)
	return request
}

func main() {
	kind, registry, own := os.Args[1], os.Args[2], os.Args[3]
	logx.Disable()
	var server zrpc.RpcServerConf
	check(conf.LoadFromJsonBytes(fmt.Appendf(nil, `{"Name":%q,"ListenOn":%q}`, name, own), &server))
	server.DevServer.Enabled = false
	server.Log.Mode, server.Log.Level = "console", "severe"

	var client zrpc.RpcClientConf
	check(conf.FillDefault(&client))
	client.Timeout = 60_000
	targets := []string{must(zrpc.NewDirectClientConf([]string{own}, "", "").BuildTarget())}
	if kind == "etcd" {
		server.Etcd = discov.EtcdConf{Hosts: []string{registry}, Key: name}
		client.Etcd = discov.EtcdConf{Hosts: []string{registry}, Key: coordinator}
		built := must(zrpc.RpcClientConf{Etcd: server.Etcd}.BuildTarget())
		targets = append(targets, built, "etcd://"+registry+"/"+name)
	} else {
		useConsul(registry, own)
		client.Target = "consul://" + registry + "/" + coordinator + "?wait=14s"
		targets = append(targets, "consul://"+registry+"/"+name+"?wait=14s", "consul://"+registry+"/"+name)
	}

	listening := make(chan struct{})
	go zrpc.MustNewServer(server, func(to *grpc.Server) {
		to.RegisterService(&grpc.ServiceDesc{ServiceName: "shop.Stock", Methods: []grpc.MethodDesc{
			method("Take", nil),
			method("Undo", nil),
			method("Refuse", status.Error(codes.Aborted, "FAILURE")),
		}}, nil)
		close(listening)
	}).Start()
	<-listening

	dtm := zrpc.MustNewClient(client).Conn()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	submit := func(gid, target string, actions ...string) {
		err := dtm.Invoke(ctx, "/dtmgimp.Dtm/Submit", saga(gid, target, actions...), &emptypb.Empty{}, grpc.WaitForReady(true))
		fmt.Println(gid, status.Code(err))
	}
	for at, target := range targets {
		fmt.Println(target)
		submit(fmt.Sprint("good-", at), target, "Take")
	}
	submit("bad", targets[1], "Take", "Refuse")
}

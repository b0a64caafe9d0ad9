package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/ingress"
	"github.com/restatedev/sdk-go/server"

	"assent.example/assent"
	"assent.example/assent/durable"
)

var ctx = context.Background()

func connectAssent(endpoints []string) startOrder {
	client, err := durable.NewClient(assent.Options{Endpoints: endpoints})
	check(err)
	mux := http.NewServeMux()
	worker, err := durable.NewWorker(client, durable.WorkerOptions{Verifier: durable.Unsigned{}, Callback: serve(mux) + "/", Workflows: []durable.Definition{assentOrder}})
	check(err)
	mux.Handle("/", worker)
	check(worker.Verify(ctx))
	return func(order Order) func(Approval) Payment {
		handle, err := assentOrder.Start(ctx, worker, order.ID, order)
		check(err)
		return func(decision Approval) Payment {
			check(approval.Send(ctx, handle, decision))
			payment, err := handle.Result(ctx)
			if !errors.Is(err, assent.ErrFailure) {
				check(err)
			}
			return payment
		}
	}
}

// connectRestate uses bidirectional streams, so that the workflow is not replayed between steps.
func connectRestate(servers []string) startOrder {
	const name = "Orders"
	handler, err := server.NewRestate().WithLogger(slog.DiscardHandler, true).Bind(restate.Reflect(Orders{})).Handler()
	check(err)
	registered, err := http.Post(servers[0]+"/deployments", "application/json", strings.NewReader(fmt.Sprintf(`{"uri":%q}`, serve(handler))))
	check(err)
	defer registered.Body.Close()
	if body, _ := io.ReadAll(registered.Body); registered.StatusCode >= 300 {
		log.Fatalf("the registration got %s: %s", registered.Status, body)
	}
	var nodes []*ingress.Client
	for _, url := range servers[1:] {
		nodes = append(nodes, ingress.NewClient(url, ingress.WithHttpClient(pooled)))
	}
	var turn atomic.Int64
	return func(order Order) func(Approval) Payment {
		node := nodes[int(turn.Add(1))%len(nodes)]
		_, err := ingress.WorkflowSend[Order](node, name, order.ID, "Run").Send(ctx, order)
		check(err)
		return func(decision Approval) Payment {
			_, err := ingress.Workflow[Approval, restate.Void](node, name, order.ID, "Approve").Request(ctx, decision)
			check(err)
			payment, err := ingress.WorkflowHandle[Payment](node, name, order.ID).Attach(ctx)
			if err != nil && !strings.Contains(err.Error(), "not approved") && !strings.Contains(err.Error(), "declined") {
				log.Fatal(err)
			}
			return payment
		}
	}
}

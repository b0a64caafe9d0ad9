// Command shop is a correct application with ordinary libraries: Sentry and OpenTelemetry, which export nowhere, a
// cache, a job queue, an audit log in a second database, and tenants. shop_test.go runs it under kills and repeats.
package main

import (
	"bytes"
	"context"
	"database/sql"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/getsentry/sentry-go"
	sentryhttp "github.com/getsentry/sentry-go/http"
	_ "github.com/go-sql-driver/mysql"
	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"assent.example/assent"
	"assent.example/assent/barrier"
	"assent.example/assent/durable"
)

type tenantKey struct{}

func main() {
	ctx := context.Background()
	// The test keeps the socket open across kills.
	listener := must(net.FileListener(os.NewFile(3, "listener")))
	must(0, sentry.Init(sentry.ClientOptions{EnableTracing: true, TracesSampleRate: 1}))
	otel.SetTracerProvider(sdktrace.NewTracerProvider())
	otel.SetTextMapPropagator(propagation.TraceContext{})

	pool, workers := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL"))), river.NewWorkers()
	s := &shop{
		url: "http://" + listener.Addr().String(), barrier: barrier.PGX(pool),
		auditLog: must(sql.Open("mysql", os.Getenv("AUDIT_DSN"))), prices: must(lru.New[string, int](8)),
	}
	must(must(rivermigrate.New(riverpgxv5.New(pool), nil)).Migrate(ctx, rivermigrate.DirectionUp, nil))
	river.AddWorker(workers, river.WorkFunc(func(ctx context.Context, job *river.Job[receipt]) error {
		return s.audit(ctx, job.Args.GID, "receipt")
	}))
	s.jobs = must(river.NewClient(riverpgxv5.New(pool), &river.Config{Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 8}}}))
	// River would rescue a killed job only after an hour.
	if os.Getenv("KILL_AT") == "" {
		must(0, s.jobs.Start(ctx))
	}

	client := must(durable.NewClient(assent.Options{Endpoints: []string{os.Getenv("ASSENT_URL")}, InjectTrace: func(ctx context.Context, header http.Header) {
		otel.GetTextMapPropagator().Inject(ctx, propagation.HeaderCarrier(header))
	}}))
	checkout := durable.Define("checkout", s.checkout, durable.RetryInterval(time.Second))
	worker := must(durable.NewWorker(client, durable.WorkerOptions{
		Callback: s.url + "/callback", Verifier: durable.Unsigned{}, Workflows: []durable.Definition{checkout}, SkipProbe: true,
		StepContext: func(ctx context.Context) context.Context {
			header := http.Header{}
			assent.InjectTrace(ctx, header)
			return sentry.SetHubOnContext(otel.GetTextMapPropagator().Extract(ctx, propagation.HeaderCarrier(header)), sentry.CurrentHub().Clone())
		},
	}))

	mux := http.NewServeMux()
	mux.Handle("/callback", worker)
	mux.Handle("/debit", twice(durable.Handler(durable.Unsigned{}, s.debit)))
	mux.Handle("/refund", twice(durable.VoidHandler(durable.Unsigned{}, s.refund)))
	mux.HandleFunc("/orders", func(w http.ResponseWriter, r *http.Request) {
		_, err := checkout.Start(r.Context(), worker, r.FormValue("id"), order{r.FormValue("tenant"), r.FormValue("item")})
		assent.RespondContext(r.Context(), w, err)
	})
	mux.HandleFunc("/visits", func(w http.ResponseWriter, r *http.Request) {
		_, err := pool.Exec(r.Context(), "INSERT INTO visit VALUES ($1) ON CONFLICT DO NOTHING", r.FormValue("id"))
		assent.RespondContext(r.Context(), w, err)
	})
	tenants := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), tenantKey{}, r.URL.Query().Get("tenant"))))
	})
	panic(http.Serve(listener, otelhttp.NewHandler(sentryhttp.New(sentryhttp.Options{}).Handle(tenants), "shop")))
}

// twice loses the first response of each call, and repeats the call.
func twice(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		for _, response := range []http.ResponseWriter{httptest.NewRecorder(), w} {
			r.Body = io.NopCloser(bytes.NewReader(body))
			next.ServeHTTP(response, r)
		}
	})
}

func killAt(point string) {
	if os.Getenv("KILL_AT") == point {
		must(0, must(os.FindProcess(os.Getpid())).Kill())
		select {}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

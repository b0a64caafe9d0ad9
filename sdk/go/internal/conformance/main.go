// Command conformance is the test service through which test/sdk/conformance drives this SDK. It uses only the
// public API, and is a module of its own because it needs a database driver.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
)

type service struct{ apps sync.Map }

func (s *service) app(id string) *app {
	stored, _ := s.apps.Load(id)
	a, _ := stored.(*app)
	return a
}

func (s *service) execute(ctx context.Context, id, name string, c command) (any, error) {
	a := s.app(id)
	if name != "deploy" && name != "close" {
		return a.execute(ctx, name, c)
	}
	if a != nil {
		if err := a.close(ctx); err != nil {
			return nil, err
		}
	}
	if name == "close" {
		s.apps.Delete(id)
		return nil, nil
	}
	a, err := newApp(c.deployment)
	if err == nil {
		s.apps.Store(id, a)
	}
	return nil, err
}

func (s *service) serveCommand(w http.ResponseWriter, r *http.Request) {
	var c command
	if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	value, err := s.execute(r.Context(), r.PathValue("app"), r.PathValue("command"), c)
	response := object{"value": value}
	if err != nil {
		response = object{"problem": problemOf(err)}
	}
	if err := json.NewEncoder(w).Encode(response); err != nil {
		log.Print(err)
	}
}

func (s *service) serveApp(w http.ResponseWriter, r *http.Request) {
	if a := s.app(r.PathValue("app")); a != nil {
		a.routes.ServeHTTP(w, r)
	} else {
		http.NotFound(w, r)
	}
}

func main() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	var s service
	http.HandleFunc("POST /commands/{app}/{command}", s.serveCommand)
	http.HandleFunc("/apps/{app}/", s.serveApp)
	go func() { log.Fatal(http.Serve(listener, nil)) }()
	fmt.Printf("listening %d\n", listener.Addr().(*net.TCPAddr).Port)
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		log.Fatal(err)
	}
}

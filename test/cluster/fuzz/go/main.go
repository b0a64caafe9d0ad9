// Runs inputs through the Go code that dtm is built on, for ../against-go.test.ts.
// The argument names the operation. Stdin has a JSON list of inputs, and stdout gets a list of results.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"

	"golang.org/x/net/http/httpproxy"
)

type response struct {
	Status int    `json:"status"`
	Body   []byte `json:"body"`
}

// The final response, or nil if it is refused.
func readResponse(raw []byte) *response {
	reader := bufio.NewReader(bytes.NewReader(raw))
	for {
		one, err := http.ReadResponse(reader, nil)
		if err != nil {
			return nil
		}
		if one.StatusCode/100 == 1 && one.StatusCode != http.StatusSwitchingProtocols {
			continue
		}
		body, err := io.ReadAll(one.Body)
		if err != nil {
			return nil
		}
		return &response{one.StatusCode, body}
	}
}

// Of NO_PROXY and a URL.
func isProxied(pair [2]string) bool {
	config := httpproxy.Config{HTTPProxy: "proxy:1", HTTPSProxy: "proxy:1", NoProxy: pair[0]}
	parsed, err := url.Parse(pair[1])
	if err != nil {
		log.Fatal(err)
	}
	proxy, err := config.ProxyFunc()(parsed)
	return err == nil && proxy != nil
}

func each[In, Out any](operation func(In) Out) {
	var inputs []In
	if err := json.NewDecoder(os.Stdin).Decode(&inputs); err != nil {
		log.Fatal(err)
	}
	results := make([]Out, len(inputs))
	for at, input := range inputs {
		results[at] = operation(input)
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}

func main() {
	switch os.Args[1] {
	case "response":
		each(readResponse)
	case "proxy":
		each(isProxied)
	default:
		log.Fatalf("no operation %q", os.Args[1])
	}
}

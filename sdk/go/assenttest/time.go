package assenttest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// A skip takes up to a minute of real time, after which the node says what it has waited for.
var timeClient = &http.Client{Timeout: 90 * time.Second}

// Skip moves the node's time forward, by at most ten years. Time leaps from one due timer, retry or
// timeout to the next, and waits at each for the calls and the workers, so their effects are there when
// Skip returns. With 0, it only waits until the node is idle.
//
// Call it from the test's goroutine. A step or a handler must not wait for it.
func (n *Node) Skip(d time.Duration) {
	n.t.Helper()
	n.time(http.MethodPost, fmt.Sprintf(`{"skipMs":%d}`, (d+time.Millisecond-1).Milliseconds()))
}

// Now returns the node's time, which is ahead of the real one after a skip.
func (n *Node) Now() time.Time {
	n.t.Helper()
	return n.time(http.MethodGet, "")
}

func (n *Node) time(method, body string) time.Time {
	n.t.Helper()
	request, err := http.NewRequest(method, n.URL+"/v1/dev/time", strings.NewReader(body))
	if err != nil {
		n.t.Fatalf("assenttest: %v", err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	response, err := timeClient.Do(request)
	if err != nil {
		n.t.Fatalf("assenttest: %v", err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, outputBytesMax))
	var reply struct{ NowMs int64 }
	if err != nil || response.StatusCode != http.StatusOK || json.Unmarshal(text, &reply) != nil {
		n.t.Fatalf("assenttest: %s /v1/dev/time answered %d: %s", method, response.StatusCode, text)
	}
	return time.UnixMilli(reply.NowMs)
}

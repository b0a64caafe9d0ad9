package assenttest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
)

// A failingTest passes on the errors that would fail it.
type failingTest struct {
	testing.TB
	errors chan string
}

func (f failingTest) Errorf(format string, args ...any) { f.errors <- fmt.Sprintf(format, args...) }

func TestAServiceWithoutReceiptsFailsTheTest(t *testing.T) {
	mail := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer mail.Close()
	saga := assent.Saga{Steps: []assent.SagaStep{{Action: mail.URL, Compensate: assent.NoCall}}}
	for name, skipped := range map[string]time.Duration{"while it waits": time.Hour, "at its end": 0} {
		errors := make(chan string, 10)
		t.Run(name, func(t *testing.T) {
			node := assenttest.Start(failingTest{t, errors})
			client := node.NewClient(assent.Options{})
			if err := client.SubmitSaga(t.Context(), "g", saga); err != nil {
				t.Fatal(err)
			}
			if node.Skip(skipped); skipped == 0 {
				return
			}
			if err := client.RunSaga(t.Context(), "g", saga); !strings.Contains(fmt.Sprint(err), "WithoutReceipts") {
				t.Fatalf("got %v", err)
			}
		})
		if len(errors) != 1 || !strings.Contains(<-errors, "WithoutReceipts") {
			t.Errorf("the test has not failed %s", name)
		}
	}
}

package assenttest_test

import (
	"testing"
	"time"

	"assent.example/assent"
	"assent.example/assent/assenttest"
)

func TestSkipDeliversWhatFallsDue(t *testing.T) {
	node := assenttest.Start(t)
	reminder := assent.Msg{Steps: []assent.MsgStep{{Action: node.URL + "/api/ping"}}, Delay: 72 * time.Hour, Options: assent.TxOptions{WithoutReceipts: true}}
	if err := node.NewClient(assent.Options{}).SubmitMsg(t.Context(), "reminder", reminder); err != nil {
		t.Fatal(err)
	}
	for _, want := range []assent.Status{assent.StatusSubmitted, assent.StatusSucceeded} {
		node.Skip(48 * time.Hour)
		if got, err := node.NewClient(assent.Options{}).Query(t.Context(), "reminder"); err != nil || got.Status != want {
			t.Fatalf("got %+v and %v, want %s", got, err, want)
		}
	}
}

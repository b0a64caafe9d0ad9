package core

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"sync"
	"testing"
	"time"
)

func TestUnmarshalKeepsWhatADoubleWouldRound(t *testing.T) {
	type embedded struct{ Inner any }
	type record struct {
		embedded
		Number json.Number
		List   []any
		ByName map[string]struct{ Value any }
	}
	var got record
	err := Unmarshal([]byte(`{"Inner":1,"Number":2,"List":[9007199254740993,0.30000000000000004,{"a":0.12345678901234567891,"b":[null,3]}],"ByName":{"x":{"Value":4}}}`), &got)
	want := record{embedded{1.0}, "2", []any{json.Number("9007199254740993"), 0.30000000000000004,
		map[string]any{"a": json.Number("0.12345678901234567891"), "b": []any{nil, 3.0}}}, map[string]struct{ Value any }{"x": {4.0}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, %v", got, err)
	}
}

func TestOpaque(t *testing.T) {
	type amount time.Time
	type tree struct {
		sync.Mutex
		Children []*tree
		At       time.Time
		Sum      *big.Int
		Skipped  amount `json:"-"`
		None     struct{}
	}
	for want, values := range map[string][]any{
		"<nil> false":       {nil, 1, &tree{}, json.RawMessage("{}"), map[string]any{"a": nil}, []big.Int{}},
		"core.amount true":  {amount{}, (*amount)(nil)},
		"core.amount false": {struct{ A *amount }{}, []amount(nil), map[string]any{"a": []any{amount{}}}},
		// Its MarshalJSON needs a pointer.
		"big.Int false": {struct{ Sum big.Int }{}},
	} {
		for _, value := range values {
			if got := fmt.Sprint(Opaque(value)); got != want {
				t.Errorf("%T gives %s, want %s", value, got, want)
			}
		}
	}
}

type tagged struct{ ID int }

func (t tagged) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"ID":%d,"kind":"tagged"}`, t.ID), nil
}

func TestDroppedField(t *testing.T) {
	if got := DroppedField([]byte(`[{"id":1,"Amount":2}]`), []struct{ ID int }{{1}}); got != `"Amount"` {
		t.Errorf("got %s", got)
	}
	if got := DroppedField([]byte(`{"ID":1,"kind":"tagged"}`), tagged{1}); got != "" {
		t.Errorf("a computed field gives %s", got)
	}
}

package core

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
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

func TestCheckContent(t *testing.T) {
	type amount struct{ cents int }
	for _, kept := range []any{nil, 1, amount{}, (*amount)(nil), time.Now(), big.NewInt(1), struct{ Metadata amount }{amount{1}}} {
		if err := CheckContent(kept); err != nil {
			t.Error(err)
		}
	}
	for _, lost := range []any{amount{1}, &amount{1}, *big.NewInt(1)} {
		if CheckContent(lost) == nil {
			t.Errorf("%T is accepted", lost)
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

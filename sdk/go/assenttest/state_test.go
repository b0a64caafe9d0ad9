package assenttest_test

import (
	"math/big"
	"net/http"
	"testing"
	"time"

	"assent.example/assent/assenttest"
)

// A scaled is a decimal, whose equal values can differ in their fields.
type scaled struct{ units, scale int64 }

func (s scaled) Equal(other scaled) bool { return s.units*other.scale == other.units*s.scale }

type entity struct{ ID, Cents int }

func (e entity) Equal(other entity) bool { return e.ID == other.ID }

type link struct {
	next  *link
	cents int
}

func ring(cents int) *link {
	first := &link{cents: cents}
	first.next = first
	return first
}

func TestStatesAreComparedByValue(t *testing.T) {
	type books struct{ balances map[string][]*scaled }
	of := func(s scaled) books { return books{map[string][]*scaled{"ada": {&s, nil}}} }
	noon := time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		first, later any
		isSame       bool
	}{
		"a decimal with another scale":   {scaled{100, 1}, scaled{10000, 100}, true},
		"a decimal in unexported fields": {of(scaled{100, 1}), of(scaled{10000, 100}), true},
		"a time in another zone":         {[]any{noon}, []any{noon.In(time.FixedZone("", 3600))}, true},
		"no rows":                        {[]int(nil), []int{}, true},
		"another decimal":                {of(scaled{100, 1}), of(scaled{10001, 100}), false},
		"another big number":             {big.NewInt(1), big.NewInt(2), false},
		"an entity with the same id":     {entity{1, 100}, entity{1, 70}, false},
		"another key":                    {map[string]any{"a": nil}, map[string]any{"b": nil}, false},
		"another row":                    {[]int{1}, []int{1, 1}, false},
		"another type":                   {1, "1", false},
		"nothing":                        {nil, 1, false},
		"another cycle":                  {ring(1), ring(2), false},
	} {
		var state any
		err := assenttest.CheckHandler(t.Context(), assenttest.HandlerCheck{
			Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { state = c.later }),
			Action:  "/debit", Compensation: "/refund", Payload: 1, Restores: true, WithoutReceipt: true,
			Reset: func() { state = c.first },
			State: func() any { return state },
		})
		if (err == nil) != c.isSame {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

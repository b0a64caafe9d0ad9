package barrier

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf16"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const resultBytesMax = 1 << 20

// Remember is [Barrier.Call] with a result. That is stored in the barrier's row, as JSON of up to 1 MiB, and
// every repeat gets it. So does the first call, so the two cannot differ.
//
// An action that comes after its compensation gets a failure. An empty compensation gets the zero value.
func Remember[Tx, Result any](ctx context.Context, b *Barrier[Tx], fn func(tx Tx) (Result, error)) (Result, error) {
	var result, zero Result
	err := b.transact(ctx, job[Tx]{run: func(tx Tx, entered entry) error {
		if entered.skips {
			return b.readResult(ctx, entered.session, entered.own, &result)
		}
		value, err := fn(tx)
		if err != nil {
			return err
		}
		text, err := encodeResult(value)
		if err != nil {
			return err
		}
		if err := decodeResult(text, &result); err != nil {
			return err
		}
		return b.table.storeResult(ctx, entered.session, entered.own, text)
	}})
	if err != nil {
		return zero, err
	}
	return result, nil
}

// Undo is [Barrier.Call] for a compensation. Fn gets what [Remember] has stored for the action.
func Undo[Tx, Result any](ctx context.Context, b *Barrier[Tx], fn func(tx Tx, result Result) error) error {
	return b.transact(ctx, job[Tx]{run: func(tx Tx, entered entry) error {
		action, undoes := entered.own.origin()
		if !undoes {
			return usagef("Undo serves the ops compensate, cancel and rollback, got %s", entered.own.op)
		}
		if entered.skips {
			return nil
		}
		var result Result
		if err := b.readResult(ctx, entered.session, action, &result); err != nil {
			return err
		}
		return fn(tx, result)
	}})
}

func (b *Barrier[Tx]) readResult(ctx context.Context, s session, r row, result any) error {
	text, err := b.table.read(ctx, s, r, "COALESCE(result, '')")
	if err != nil {
		return err
	}
	if strings.HasPrefix(text, "{") {
		return decodeResult(text, result)
	}
	if _, undoes := r.origin(); undoes {
		return nil
	}
	reason, err := b.table.read(ctx, s, r, "reason")
	if err != nil {
		return err
	}
	name := fmt.Sprintf("the %s of branch %s of %s", r.op, r.branchID, r.gid)
	if origins[reason] != "" {
		return assent.Fail("%s came after its compensation, and was not run", name)
	}
	return usagef("%s has taken effect without Remember, so its result is not stored", name)
}

// encodeResult writes ASCII, which fits a table of any character set.
func encodeResult(value any) (string, error) {
	data, err := core.EncodeValue(value)
	if err != nil {
		return "", usagef("the result cannot be stored as JSON: %v", err)
	}
	var text strings.Builder
	for _, unit := range utf16.Encode([]rune(`{"value":` + string(data) + `}`)) {
		if unit > '~' {
			fmt.Fprintf(&text, `\u%04x`, unit)
		} else {
			text.WriteByte(byte(unit))
		}
	}
	if text.Len() > resultBytesMax {
		return "", usagef("a result has at most %d bytes, got %d", resultBytesMax, text.Len())
	}
	return text.String(), nil
}

// decodeResult leaves result as it is if the call that wrote the row returned nothing.
func decodeResult(text string, result any) error {
	var stored struct{ Value json.RawMessage }
	err := json.Unmarshal([]byte(text), &stored)
	if err == nil && stored.Value != nil {
		err = core.Unmarshal(stored.Value, result)
	}
	if err != nil {
		return usagef("the stored result does not fit %T: %v", result, err)
	}
	return nil
}

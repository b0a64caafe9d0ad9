package barrier

import (
	"fmt"
	"testing"
)

func TestStoredResultKeepsLongNumbers(t *testing.T) {
	text, err := encodeResult(map[string]any{"id": int64(9007199254740993), "cents": 30})
	if err != nil {
		t.Fatal(err)
	}
	var result map[string]any
	if err := decodeResult(text, &result); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(result["id"]) != "9007199254740993" || result["cents"] != 30.0 {
		t.Errorf("the result is %v", result)
	}
}

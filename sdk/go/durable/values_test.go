package durable

import (
	"testing"
)

// The expected names come from the TypeScript client.
func TestStepName(t *testing.T) {
	for id, want := range map[string]string{
		"acct_1ab":        "pay:acct_1ab",
		"acct_1aB":        "pay:acct_1aB:774aec2345f534b6ce15fa87e50e9e0a",
		"ada@example.com": "pay:ada_example.com:d37acc293de5889d61d70746d6a12c27",
		"müller😀:x y":     "pay:m_ller___x_y:0fcf21ef4aba2e79f1448dd2b52f2e82",
		"":                "pay::e3b0c44298fc1c149afbf4c8996fb924",
	} {
		if got := StepName("pay", id); got != want {
			t.Errorf("StepName(%q) = %q, want %q", id, got, want)
		}
	}
	if StepName("pay", "\xfe") == StepName("pay", "\xff") {
		t.Error("two ids that are not UTF-8 have one name")
	}
}

func TestCanonicalJSONKeepsLargeNumbers(t *testing.T) {
	got, err := encodeCanonical(struct {
		Z uint64
		A string
	}{1<<63 + 1, "<&>"})
	if want := `{"A":"<&>","Z":9223372036854775809}`; got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestCanonicalJSONIsThatOfJavaScript(t *testing.T) {
	got, err := encodeCanonical(map[string]any{"10": 1e21, "9": 0.5, "09": nil, "\uff5e": true, "😀": []any{"\u2028\x01\n\"\\"}})
	if want := "{\"9\":0.5,\"10\":1e+21,\"09\":null,\"😀\":[\"\u2028\\u0001\\n\\\"\\\\\"],\"\uff5e\":true}"; got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestNumbersOfSignals(t *testing.T) {
	for text, fits := range map[string]bool{
		`[0.1,19.90,-0,1e+21,9007199254740992,"9007199254740993"]`: true,
		`{"a":[-9007199254740993]}`:                                false,
		`1152921504606846976`:                                      false,
		`0.12345678901234567891`:                                   false,
		`1e400`:                                                    false,
	} {
		if err := checkDoubles(text); (err == nil) != fits {
			t.Errorf("%s gives %v", text, err)
		}
	}
}

func TestResponseBodies(t *testing.T) {
	type payment struct{ ID int }
	for body, want := range map[string]any{"\uFEFF{\"id\":7}\r\n": payment{7}, "": nil, "null": nil, "OK": nil, "[]": nil} {
		if got, err := bodyDecoderOf[payment]()(body); (err == nil) != (want != nil) || (err == nil && got != want) {
			t.Errorf("%q gives %v, %v", body, got, err)
		}
	}
	if got, err := bodyDecoderOf[*payment]()("null"); err != nil || got != (*payment)(nil) {
		t.Errorf("null gives %v, %v", got, err)
	}
	if _, err := bodyDecoderOf[*payment]()(""); err == nil {
		t.Error("an empty body fits a pointer")
	}
	for body, want := range map[string]string{`"ch_1"`: "ch_1", "ch_1": "ch_1", "007": "007", "42": "42"} {
		if got, err := bodyDecoderOf[string]()(body); got != want {
			t.Errorf("%q gives %v, %v", body, got, err)
		}
	}
}

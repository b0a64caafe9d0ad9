package secret

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestTheLastGoodValueStaysInUse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	os.WriteFile(path, []byte("one\n"), 0o600)
	value, err := Load(File(path), "Token", slog.New(slog.DiscardHandler), func(text string) (string, error) { return text, nil })
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{{"", "one"}, {"two", "two"}} {
		os.WriteFile(path, []byte(step[0]), 0o600)
		value.readAt = time.Time{}
		if got := value.Get(); got != step[1] {
			t.Errorf("after writing %q: got %q, want %q", step[0], got, step[1])
		}
	}
}

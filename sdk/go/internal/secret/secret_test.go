package secret

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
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

func TestMistakesOfEditorsAndPeople(t *testing.T) {
	load := func(source Source) (*Value[string], error) {
		return Load(source, "Token", slog.New(slog.DiscardHandler), func(text string) (string, error) { return text, nil })
	}
	file := func(content string) Source {
		path := filepath.Join(t.TempDir(), "token")
		os.WriteFile(path, []byte(content), 0o600)
		return File(path)
	}
	for _, source := range []Source{file("\ufeffone\r\n"), Text("\ufeffone\r\n")} {
		if value, err := load(source); err != nil || value.Get() != "one" {
			t.Errorf("%s: the BOM or the line break was not removed: %v", source, err)
		}
	}
	for _, test := range []struct {
		source Source
		want   string
	}{
		{file("\xff\xfeo\x00"), "UTF-16"},
		{file("\xfe\xff\x00o"), "UTF-16"},
		{File(`{"keys":[{"k":"hunter2"}]}`), "SecretText"},
		{File("-----BEGIN PRIVATE KEY-----\nhunter2"), "SecretText"},
	} {
		if _, err := load(test.source); err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %s", err, test.want)
		}
	}
}

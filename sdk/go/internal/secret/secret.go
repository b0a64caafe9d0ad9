// Package secret reads a secret again and again, so that it can be rotated.
//
// A secret that cannot be used fails at the start. Later, the last good value stays in use. An error
// never quotes the content.
package secret

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	readInterval = time.Second
	bytesMax     = 1 << 20
)

// A Source says where a secret is. Printing it does not reveal the secret.
type Source struct {
	name string
	read func() (string, error)
}

var variableName = regexp.MustCompile(`^[A-Z_][A-Z\d_]*$`)

// File is the content of a file.
func File(path string) Source {
	// An error would quote it.
	if strings.Contains(path, `{"`) || strings.Contains(strings.TrimSpace(path), "\n") {
		return Source{"a file", func() (string, error) {
			return "", errors.New("its path looks like the secret itself, which belongs in SecretText")
		}}
	}
	return Source{path, func() (string, error) {
		info, err := os.Stat(path)
		if err != nil {
			return "", err
		}
		// Reading a pipe again would block.
		if !info.Mode().IsRegular() || info.Size() > bytesMax {
			return "", fmt.Errorf("it must be a regular file of at most %d bytes", bytesMax)
		}
		content, err := os.ReadFile(path)
		return string(content), err
	}}
}

// Env is the value of an environment variable.
func Env(name string) Source {
	// Any other text may be the secret itself, passed by mistake.
	shown := "a variable"
	if variableName.MatchString(name) {
		shown = "variable " + name
	}
	return Source{shown, func() (string, error) { return os.Getenv(name), nil }}
}

// Text is a secret that never changes.
func Text(text string) Source {
	return Source{"text", func() (string, error) { return text, nil }}
}

// IsZero reports whether no secret was given.
func (s Source) IsZero() bool { return s.read == nil }

// String names the place of the secret.
func (s Source) String() string { return s.name }

// A Value is a parsed secret.
type Value[T any] struct {
	source Source
	option string
	parse  func(string) (T, error)
	logger *slog.Logger

	mu      sync.Mutex
	text    string
	value   T
	readAt  time.Time
	problem string
}

// Load reads the secret for the first time. Option names it in errors.
func Load[T any](source Source, option string, logger *slog.Logger, parse func(string) (T, error)) (*Value[T], error) {
	if source.IsZero() {
		return nil, fmt.Errorf("%s is missing", option)
	}
	v := &Value[T]{source: source, option: option, parse: parse, logger: logger}
	if err := v.reload(); err != nil {
		return nil, fmt.Errorf("%s (%s) cannot be used: %w", option, source, err)
	}
	return v, nil
}

// Get returns the same value for as long as the text stays the same.
func (v *Value[T]) Get() T {
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.readAt) < readInterval {
		return v.value
	}
	if err := v.reload(); err == nil {
		v.problem = ""
	} else if err.Error() != v.problem {
		v.problem = err.Error()
		v.logger.Warn("assent: a secret cannot be read, so its last value stays in use",
			"option", v.option, "source", v.source.name, "error", err)
	}
	return v.value
}

func (v *Value[T]) reload() error {
	v.readAt = time.Now()
	text, err := v.source.read()
	if err != nil {
		return err
	}
	// As Windows PowerShell writes a redirected output.
	if strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") {
		return errors.New("it is in UTF-16, and must be saved as UTF-8")
	}
	if text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")); text == "" {
		return errors.New("it is empty")
	}
	if text == v.text {
		return nil
	}
	value, err := v.parse(text)
	if err == nil {
		v.text, v.value = text, value
	}
	return err
}

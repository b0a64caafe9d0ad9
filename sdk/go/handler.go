package assent

import (
	"log/slog"

	"assent.example/assent/internal/core"
)

// A HandlerOption configures a durable.Handler or a durable.VoidHandler.
type HandlerOption func(*core.HandlerOptions)

// WithBodyLimit sets the largest payload, in bytes. Default: 4 MiB, the cluster's limit for a transaction.
func WithBodyLimit(bytes int64) HandlerOption {
	return func(o *core.HandlerOptions) { o.BodyBytesMax = bytes }
}

// WithLogger sets where errors go that are neither a failure nor [ErrOngoing]. Default: [slog.Default].
func WithLogger(logger *slog.Logger) HandlerOption {
	return func(o *core.HandlerOptions) { o.Logger = logger }
}

// SafeToRepeat tells assent-vet that a handler needs no barrier, as when it only reads. It has no effect at run time.
func SafeToRepeat() HandlerOption { return func(*core.HandlerOptions) {} }

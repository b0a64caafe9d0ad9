package durable

import (
	"context"
	"log/slog"
)

// Logger returns the client's logger, with the workflow's name and gid. It drops what the function logs while it
// repeats what is on record, and in a rollback. A line after the last recorded step can appear again.
func (f *Flow) Logger() *slog.Logger {
	return slog.New(replayFilter{f.e.logger.Handler(), f.e}).With("gid", f.e.gid, "workflow", f.e.def.name)
}

type replayFilter struct {
	slog.Handler
	e *execution
}

func (h replayFilter) Enabled(ctx context.Context, level slog.Level) bool {
	return h.Handler.Enabled(ctx, level) && !(h.e.isSilent.Load() && h.e.co.isCurrent())
}

func (h replayFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return replayFilter{h.Handler.WithAttrs(attrs), h.e}
}

func (h replayFilter) WithGroup(name string) slog.Handler {
	return replayFilter{h.Handler.WithGroup(name), h.e}
}

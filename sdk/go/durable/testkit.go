package durable

import (
	"errors"

	"assent.example/assent/internal/core"
)

func init() {
	core.SafeDefaults = func(function any) any {
		return plainOption("SafeDefaults", forDefine, func(s *settings) { s.isSafe, s.source = true, function })
	}
	core.UsesKey = plainOption("UsesKey", forStep, func(s *settings) { s.usesKey = true })
	core.ReplayAfterEveryStep = func(worker any) { worker.(interface{ replayAfterEveryStep() }).replayAfterEveryStep() }
	core.WatchValues = func(worker any, watch core.ValueWatcher) {
		worker.(interface{ watchValues(core.ValueWatcher) }).watchValues(watch)
	}
	core.InvalidOption = func(problem string) any { return invalidOption(problem) }
}

type invalidOption string

func (problem invalidOption) apply(*settings) error { return errors.New(string(problem)) }

package workflow

import (
	"errors"

	"assent.example/assent/internal/core"
)

func init() {
	core.SafeDefaults = func(function any) any {
		return option{"SafeDefaults", forDefine, func(s *settings) error {
			s.isSafe, s.source = true, function
			return nil
		}}
	}
	core.UsesKey = option{"UsesKey", forStep, func(s *settings) error {
		s.usesKey = true
		return nil
	}}
	core.ReplayAfterEveryStep = func(worker any) { worker.(interface{ replayAfterEveryStep() }).replayAfterEveryStep() }
	core.InvalidOption = func(problem string) any { return invalidOption(problem) }
}

type invalidOption string

func (problem invalidOption) apply(*settings) error { return errors.New(string(problem)) }

package assent

import "assent.example/assent/internal/core"

// Defaults is the type of Options.Defaults and of barrier.WithDefaults, which are optional, and select nothing.
type Defaults string

// Defaults1_0 is the only valid value besides the empty one.
const Defaults1_0 Defaults = core.Defaults

func (d Defaults) check() error {
	if d != "" && d != Defaults1_0 {
		return usagef("Defaults must be empty or assent.Defaults1_0, got %q", d)
	}
	return nil
}

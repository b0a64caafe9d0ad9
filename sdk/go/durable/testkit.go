package durable

// The hooks of package assenttest.

import "assent.example/assent/internal/core"

func init() {
	core.ReplayAfterEveryStep = func(worker any) { worker.(*Worker).replaysSteps.Store(true) }
	core.WatchValues = func(worker any, watch core.ValueWatcher) { worker.(*Worker).watcher.Store(&watch) }
}

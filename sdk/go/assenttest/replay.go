package assenttest

import (
	"assent.example/assent/durable"
	"assent.example/assent/internal/core"
)

// ReplayAfterEveryStep makes the worker run a workflow's function from the top whenever a step has ended, as it would
// after a crash. No step runs twice for that. A function that is not deterministic then gets stuck, and a variable of
// it that a step's code has assigned is empty. Call it before the first Start.
func ReplayAfterEveryStep(worker *durable.Worker) { core.ReplayAfterEveryStep(worker) }

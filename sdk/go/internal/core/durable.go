package core

// What package durable needs of package workflow, which sets these. Each is or returns a workflow.Option.
var (
	// SafeDefaults marks a definition as one of package durable. Its errors are attributed to the user's function.
	SafeDefaults func(function any) any
	// UsesKey says that the code of a step takes its idempotency key.
	UsesKey any
	// InvalidOption stops the workflow before its step.
	InvalidOption func(problem string) any
)

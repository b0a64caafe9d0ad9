package durable

import "assent.example/assent"

// NewClient is [assent.NewClient] with RequireIDs: a handler or a step must give each workflow that it starts a gid,
// and each repeatable signal an id. An id by position is unsafe in code that skips what an earlier attempt has done.
func NewClient(options assent.Options) (*assent.Client, error) {
	options.RequireIDs = true
	return assent.NewClient(options)
}

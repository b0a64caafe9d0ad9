package durable

import "assent.example/assent"

// NewClient checks the options and reads the secrets. It does not connect. It sets RequireIDs: a handler or a step
// must give each workflow that it starts a gid, and each repeatable signal an id. See [assent.DeriveGID].
func NewClient(options assent.Options) (*assent.Client, error) {
	options.RequireIDs = true
	//lint:ignore SA1019 It is the engine of this package.
	return assent.NewClient(options)
}

package durable

import "assent.example/assent"

// NewClient checks the options and reads the secrets. It does not connect. Set Defaults to [assent.Defaults1_0].
//
// Even without that, a handler or a step must give each workflow that it starts a gid, and each repeatable signal an
// id. See [assent.DeriveGID].
func NewClient(options assent.Options) (*assent.Client, error) {
	options.RequireIDs = options.RequireIDs || !options.OptionalIDs
	//lint:ignore SA1019 It is the engine of this package.
	return assent.NewClient(options)
}

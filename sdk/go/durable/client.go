package durable

import (
	"assent.example/assent"
	"assent.example/assent/internal/core"
)

// NewClient checks the options and reads the secrets. It does not connect.
func NewClient(options assent.Options) (*assent.Client, error) {
	client, err := core.NewClient(options)
	return client.(*assent.Client), err
}

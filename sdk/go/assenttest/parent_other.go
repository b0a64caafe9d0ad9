//go:build !linux

package assenttest

import "os/exec"

// endWithParent needs Linux.
func endWithParent(*exec.Cmd) {}

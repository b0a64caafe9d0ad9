package core

import (
	"bytes"
	"runtime"
	"strconv"
)

// GoroutineID reads the header of a stack trace, "goroutine 7 [running]:". Go has no other way to tell
// a function's goroutine from one that it has started.
func GoroutineID() uint64 {
	var buffer [40]byte
	_, rest, _ := bytes.Cut(buffer[:runtime.Stack(buffer[:], false)], []byte(" "))
	digits, _, _ := bytes.Cut(rest, []byte(" "))
	id, err := strconv.ParseUint(string(digits), 10, 64)
	if err != nil {
		panic("assent: this Go runtime has an unknown format of stack traces")
	}
	return id
}

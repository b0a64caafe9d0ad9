// Command assent-vet finds code that a workflow cannot replay, and work that escapes a barrier.
//
//	go install -C "$ASSENT/sdk/go/vet"
//	go vet -vettool="$(which assent-vet)" ./...
package main

import (
	"golang.org/x/tools/go/analysis/unitchecker"

	"assent.example/assent-vet/workflowcheck"
)

func main() { unitchecker.Main(workflowcheck.Analyzer) }

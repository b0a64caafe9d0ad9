package workflowcheck_test

import (
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"assent.example/assent-vet/workflowcheck"
)

// The test data is a module that uses the real SDK, and stubs of the database libraries.
func TestAnalyzer(t *testing.T) {
	analysistest.Run(t, analysistest.TestData(), workflowcheck.Analyzer, "./...")
}

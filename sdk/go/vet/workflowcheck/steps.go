package workflowcheck

// Tells the code of steps from that of the workflow's function.

import (
	"go/ast"
	"go/types"
	"regexp"
)

var (
	sqlMethod  = regexp.MustCompile(`^((Must|Named)?(Exec|Query|Begin)|Get|SelectContext|SendBatch|CopyFrom)`)
	gormMethod = regexp.MustCompile(`^(Exec|Create|Save|Update|Delete|Find|First|Last|Take|Scan|Count|Pluck|Row|Transaction|Begin)`)
)

func runsSQL(function *types.Func) bool {
	receiver := function.Signature().Recv()
	if receiver == nil || !isHandle(receiver.Type()) {
		return false
	}
	if fullNameOf(receiver.Type()) == gormDB {
		return gormMethod.MatchString(function.Name())
	}
	return sqlMethod.MatchString(function.Name()) || function.Name() == "Select"
}

// indexHandedClosures finds those that go to a helper or into a struct, which may run them in a step. One that takes
// a step itself is workflow code.
func (c *checker) indexHandedClosures(file *ast.File) {
	for node := range ast.Preorder(file) {
		var values []ast.Expr
		switch node := node.(type) {
		case *ast.CallExpr:
			if !c.calls(node, "slices") && !c.calls(node, "sort") && !c.calls(node, "maps") && !c.callsSDK(node) {
				values = node.Args
			}
		case *ast.KeyValueExpr:
			values = []ast.Expr{node.Value}
		case *ast.CompositeLit:
			values = node.Elts
		case *ast.ReturnStmt:
			values = node.Results
		}
		for _, value := range values {
			if body := c.bodyOf(value); body != nil && !c.takesStep(body, map[*ast.BlockStmt]bool{}) {
				c.handed[body] = true
			}
		}
	}
}

// checkStepCode looks for uses of the flow in the code of a step or a compensation.
func (c *checker) checkStepCode(node ast.Node) {
	step, ok := node.(*ast.CallExpr)
	if !ok || !c.callsSDK(step, "Step", "StepAsync", "Compensate", "CompensateVoid", "CompensateResult", "OnRollback") {
		return
	}
	for _, code := range step.Args {
		body := c.bodyOf(code)
		if body == nil {
			continue
		}
		for node := range ast.Preorder(body) {
			if call, ok := node.(*ast.CallExpr); ok && c.callsSDK(call) && c.passesFlow(call) && !c.callsSDK(call, "GID", "Logger") {
				c.report(call, "the code of a step cannot use the flow: call %s before the step", c.callee(call).Name())
			}
		}
	}
}

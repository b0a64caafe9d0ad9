package workflowcheck

import (
	"go/ast"
	"slices"
	"strings"
)

// checkGIDs looks for a transaction that a handler or a step starts under a random gid. It follows no calls.
func (c *checker) checkGIDs(node ast.Node) {
	call, ok := node.(*ast.CallExpr)
	if !ok || strings.HasSuffix(c.Fset.Position(call.Pos()).Filename, "_test.go") {
		return
	}
	repeats := []string{"Step", "StepAsync", "Compensate", "CompensateVoid", "Handler", "VoidHandler"}
	if !c.callsSDK(call, repeats...) && !c.callsBarrier(call) {
		return
	}
	for _, code := range call.Args {
		if body := c.bodyOf(code); body != nil {
			c.checkStarts(body)
		}
	}
}

func (c *checker) checkStarts(body *ast.BlockStmt) {
	isNew := func(call *ast.CallExpr) bool { return c.calls(call, sdk, "NewGID") }
	for node := range ast.Preorder(body) {
		start, ok := node.(*ast.CallExpr)
		if !ok || !c.calls(start, sdk, "RunSaga", "SubmitSaga", "SubmitMsg", "PrepareMsg", "RunTCC") && !c.callsSDK(start, "Start", "SignalWithStart", "SignalID") && !c.commitsToOutbox(start) {
			continue
		}
		for _, gid := range start.Args {
			variable := c.variableOf(gid)
			if c.calls(gid, sdk, "NewGID") || slices.ContainsFunc(c.results[variable], isNew) && c.isDeclaredIn(variable, body) {
				c.report(gid, "each retry of this code has another gid, and pays again: use assent.DeriveGID")
			}
		}
	}
}

package workflowcheck

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// droppedErrors returns the calls of a statement whose error gets no name. It leaves out tests, which know how
// their steps end.
func (c *checker) droppedErrors(node ast.Node) (calls []*ast.CallExpr) {
	drop := func(value ast.Expr) {
		call, ok := ast.Unparen(value).(*ast.CallExpr)
		if !ok {
			return
		}
		last := c.TypesInfo.TypeOf(call)
		if results, ok := last.(*types.Tuple); ok && results.Len() > 0 {
			last = results.At(results.Len() - 1).Type()
		}
		if last == types.Universe.Lookup("error").Type() && !strings.HasSuffix(c.Fset.File(call.Pos()).Name(), "_test.go") {
			calls = append(calls, call)
		}
	}
	if statement, ok := node.(*ast.ExprStmt); ok {
		drop(statement.X)
	}
	targets, values := assignmentOf(node)
	for i, value := range values {
		// The error of a call with several results goes to the last target.
		if name, ok := targets[len(targets)-len(values)+i].(*ast.Ident); ok && name.Name == "_" {
			drop(value)
		}
	}
	return calls
}

func (c *checker) checkStepErrors(node ast.Node) {
	for _, call := range c.droppedErrors(node) {
		if c.mayFail(call) {
			c.report(call, "the error of %s is dropped, so the workflow goes on as after a success: return it, or handle it", c.nameOf(call))
		}
	}
}

func (c *checker) checkBarrierErrors(node ast.Node) {
	for _, call := range c.droppedErrors(node) {
		if c.callsBarrier(call) {
			c.report(call, "the error of %s is dropped, so work that was rolled back counts as done: return it", c.nameOf(call))
		}
	}
}

// mayFail reports whether the call takes or awaits a step whose error the workflow must know.
func (c *checker) mayFail(call *ast.CallExpr) bool {
	callee := c.callee(call)
	if body := c.bodies[callee]; body != nil {
		return c.takesStep(body, map[*ast.BlockStmt]bool{body: true})
	}
	if method, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr); ok && c.callsSDK(call, "Get") {
		return !c.needsNoCheck(method.X)
	}
	return c.passesFlow(call) && !c.needsNoCheck(call)
}

// needsNoCheck holds for a timer, a wait without a limit, an optional step, and a variable that holds only those.
func (c *checker) needsNoCheck(expr ast.Expr) bool {
	if name, ok := ast.Unparen(expr).(*ast.Ident); ok {
		calls := c.results[c.TypesInfo.Uses[name]]
		return len(calls) > 0 && !slices.ContainsFunc(calls, func(call *ast.CallExpr) bool { return !c.needsNoCheck(call) })
	}
	call, ok := ast.Unparen(expr).(*ast.CallExpr)
	return ok && (c.callsSDK(call, "Timer", "TimerUntil", "Close") ||
		(c.callsSDK(call, "Wait", "WaitAsync") && len(call.Args) == 1) ||
		slices.ContainsFunc(call.Args, func(option ast.Expr) bool { return c.callsSDK(option, "Optional") }))
}

func (c *checker) nameOf(call *ast.CallExpr) string {
	if callee := c.callee(call); callee != nil {
		return callee.Name()
	}
	return "this call"
}

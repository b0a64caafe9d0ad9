package workflowcheck

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// checkComparisons reports the tests of a barrier's error that never match, because that error is wrapped.
func (c *checker) checkComparisons(node ast.Node) {
	isNil := func(expr ast.Expr) bool { return c.TypesInfo.Types[expr].IsNil() }
	const advice = "the error of a barrier call is wrapped, so %s never matches: use %s"
	switch node := node.(type) {
	case *ast.BinaryExpr:
		if (node.Op == token.EQL || node.Op == token.NEQ) && !isNil(node.X) && !isNil(node.Y) && (c.isBarrierError(node.X) || c.isBarrierError(node.Y)) {
			c.report(node, advice, "a comparison", "errors.Is")
		}
	case *ast.SwitchStmt:
		if node.Tag == nil || !c.isBarrierError(node.Tag) {
			return
		}
		for _, clause := range node.Body.List {
			if slices.ContainsFunc(clause.(*ast.CaseClause).List, func(target ast.Expr) bool { return !isNil(target) }) {
				c.report(clause, advice, "a comparison", "errors.Is")
			}
		}
	case *ast.TypeAssertExpr:
		if c.isBarrierError(node.X) {
			c.report(node, advice, "a type assertion", "errors.As")
		}
	}
}

// isBarrierError holds for a barrier call, and for a variable whose last assignment above has the error of one.
func (c *checker) isBarrierError(expr ast.Expr) bool {
	expr = ast.Unparen(expr)
	if c.TypesInfo.TypeOf(expr) != types.Universe.Lookup("error").Type() {
		return false
	}
	if name, ok := expr.(*ast.Ident); ok {
		expr = c.lastAssigned(name)
	}
	call, ok := expr.(*ast.CallExpr)
	return ok && c.callsBarrier(call)
}

// lastAssigned returns the value of the last assignment to the variable that ends before this use, or nil.
func (c *checker) lastAssigned(use *ast.Ident) (last ast.Expr) {
	variable := c.TypesInfo.Uses[use]
	for _, file := range c.Files {
		if use.Pos() < file.FileStart || use.Pos() > file.FileEnd {
			continue
		}
		for node := range ast.Preorder(file) {
			targets, values := assignmentOf(node)
			for at, target := range targets {
				name, ok := target.(*ast.Ident)
				if !ok || len(values) == 0 || c.TypesInfo.ObjectOf(name) != variable || node.End() > use.Pos() {
					continue
				}
				// An assignment inside the barrier's function begins later than the call's, and ends earlier.
				if value := values[min(at, len(values)-1)]; last == nil || value.End() > last.End() {
					last = ast.Unparen(value)
				}
			}
		}
	}
	return last
}

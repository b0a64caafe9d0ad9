package workflowcheck

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// checkRange accepts what does not depend on the order: sums, lookups, filling another map, and a list that the
// function sorts afterwards.
func (c *checker) checkRange(loop *ast.RangeStmt, function *ast.BlockStmt) {
	if !c.isUnordered(loop.X, loop, function) {
		return
	}
	dependsOnOrder := c.takesStep(loop.Body, map[*ast.BlockStmt]bool{})
	c.inspect(loop.Body, func(node ast.Node) bool {
		if assignment, ok := node.(*ast.AssignStmt); ok && c.extends(assignment) {
			list := c.variableOf(assignment.Lhs[0])
			isOuter := list != nil && (list.Pos() < loop.Pos() || list.Pos() > loop.End())
			dependsOnOrder = dependsOnOrder || (isOuter && !c.isSorted(list, function, loop.End(), function.End()))
		}
		return true
	})
	if dependsOnOrder {
		c.report(loop, "the order of a map differs in a replay: range over slices.Sorted(maps.Keys(m))")
	}
}

// isUnordered holds for a map, its iterators, and a slice that was collected from one and not sorted.
func (c *checker) isUnordered(expr ast.Expr, loop *ast.RangeStmt, function *ast.BlockStmt) (is bool) {
	if _, isMap := c.TypesInfo.TypeOf(expr).Underlying().(*types.Map); isMap || c.calls(expr, "maps", "All", "Keys", "Values") {
		return true
	}
	if c.calls(expr, "slices", "Collect") {
		return c.isUnordered(ast.Unparen(expr).(*ast.CallExpr).Args[0], loop, function)
	}
	name, ok := ast.Unparen(expr).(*ast.Ident)
	if !ok {
		return false
	}
	list := c.variableOf(name)
	for node := range ast.Preorder(function) {
		if a, ok := node.(*ast.AssignStmt); ok && list != nil && a.End() < loop.Pos() && c.variableOf(a.Lhs[0]) == list {
			collects := c.calls(a.Rhs[0], "slices", "Collect") && c.calls(ast.Unparen(a.Rhs[0]).(*ast.CallExpr).Args[0], "maps", "Keys", "Values")
			is = collects && !c.isSorted(list, function, a.End(), loop.Pos())
		}
	}
	return is
}

// extends reports whether the assignment appends to a slice or a string, other than an entry of a map.
func (c *checker) extends(assignment *ast.AssignStmt) bool {
	if _, isEntry := assignment.Lhs[0].(*ast.IndexExpr); isEntry {
		return false
	}
	if assignment.Tok == token.ADD_ASSIGN {
		basic, ok := c.TypesInfo.TypeOf(assignment.Lhs[0]).Underlying().(*types.Basic)
		return ok && basic.Info()&types.IsString != 0
	}
	call, ok := assignment.Rhs[0].(*ast.CallExpr)
	return ok && c.callee(call) == types.Universe.Lookup("append")
}

// isSorted looks between two positions for a call that has the list, and "sort" in its name or as its package.
func (c *checker) isSorted(list types.Object, function *ast.BlockStmt, from, to token.Pos) bool {
	for node := range ast.Preorder(function) {
		call, ok := node.(*ast.CallExpr)
		if !ok || call.Pos() < from || call.Pos() > to {
			continue
		}
		if callee := c.callee(call); callee == nil || !(c.calls(call, "sort") || strings.Contains(strings.ToLower(callee.Name()), "sort")) {
			continue
		}
		for part := range ast.Preorder(call) {
			if name, ok := part.(*ast.Ident); ok && c.variableOf(name) == list {
				return true
			}
		}
	}
	return false
}

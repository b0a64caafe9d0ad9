package workflowcheck

import "go/ast"

// checkAssignments looks for data that leaves a step's or a compensation's code through a variable of the function.
func (c *checker) checkAssignments(function *ast.BlockStmt) {
	ast.Inspect(function, func(node ast.Node) bool {
		code, ok := node.(*ast.FuncLit)
		if !ok || !c.outside[code.Body] {
			return true
		}
		for node := range ast.Preorder(code.Body) {
			targets, _ := assignmentOf(node)
			if statement, ok := node.(*ast.IncDecStmt); ok {
				targets = []ast.Expr{statement.X}
			}
			for _, target := range targets {
				if variable := c.variableOf(target); variable != nil && c.isDeclaredIn(variable, function) && !c.isDeclaredIn(variable, code.Body) {
					c.report(target, "a replay skips this code, and loses what it assigns to %s: use the step's result, or a variable of its own", variable.Name())
				}
			}
		}
		return false
	})
}

package workflowcheck

import (
	"go/ast"
	"go/types"
	"strings"
)

// checkCompensations looks for variables that the function's return has changed, because a compensation runs after it.
func (c *checker) checkCompensations(signature *ast.FuncType, body *ast.BlockStmt) {
	problems := map[types.Object]string{}
	if signature.Results != nil {
		for _, field := range signature.Results.List {
			for _, name := range field.Names {
				problems[c.TypesInfo.Defs[name]] = "a return has overwritten the named result %s: use the compensation's argument, or a local variable"
			}
		}
	}
	var compensations []*ast.BlockStmt
	c.inspect(body, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.DeferStmt:
			if method, ok := node.Call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Close" && c.variableOf(method.X) != nil {
				if _, isVariable := method.X.(*ast.Ident); isVariable {
					problems[c.variableOf(method.X)] = "a deferred call has closed %s: open it in the compensation"
				}
			}
		case *ast.CallExpr:
			compensations = append(compensations, c.compensationIn(node))
		}
		return true
	})
	for _, code := range compensations {
		if code != nil {
			c.reportUses(code, problems)
		}
	}
}

// compensationIn returns the code that the call registers for a rollback, or nil.
func (c *checker) compensationIn(call *ast.CallExpr) *ast.BlockStmt {
	callee := c.callee(call)
	if callee == nil || !isSDK(callee.Pkg()) || !(strings.HasPrefix(callee.Name(), "Compensate") || callee.Name() == "OnRollback") {
		return nil
	}
	return c.bodyOf(call.Args[len(call.Args)-1])
}

// reportUses accepts an error, which tells a compensation the reason of the rollback.
func (c *checker) reportUses(code *ast.BlockStmt, problems map[types.Object]string) {
	for node := range ast.Preorder(code) {
		name, ok := node.(*ast.Ident)
		if !ok {
			continue
		}
		if used := c.TypesInfo.Uses[name]; problems[used] != "" && used.Type() != types.Universe.Lookup("error").Type() {
			c.report(name, "a compensation may run after "+problems[used], name.Name)
			delete(problems, used)
		}
	}
}

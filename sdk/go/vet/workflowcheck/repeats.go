package workflowcheck

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
	"strings"
)

const durable = sdk + "/durable"

// These packages get a context, and make no use of a step's key or branch. net/http is not among them, because a
// transport may take the key from the request's context.
var contextSinks = []string{"database/sql", "github.com/jmoiron/sqlx", "github.com/jackc/pgx/v5", "github.com/jackc/pgx/v5/pgxpool", "log/slog"}

// checkRepeats looks for a step or a handler whose repeat takes effect again. The key and the branch are only in its
// context, so it reports code that provably passes the context to nothing that could read them.
func (c *checker) checkRepeats(node ast.Node) {
	call, ok := node.(*ast.CallExpr)
	if !ok || !c.calls(call, durable, "Step", "StepAsync", "Handler", "VoidHandler") || call.Ellipsis.IsValid() ||
		strings.HasSuffix(c.Fset.Position(call.Pos()).Filename, "_test.go") {
		return
	}
	at := slices.IndexFunc(call.Args, func(argument ast.Expr) bool {
		_, isCode := c.TypesInfo.TypeOf(argument).Underlying().(*types.Signature)
		return isCode
	})
	if at < 0 {
		return
	}
	code, options := call.Args[at], call.Args[at+1:]
	if slices.ContainsFunc(options, c.mayBeSafeToRepeat) || !c.ignoresContext(code, 0, map[*types.Var]bool{}) || isStub(c.bodyOf(code)) {
		return
	}
	switch {
	case c.calls(call, durable, "Handler", "VoidHandler"):
		c.report(code, "the handler uses no barrier, so a retry takes effect again: use a barrier, or add assent.SafeToRepeat() if a retry is harmless")
	case len(options) == 0 || c.hasType(options[0], "ReadOnly"):
	case slices.ContainsFunc(options, func(o ast.Expr) bool { return c.hasType(o, "Idempotency") || c.calls(o, durable, "UsesKey") }):
		c.report(code, "the step never reads its IdempotencyKey, so a retry may pay twice: send that key to the provider, or add durable.SafeToRepeat() if the code has a stable idempotency key of its own")
	case c.needsGuard(options[0]):
		c.report(code, "the step uses neither a barrier nor its IdempotencyKey, so a retry takes effect again: use one of them, or add durable.SafeToRepeat() if a retry is harmless")
	}
}

func (c *checker) hasType(expr ast.Expr, name string) bool {
	return fullNameOf(c.TypesInfo.TypeOf(expr)) == durable+"."+name
}

// mayBeSafeToRepeat also holds for an option that is not made in place.
func (c *checker) mayBeSafeToRepeat(option ast.Expr) bool {
	if c.calls(option, durable) || c.calls(option, sdk) {
		return c.callee(ast.Unparen(option).(*ast.CallExpr)).Name() == "SafeToRepeat"
	}
	_, isStruct := c.TypesInfo.TypeOf(option).Underlying().(*types.Struct)
	return !isStruct
}

// needsGuard holds for a compensation, and for a pivot that claims a barrier.
func (c *checker) needsGuard(effect ast.Expr) bool {
	if pivot, ok := ast.Unparen(effect).(*ast.CompositeLit); ok && c.hasType(pivot, "Pivot") && len(pivot.Elts) == 1 {
		if field, ok := pivot.Elts[0].(*ast.KeyValueExpr); ok {
			value := c.TypesInfo.Types[field.Value].Value
			return value != nil && value.Kind() == constant.Bool && constant.BoolVal(value)
		}
	}
	return c.hasType(effect, "CodeCompensation") || c.hasType(effect, "URLCompensation") || c.calls(effect, durable, "CompensateVoid")
}

// isStub holds for code that only returns values.
func isStub(body *ast.BlockStmt) bool {
	for node := range ast.Preorder(body) {
		switch node.(type) {
		case *ast.CallExpr, *ast.AssignStmt, *ast.IncDecStmt, *ast.SendStmt:
			return false
		}
	}
	return true
}

// ignoresContext reports whether that parameter of the function cannot lead to the key or the branch. A variable may
// hold any function, so it is false for one.
func (c *checker) ignoresContext(function ast.Expr, index int, seen map[*types.Var]bool) bool {
	var signature *types.Signature
	var body *ast.BlockStmt
	switch function := ast.Unparen(function).(type) {
	case *ast.FuncLit:
		signature, body = c.TypesInfo.TypeOf(function).(*types.Signature), function.Body
	case *ast.Ident:
		if declared, ok := c.TypesInfo.Uses[function].(*types.Func); ok {
			signature, body = declared.Origin().Signature(), c.bodies[declared.Origin()]
		}
	case *ast.SelectorExpr:
		selection := c.TypesInfo.Selections[function]
		return selection != nil && selection.Kind() == types.MethodVal && c.ignoresContext(function.Sel, index, seen)
	}
	return body != nil && index < signature.Params().Len() && isContext(signature.Params().At(index).Type()) &&
		c.staysIn(signature.Params().At(index), body, seen)
}

// staysIn reports whether every use of the context is known to leave its key and its branch unread.
func (c *checker) staysIn(context *types.Var, body *ast.BlockStmt, seen map[*types.Var]bool) bool {
	if seen[context] {
		return true
	}
	seen[context] = true
	isUse := func(expr ast.Expr) bool {
		name, ok := expr.(*ast.Ident)
		return ok && c.TypesInfo.Uses[name] == context
	}
	// A node comes before its operands, so each use is judged before it is visited.
	harmless := map[ast.Expr]bool{}
	for node := range ast.Preorder(body) {
		switch node := node.(type) {
		case *ast.AssignStmt:
			harmless[node.Lhs[0]] = true
			if c.calls(node.Rhs[0], "context", "WithTimeout", "WithDeadline", "WithCancel", "WithoutCancel") {
				parent := ast.Unparen(node.Rhs[0]).(*ast.CallExpr).Args[0]
				name, _ := node.Lhs[0].(*ast.Ident)
				// Only := is sure to assign a variable that no other function sees.
				derived, isNew := c.TypesInfo.Defs[name].(*types.Var)
				harmless[parent] = isUse(parent) && (isUse(node.Lhs[0]) || isNew && c.staysIn(derived, body, seen))
			}
		case *ast.SelectorExpr:
			harmless[node.X] = node.Sel.Name != "Value"
		case *ast.CallExpr:
			isSink := slices.ContainsFunc(contextSinks, func(path string) bool { return c.calls(node, path) })
			for i, argument := range node.Args {
				if isUse(argument) && !harmless[argument] {
					harmless[argument] = isSink || c.ignoresContext(node.Fun, i, seen)
				}
			}
		case *ast.Ident:
			if isUse(node) && !harmless[node] {
				return false
			}
		}
	}
	return true
}

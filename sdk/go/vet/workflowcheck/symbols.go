package workflowcheck

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/types/typeutil"
)

const sdk = "assent.example/assent"

// The functions that get a flow, and record nothing.
var stepless = map[string]bool{"GID": true, "Logger": true, "Handled": true, "Now": true, "Random": true, "ScheduledTime": true, "Set": true, "Select": true, "All": true, "AsCompleted": true}

func isSDK(pkg *types.Package) bool {
	return pkg != nil && pkg.Path() == durable
}

func namedOf(t types.Type) *types.TypeName {
	if pointer, ok := types.Unalias(t).(*types.Pointer); ok {
		t = pointer.Elem()
	}
	if named, ok := types.Unalias(t).(*types.Named); ok && named.Obj().Pkg() != nil {
		return named.Obj()
	}
	return nil
}

func fullNameOf(t types.Type) string {
	if name := namedOf(t); name != nil {
		return name.Pkg().Path() + "." + name.Name()
	}
	return ""
}

func isFlow(t types.Type) bool {
	name := namedOf(t)
	return name != nil && name.Name() == "Flow" && isSDK(name.Pkg())
}

func isContext(t types.Type) bool {
	name := namedOf(t)
	return name != nil && name.Name() == "Context" && name.Pkg().Path() == "context"
}

func isLogging(callee types.Object) bool {
	function, ok := callee.(*types.Func)
	if !ok || function.Pkg() == nil {
		return false
	}
	path := function.Pkg().Path()
	return path == "log" || path == "log/slog" || (path == "fmt" && strings.HasPrefix(function.Name(), "Print"))
}

// isRandom leaves out generators that the program seeds itself.
func isRandom(function *types.Func) bool {
	if function.Signature().Recv() != nil {
		return false
	}
	switch name := function.Name(); function.Pkg().Path() {
	case "math/rand", "math/rand/v2":
		return !strings.HasPrefix(name, "New")
	case "crypto/rand":
		return true
	case "github.com/google/uuid":
		return slices.Contains([]string{"New", "NewString", "NewRandom", "NewUUID", "NewV6", "NewV7"}, name)
	case sdk:
		return name == "NewGID"
	}
	return false
}

func functionOf(node ast.Node) (*ast.FuncType, *ast.BlockStmt) {
	switch node := node.(type) {
	case *ast.FuncDecl:
		return node.Type, node.Body
	case *ast.FuncLit:
		return node.Type, node.Body
	}
	return nil, nil
}

// assignmentOf returns both sides of an assignment or of a declaration of variables.
func assignmentOf(node ast.Node) (targets, values []ast.Expr) {
	switch node := node.(type) {
	case *ast.AssignStmt:
		return node.Lhs, node.Rhs
	case *ast.ValueSpec:
		for _, name := range node.Names {
			targets = append(targets, name)
		}
		return targets, node.Values
	}
	return nil, nil
}

// bodyOf returns the body of a closure, or of a function or method of this package, or nil.
func (c *checker) bodyOf(function ast.Expr) *ast.BlockStmt {
	switch function := ast.Unparen(function).(type) {
	case *ast.FuncLit:
		return function.Body
	case *ast.Ident:
		return c.bodies[c.TypesInfo.Uses[function]]
	case *ast.SelectorExpr:
		return c.bodyOf(function.Sel)
	}
	return nil
}

// isDeclaredIn holds for the parameters, results and local variables of the body's function, but not for its receiver.
func (c *checker) isDeclaredIn(variable types.Object, body *ast.BlockStmt) bool {
	return c.parameters[body].Pos() <= variable.Pos() && variable.Pos() < body.End()
}

func (c *checker) hasParameter(signature *ast.FuncType, matches func(types.Type) bool) bool {
	return slices.ContainsFunc(signature.Params.List, func(field *ast.Field) bool { return matches(c.TypesInfo.TypeOf(field.Type)) })
}

// callee is a function, a variable or a builtin, and nil for a conversion or an expression.
func (c *checker) callee(call *ast.CallExpr) types.Object {
	callee := typeutil.Callee(c.TypesInfo, call)
	if function, ok := callee.(*types.Func); ok {
		return function.Origin()
	}
	return callee
}

// calls reports whether the expression calls a function of this package, with one of the names if there are any.
func (c *checker) calls(expr ast.Expr, path string, names ...string) bool {
	call, ok := ast.Unparen(expr).(*ast.CallExpr)
	if !ok {
		return false
	}
	callee := c.callee(call)
	return callee != nil && callee.Pkg() != nil && callee.Pkg().Path() == path && (names == nil || slices.Contains(names, callee.Name()))
}

func (c *checker) callsSDK(expr ast.Expr, names ...string) bool {
	return c.calls(expr, durable, names...)
}

func (c *checker) passesFlow(call *ast.CallExpr) bool {
	operands := call.Args
	if method, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr); ok {
		operands = append([]ast.Expr{method.X}, operands...)
	}
	return slices.ContainsFunc(operands, func(operand ast.Expr) bool { return isFlow(c.TypesInfo.TypeOf(operand)) })
}

// variableOf returns the variable that an expression such as a.b[i] begins with, or nil.
func (c *checker) variableOf(expr ast.Expr) types.Object {
	switch expr := ast.Unparen(expr).(type) {
	case *ast.Ident:
		if variable, ok := c.TypesInfo.ObjectOf(expr).(*types.Var); ok {
			return variable
		}
	case *ast.SelectorExpr:
		if c.TypesInfo.Selections[expr] == nil { // It begins with a package's name.
			return c.variableOf(expr.Sel)
		}
		return c.variableOf(expr.X)
	case *ast.StarExpr:
		return c.variableOf(expr.X)
	case *ast.IndexExpr:
		return c.variableOf(expr.X)
	}
	return nil
}

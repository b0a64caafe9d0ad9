// Package workflowcheck has the analyzer of assent-vet, also for a driver of your own.
package workflowcheck

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"

	"golang.org/x/tools/go/analysis"
)

const ignoreComment = "//assent:ignore"

// Analyzer checks the workflow code of package durable, and the calls of barriers.
var Analyzer = &analysis.Analyzer{
	Name: "workflowcheck",
	Doc: `find code that a workflow cannot replay, and work that escapes a barrier

Workflow code is a function with a *Flow as a parameter, the closures in it, and
the functions of its package that it calls. The code of steps and compensations
is not. The analyzer reports ranges over maps whose order matters, clocks, random
numbers, SQL, goroutines, deferred steps, dropped errors of steps, values that
JSON would empty, steps that use the flow or assign
to the function's variables, and compensations that use a named result or what a
deferred call has closed. In any code, it reports a barrier whose error is dropped
or compared with ==, or whose function uses a database handle from outside, and a step or a handler
that cannot reach the key or the barrier that it needs, a keyed call without an outcome, and a random
gid in code that is repeated. The comment
` + ignoreComment + ` silences its own line and the next.`,
	Run: run,
}

type checker struct {
	*analysis.Pass
	// bodies has the package's functions, and the variables that are defined as a closure.
	bodies map[types.Object]*ast.BlockStmt
	// parameters has those of each body's function.
	parameters map[*ast.BlockStmt]*ast.FieldList
	// results has the calls whose result is assigned to a variable.
	results map[types.Object][]*ast.CallExpr
	// outside has the bodies that the SDK runs as a step or a compensation.
	outside map[*ast.BlockStmt]bool
	// handed has the closures whose caller is unknown.
	handed  map[*ast.BlockStmt]bool
	visited map[*ast.BlockStmt]bool
	silent  map[token.Position]bool
	// reported keeps code that is reached twice from being reported twice.
	reported map[finding]bool
}

type finding struct {
	at     token.Pos
	format string
}

func run(pass *analysis.Pass) (any, error) {
	c := &checker{
		Pass:       pass,
		bodies:     map[types.Object]*ast.BlockStmt{},
		parameters: map[*ast.BlockStmt]*ast.FieldList{},
		results:    map[types.Object][]*ast.CallExpr{},
		outside:    map[*ast.BlockStmt]bool{},
		handed:     map[*ast.BlockStmt]bool{},
		visited:    map[*ast.BlockStmt]bool{},
		silent:     map[token.Position]bool{},
		reported:   map[finding]bool{},
	}
	if isSDK(pass.Pkg) {
		return nil, nil
	}
	for _, file := range pass.Files {
		c.index(file)
	}
	for _, file := range pass.Files {
		c.indexHandedClosures(file)
	}
	for _, file := range pass.Files {
		for node := range ast.Preorder(file) {
			if signature, body := functionOf(node); body != nil && c.hasParameter(signature, isFlow) {
				c.checkBody(body)
				c.checkCompensations(signature, body)
				c.checkAssignments(body)
			}
			if call, ok := node.(*ast.CallExpr); ok && c.callsBarrier(call) {
				c.checkBarrier(call)
			}
			c.checkBarrierErrors(node)
			c.checkComparisons(node)
			c.checkRepeats(node)
			c.checkOutcomes(node)
			c.checkGIDs(node)
			c.checkStepCode(node)
			c.checkValues(node)
		}
	}
	return nil, nil
}

func (c *checker) index(file *ast.File) {
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if at := c.Fset.Position(comment.Pos()); strings.HasPrefix(comment.Text, ignoreComment) {
				c.silent[token.Position{Filename: at.Filename, Line: at.Line}] = true
				c.silent[token.Position{Filename: at.Filename, Line: at.Line + 1}] = true
			}
		}
	}
	define := func(name, value ast.Expr) {
		id, isName := name.(*ast.Ident)
		if !isName || id.Name == "_" {
			return
		}
		switch variable := c.TypesInfo.ObjectOf(id); value := value.(type) {
		case *ast.FuncLit:
			c.bodies[variable] = value.Body
		case *ast.CallExpr:
			c.results[variable] = append(c.results[variable], value)
		}
	}
	for node := range ast.Preorder(file) {
		targets, values := assignmentOf(node)
		for i, value := range values {
			define(targets[i], value)
		}
		switch node := node.(type) {
		case *ast.FuncDecl:
			c.bodies[c.TypesInfo.Defs[node.Name]] = node.Body
			c.parameters[node.Body] = node.Type.Params
		case *ast.FuncLit:
			c.parameters[node.Body] = node.Type.Params
			// Workflow code has no context, and the code of a step always has one.
			c.outside[node.Body] = c.hasParameter(node.Type, isContext)
		}
	}
}

func (c *checker) report(node ast.Node, format string, args ...any) {
	at, found := c.Fset.Position(node.Pos()), finding{node.Pos(), format}
	if !c.silent[token.Position{Filename: at.Filename, Line: at.Line}] && !c.reported[found] {
		c.reported[found] = true
		c.Reportf(node.Pos(), format, args...)
	}
}

// inspect visits what runs in the workflow's goroutine, without following calls.
func (c *checker) inspect(root ast.Node, visit func(ast.Node) bool) {
	ast.Inspect(root, func(node ast.Node) bool {
		if closure, ok := node.(*ast.FuncLit); ok && (c.outside[closure.Body] || c.handed[closure.Body]) {
			return false
		}
		return node != nil && visit(node)
	})
}

func (c *checker) checkBody(body *ast.BlockStmt) {
	if body == nil || c.visited[body] {
		return
	}
	c.visited[body] = true
	c.inspect(body, func(node ast.Node) bool {
		c.checkStepErrors(node)
		switch node := node.(type) {
		case *ast.FuncLit:
			c.checkBody(node.Body)
			return false
		case *ast.GoStmt:
			c.report(node, "a goroutine in workflow code is not replayed: use futures, or start it in a step")
			return false
		case *ast.DeferStmt:
			if c.takesStep(node.Call, map[*ast.BlockStmt]bool{}) {
				c.report(node, "a deferred step does not run when the workflow is cancelled or a step uses up its attempts: use a compensation or flow.OnRollback")
			}
		case *ast.RangeStmt:
			c.checkRange(node, body)
		case *ast.CallExpr:
			// What is only logged decides nothing.
			if isLogging(c.callee(node)) {
				return false
			}
			c.checkCall(node)
			c.checkBody(c.bodies[c.callee(node)])
		}
		return true
	})
}

func (c *checker) checkCall(call *ast.CallExpr) {
	function, ok := c.callee(call).(*types.Func)
	if !ok || function.Pkg() == nil {
		return
	}
	switch name := function.FullName(); name {
	case "time.Now", "time.Since", "time.Until":
		c.report(call, "%s differs in a replay: use flow.Now", name)
	case "time.Sleep", "time.After", "time.AfterFunc", "time.Tick", "time.NewTimer", "time.NewTicker":
		c.report(call, "%s is not durable: use flow.Sleep or flow.Timer", name)
	case "(*sync.WaitGroup).Go", "(*golang.org/x/sync/errgroup.Group).Go", "(*golang.org/x/sync/errgroup.Group).TryGo":
		c.report(call, "a goroutine in workflow code is not replayed: use futures, or start it in a step")
	default:
		if runsSQL(function) {
			c.report(call, "a statement in workflow code runs again in every replay: move it into a step")
		}
		if isRandom(function) {
			c.report(call, "%s.%s differs in a replay: use flow.Random, or call it in a step", function.Pkg().Name(), function.Name())
		}
	}
}

// takesStep follows the calls of the package's own functions. Another package's function is taken to do so if it
// gets the flow.
func (c *checker) takesStep(root ast.Node, seen map[*ast.BlockStmt]bool) (takes bool) {
	c.inspect(root, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok {
			callee := c.callee(call)
			if body := c.bodies[callee]; body != nil && !seen[body] {
				seen[body] = true
				takes = takes || c.takesStep(body, seen)
			} else if body == nil && c.passesFlow(call) {
				takes = takes || callee == nil || !isSDK(callee.Pkg()) || !stepless[callee.Name()]
			}
		}
		return !takes
	})
	return takes
}

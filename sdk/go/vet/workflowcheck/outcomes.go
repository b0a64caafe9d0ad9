package workflowcheck

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// checkOutcomes looks for a call with an idempotency key that does not say what its success looks like. A worker would
// report that only when a workflow comes to the step.
func (c *checker) checkOutcomes(node ast.Node) {
	call, ok := node.(*ast.CallExpr)
	if !ok || !c.callsSDK(call, "Call", "CallAsync") || strings.HasSuffix(c.Fset.Position(call.Pos()).Filename, "_test.go") {
		return
	}
	// The effect is the last parameter before the options.
	at := c.callee(call).Type().(*types.Signature).Params().Len() - 2
	if at >= len(call.Args) {
		return
	}
	effect, options := call.Args[at], call.Args[at+1:]
	if !slices.ContainsFunc(options, func(o ast.Expr) bool { return c.hasType(o, "Idempotency") || c.hasType(o, "CallIdempotency") }) {
		return
	}
	if !slices.ContainsFunc(options, c.mayBeOutcome) {
		c.report(call, "the call has an idempotency key, so it must say what its success looks like: add durable.Outcome, or durable.SuccessAny2xx() if its response has no such field")
	}
	literal, isLiteral := ast.Unparen(effect).(*ast.CompositeLit)
	if c.hasType(effect, "URLCompensation") || isLiteral && c.hasType(effect, "Compensation") && !slices.ContainsFunc(literal.Elts, mayBeOutcomeField) {
		c.report(effect, "the compensation has an idempotency key, so it must say what its success looks like: make it a Compensation with Outcome, or with SuccessAny2xx if its response has no such field")
	}
}

// mayBeOutcome also holds for an option that is not made in place.
func (c *checker) mayBeOutcome(option ast.Expr) bool {
	if c.callsSDK(option) {
		return c.callsSDK(option, "Outcome", "SuccessAny2xx")
	}
	_, isStruct := c.TypesInfo.TypeOf(option).Underlying().(*types.Struct)
	return !isStruct
}

func mayBeOutcomeField(element ast.Expr) bool {
	field, isKeyed := element.(*ast.KeyValueExpr)
	return !isKeyed || slices.Contains([]string{"Outcome", "SuccessAny2xx"}, types.ExprString(field.Key))
}

package workflowcheck

import (
	"go/ast"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// checkValues looks at the types of inputs, results, signals and payloads.
func (c *checker) checkValues(node ast.Node) {
	var all []types.Type
	switch node := node.(type) {
	case *ast.Ident:
		if function, ok := c.TypesInfo.Uses[node].(*types.Func); ok && isSDK(function.Pkg()) {
			all = slices.Collect(c.TypesInfo.Instances[node].TypeArgs.Types())
		}
	case *ast.CallExpr:
		if c.callsSDK(node, "Call", "CallAsync", "CallOnRollback", "CompensateAt") {
			for _, argument := range node.Args {
				all = append(all, c.TypesInfo.TypeOf(argument))
			}
		}
	}
	for _, t := range all {
		if found := c.opaqueIn(t, map[types.Type]bool{}); found != nil {
			c.report(node, `%s has no exported fields, so JSON loses its content: give it MarshalJSON and UnmarshalJSON, or tag the field json:"-"`, found.Name())
		}
	}
}

// opaqueIn returns a struct that JSON writes as {}, such as "type Amount decimal.Decimal", or nil. It skips the types
// of other modules, which the user cannot change.
func (c *checker) opaqueIn(t types.Type, seen map[types.Type]bool) *types.TypeName {
	name := namedOf(t)
	if seen[t] || name != nil && !c.isOwn(name.Pkg()) || slices.ContainsFunc([]string{"MarshalJSON", "MarshalText", "ProtoMessage"}, func(method string) bool {
		found, _, _ := types.LookupFieldOrMethod(t, true, nil, method)
		return found != nil
	}) {
		return nil
	}
	seen[t] = true
	switch t := t.Underlying().(type) {
	case interface{ Elem() types.Type }:
		return c.opaqueIn(t.Elem(), seen)
	case *types.Struct:
		isOpaque := t.NumFields() > 0
		for i := range t.NumFields() {
			if field := t.Field(i); field.Exported() || field.Embedded() {
				if isOpaque = false; reflect.StructTag(t.Tag(i)).Get("json") == "-" {
					continue
				}
				if found := c.opaqueIn(field.Type(), seen); found != nil {
					return found
				}
			}
		}
		if isOpaque {
			return name
		}
	}
	return nil
}

func (c *checker) isOwn(pkg *types.Package) bool {
	return pkg == c.Pkg || !isSDK(pkg) && c.Module != nil && strings.HasPrefix(pkg.Path()+"/", c.Module.Path+"/")
}

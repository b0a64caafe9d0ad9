package workflowcheck

import (
	"go/ast"
	"go/types"
	"slices"
)

const gormDB = "gorm.io/gorm.DB"

var handles = []string{
	"database/sql.DB", "database/sql.Conn", gormDB, "github.com/jmoiron/sqlx.DB", "github.com/jmoiron/sqlx.Conn",
	"github.com/jackc/pgx/v5.Conn", "github.com/jackc/pgx/v5/pgxpool.Pool", "github.com/jackc/pgx/v5/pgxpool.Conn",
}

// The methods of handles that run no statement.
var statementless = []string{"BindNamed", "Config", "Driver", "DriverName", "Rebind", "Stat", "Stats"}

func isHandle(t types.Type) bool { return slices.Contains(handles, fullNameOf(t)) }

func (c *checker) callsBarrier(call *ast.CallExpr) bool {
	return c.calls(call, sdk+"/barrier", "Call", "Remember", "Undo") || c.commitsToOutbox(call)
}

func (c *checker) commitsToOutbox(call *ast.CallExpr) bool {
	return c.calls(call, sdk+"/barrier", "SendOnCommit", "StartOnCommit") || c.calls(call, durable, "StartOnCommit")
}

// checkBarrier looks for work that would stand although the barrier's transaction is rolled back. It follows no calls,
// because a helper may choose between a transaction and the database.
func (c *checker) checkBarrier(call *ast.CallExpr) {
	// Only options, which are no functions, can follow the function.
	at := slices.IndexFunc(call.Args, func(argument ast.Expr) bool {
		_, isCode := c.TypesInfo.TypeOf(argument).Underlying().(*types.Signature)
		return isCode
	})
	if at < 0 {
		return
	}
	body := c.bodyOf(call.Args[at])
	if body == nil {
		return
	}
	transaction := "the function's first parameter"
	if names := c.parameters[body].List[0].Names; len(names) > 0 && names[0].Name != "_" {
		transaction = names[0].Name
	}
	// These are the expressions that the function has assigned to, perhaps a session of its transaction.
	assigned := map[string]bool{}
	accepted := map[ast.Node]bool{}
	check := func(handle ast.Expr) {
		name, variable := types.ExprString(handle), c.variableOf(handle)
		if variable != nil && !c.isDeclaredIn(variable, body) && !assigned[name] {
			c.report(handle, "%s is outside the barrier's transaction, so its work is not rolled back and may be repeated: use %s", name, transaction)
		}
	}
	ast.Inspect(body, func(node ast.Node) bool {
		if accepted[node] {
			return false
		}
		switch node := node.(type) {
		case *ast.AssignStmt:
			for _, target := range node.Lhs {
				accepted[target] = true
				assigned[types.ExprString(target)] = true
			}
		case *ast.BinaryExpr:
			accepted[node.X], accepted[node.Y] = isHandle(c.TypesInfo.TypeOf(node.X)), isHandle(c.TypesInfo.TypeOf(node.Y))
		case *ast.KeyValueExpr:
			accepted[node.Key] = true
		case *ast.CallExpr:
			if c.calls(node, sdk+"/barrier/gormbarrier", "Outside") {
				return false
			}
			// A nested barrier's function is checked on its own. GORM only takes the text of a subquery.
			for _, argument := range node.Args {
				_, isClosure := argument.(*ast.FuncLit)
				accepted[argument] = (isClosure && c.callsBarrier(node)) ||
					(c.calls(node, "gorm.io/gorm") && fullNameOf(c.TypesInfo.TypeOf(argument)) == gormDB)
			}
		case *ast.Ident:
			if isHandle(c.TypesInfo.TypeOf(node)) {
				check(node)
			}
		case *ast.SelectorExpr:
			accepted[node.Sel] = true
			method, isMethod := c.TypesInfo.Uses[node.Sel].(*types.Func)
			switch {
			case c.variableOf(node) == nil:
				// It begins with a call, which may use a handle.
			case isHandle(c.TypesInfo.TypeOf(node)):
				check(node)
				return false
			case isMethod && method.Signature().Recv() != nil && isHandle(method.Signature().Recv().Type()):
				// The receiver's type also finds a handle that is embedded.
				if !slices.Contains(statementless, method.Name()) {
					check(node.X)
				}
				return false
			default:
				return false
			}
		case *ast.IndexExpr:
			if isHandle(c.TypesInfo.TypeOf(node)) {
				check(node)
			}
		}
		return true
	})
}

package archtest

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
)

// statusName matches the names of variables that hold the error or the success of a call.
var statusName = regexp.MustCompile(`^(err|ok|found)$|(Err|Error|OK)$`)

// checkHeaders reports side effects in the headers of if and switch statements, where they look conditional.
func checkHeaders(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			var header ast.Stmt
			switch n := n.(type) {
			case *ast.IfStmt:
				header = n.Init
			case *ast.SwitchStmt:
				header = n.Init
			case *ast.TypeSwitchStmt:
				header = n.Init
			}
			if header != nil && !isPlainHeader(header) {
				report(file, header.Pos(), "side effect in an if or switch header: give it its own line")
			}
			return true
		})
	}
}

// isPlainHeader reports whether a statement is a declaration, or assigns the results of one expression of which the
// last is a status.
func isPlainHeader(header ast.Stmt) bool {
	assignment, ok := header.(*ast.AssignStmt)
	if !ok {
		return false
	}
	if assignment.Tok == token.DEFINE {
		return true
	}
	if assignment.Tok != token.ASSIGN || len(assignment.Rhs) > 1 {
		return false
	}
	switch last := assignment.Lhs[len(assignment.Lhs)-1].(type) {
	case *ast.Ident:
		return statusName.MatchString(last.Name)
	case *ast.SelectorExpr:
		return statusName.MatchString(last.Sel.Name)
	}
	return false
}

// checkAssignments reports assignments of three or more expressions outside test files, except rotations.
func checkAssignments(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		if file.Test {
			continue
		}
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			if assignment, ok := n.(*ast.AssignStmt); ok && len(assignment.Rhs) > 2 && !isRotation(assignment) {
				report(file, n.Pos(), "assignment of %d values: give each its own line", len(assignment.Rhs))
			}
			return true
		})
	}
}

// isRotation reports whether an assignment only exchanges the values of its variables.
func isRotation(assignment *ast.AssignStmt) bool {
	for _, value := range assignment.Rhs {
		source, ok := value.(*ast.Ident)
		if !ok {
			return false
		}
		assigned := slices.ContainsFunc(assignment.Lhs, func(e ast.Expr) bool {
			target, ok := e.(*ast.Ident)
			return ok && target.Name == source.Name
		})
		if !assigned {
			return false
		}
	}
	return true
}

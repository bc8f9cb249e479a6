package archtest

import (
	"go/ast"
	"go/token"
	"slices"
)

// providers are the functions that register a method for calls between nodes. Their second argument is its name.
var providers = []string{"Provide", "ProvideOnQueue", "define"}

// checkMethodNames reports two methods with one name. The later one would receive the calls of both, but only from
// other nodes, so tests of small clusters need not notice it.
func checkMethodNames(m *Module, report func(*File, token.Pos, string, ...any)) {
	declared := map[string]string{} // the file of each name
	for _, file := range m.Files {
		if file.Test {
			continue
		}
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) < 2 || !slices.Contains(providers, calledName(call)) {
				return true
			}
			for _, name := range stringLiterals(call.Args[1]) {
				if first, taken := declared[name.Value]; taken {
					report(file, name.Pos(), "method %s is also provided in %s", name.Value, first)
				}
				declared[name.Value] = file.Name
			}
			return true
		})
	}
}

package archtest

import (
	"go/ast"
	"go/token"
)

// checkAppends reports product code above the service layer that names the type rocketcore.Append, as it must to make
// a value of it. Such code would store records without the rules that service/produce applies.
func checkAppends(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		if file.Test || withinAny(file.Dir, []string{"service", "rocketcore", "test"}) {
			continue
		}
		for _, i := range file.Imports {
			if i.Path != m.Path+"/rocketcore" {
				continue
			}
			if i.Name == "." {
				report(file, i.pos, "a dot import of rocketcore can hide an append")
			}
			ast.Inspect(file.syntax, func(n ast.Node) bool {
				// A Preparation embeds an Append, whose fields can be set without naming it.
				if name := selects(n, i.Name); name == "Append" || name == "Preparation" {
					report(file, n.Pos(), "rocketcore.%s outside the service layer: use service/produce", name)
				}
				return true
			})
		}
	}
}

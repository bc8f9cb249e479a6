package archtest

import (
	"go/ast"
	"go/token"
)

// checkLeaderTasks reports code above the engine that follows a shard's leadership without service/leader. It matches
// calls by name. The broker may follow the metadata quorum through its log, and the coordinators their slots.
func checkLeaderTasks(m *Module, report func(*File, token.Pos, string, ...any)) {
	above := []string{"service", "kafkacompat", "rocketcompat", "mqttcompat", "registry", "mirror", "admin", "broker"}
	for _, file := range m.Files {
		if file.Test || file.Dir == "service/leader" || !withinAny(file.Dir, above) {
			continue
		}
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			receiver, method := methodCall(n)
			_, through := methodCall(receiver)
			followsQuorum := through == "Log" && within(file.Dir, "broker")
			followsSlots := through == "Slots" && file.Dir == "service/coordinator"
			if method == "Lead" && !followsQuorum && !followsSlots {
				report(file, n.Pos(), "Lead: the tasks of a shard's leader run on service/leader")
			}
			return true
		})
	}
}

// methodCall returns x and "M" for a call x.M(...), and otherwise nil and "".
func methodCall(n ast.Node) (receiver ast.Node, method string) {
	if call, ok := n.(*ast.CallExpr); ok {
		if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
			return selector.X, selector.Sel.Name
		}
	}
	return nil, ""
}

package archtest

import (
	"go/ast"
	"go/token"
	"path"
	"strings"
)

// belowBroker lists the components that broker may import.
var belowBroker = []string{
	"kafkacompat", "rocketcompat", "mqttcompat", "registry", "mirror", "service", "protocol", "rocketcore", "kraft",
	"raftlog", "internal",
}

// allowedImports defines the layering: a package in the key's component may import its own component and the listed
// ones. Imports point downward. An upward call goes through an interface of the lower package that broker or a front
// implements.
var allowedImports = map[string][]string{
	"admin/httpapi": {"admin", "broker", "service", "protocol", "rocketcore/message", "kraft", "internal"},
	"admin":         {"registry/schemasync", "service/filter/sql92", "protocol", "rocketcore", "kraft", "internal"},
	"cmd/duolog": {
		"admin", "broker", "protocol", "rocketcore", "kraft", "raftlog", "internal", "registry/schemasync",
	},
	"broker":       belowBroker,
	"kafkacompat":  {"service", "protocol", "rocketcore", "kraft", "internal"},
	"rocketcompat": {"service", "protocol", "rocketcore", "kraft", "internal"},
	"mqttcompat":   {"service", "protocol", "rocketcore", "kraft", "internal"},
	"mirror":       {"registry/schemasync", "service", "protocol", "rocketcore", "kraft", "internal"},
	"service":      {"rocketcore", "kraft", "internal"}, // no wire types
	// The gRPC front shares the client registry with the remoting front, and does not call that front.
	"rocketcompat/grpcapi": {
		"rocketcompat/clients", "rocketcompat/translate", "service", "protocol", "rocketcore", "kraft", "internal",
	},
	"admin/console":       {"internal"},
	"registry":            {"service", "kraft", "internal"},
	"registry/schemasync": {"kraft/image", "internal"},
	"rocketcore":          {"raftlog", "internal"},
	"kraft":               {"raftlog", "internal"},
	"raftlog":             {"internal"},
	"protocol":            {"internal"},
	"internal":            {},
	"cmd/release":         {"internal/buildinfo", "internal/testing"}, // release packaging
	"examples":            {},                                         // user code
	".":                   {"broker", "internal"},                     // the root package, an embedded broker
	"test":                append([]string{"cmd/duolog", "admin", "broker"}, belowBroker...),
}

// componentOf returns the component that a directory belongs to.
func componentOf(dir string) (string, bool) {
	if dir == "." {
		return dir, true
	}
	for ; dir != "."; dir = path.Dir(dir) { // the longest match wins
		if _, ok := allowedImports[dir]; ok {
			return dir, true
		}
	}
	return "", false
}

// checkImports enforces the layering, also in tests: a test that needs a higher layer belongs under test/.
func checkImports(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		component, known := componentOf(file.Dir)
		if !known {
			report(file, file.syntax.Package, "%s belongs to no component", file.Dir)
			continue
		}
		for _, i := range file.Imports {
			dir, own := strings.CutPrefix(i.Path, m.Path+"/")
			if own && !within(dir, component) && !withinAny(dir, allowedImports[component]) {
				report(file, i.pos, "%s may not import %s", component, dir)
			}
		}
	}
}

// checkPlacement reports reads of a partition's shard or broker-local id in a front or a service other than the router.
func checkPlacement(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		if file.Test || file.Dir == "service/route" ||
			!withinAny(file.Dir, []string{"service", "kafkacompat", "rocketcompat", "mqttcompat", "admin/httpapi"}) {
			continue
		}
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			field, ok := n.(*ast.SelectorExpr)
			if !ok || field.Sel.Name != "Shard" && field.Sel.Name != "LocalID" {
				return true
			}
			if element, ok := field.X.(*ast.IndexExpr); ok {
				if list, ok := element.X.(*ast.SelectorExpr); ok && list.Sel.Name == "Queues" {
					report(file, field.Pos(), "placement is read outside service/route")
				}
			}
			return true
		})
	}
}

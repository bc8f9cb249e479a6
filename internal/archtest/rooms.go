package archtest

import (
	"go/token"
	"strings"
)

// belowBroker lists the components that broker may import.
var everything = []string{"kafkacompat", "rocketcompat", "console", "protocol", "rocketcore", "kraft", "raftlog", "internal"}

// allowedImports defines the layering: a package in the key's component may import its own component and the listed
// ones. Imports point downward. An upward call goes through an interface of the lower package that broker or a front
// implements.
var rooms = map[string][]string{
	"httpapi":      {"admin", "broker", "protocol", "kraft", "internal"},
	"admin":        {"protocol", "rocketcore", "kraft", "internal"},
	"cmd/duolog":   {"httpapi", "console", "admin", "broker", "protocol", "rocketcore", "kraft", "raftlog", "internal"},
	"broker":       everything,
	"kafkacompat":  {"protocol", "rocketcore", "kraft", "internal"},
	"rocketcompat": {"protocol", "rocketcore", "kraft", "internal"},
	"console":      {"internal"},
	"rocketcore":   {"raftlog", "internal"},
	"kraft":        {"raftlog", "internal"},
	"raftlog":      {"internal"},
	"protocol":     {"internal"},
	"internal":     {},
	"release":      {"internal/buildinfo"}, // release packaging
	"examples":     {},                     // user code
	".":            {"broker", "internal"}, // the root package, an embedded broker
	"test":         append([]string{"cmd/duolog", "httpapi", "admin", "broker"}, everything...),
}

// componentOf returns the component that a directory belongs to.
func room(dir string) (string, bool) {
	if dir == "." {
		return dir, true
	}
	for name := range rooms {
		if within(dir, name) {
			return name, true
		}
	}
	return "", false
}

// checkImports enforces the layering, also in tests: a test that needs a higher layer belongs under test/.
func checkRooms(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		home, known := room(file.Dir)
		if !known {
			report(file, file.syntax.Package, "%s belongs to no component", file.Dir)
			continue
		}
		for _, i := range file.Imports {
			dir, own := strings.CutPrefix(i.Path, m.Path+"/")
			if own && !within(dir, home) && !withinAny(dir, rooms[home]) {
				report(file, i.pos, "%s may not import %s", home, dir)
			}
		}
	}
}

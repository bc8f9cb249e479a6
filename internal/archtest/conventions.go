package archtest

import (
	"go/ast"
	"go/token"
	"path"
	"slices"
	"strings"
)

// bubbles is the package whose Test function runs a test in virtual time.
const bubbles = "internal/testing/bubble"

// checkSleeps finds tests that sleep in real time. Inside bubble.Test, time is virtual and sleeping advances it; a
// helper that sleeps must be passed time.Sleep from there.
func checkSleeps(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		if !file.Test {
			continue
		}
		clock := file.localName("time")
		bubble := file.localName(m.Path + "/" + bubbles)
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && selects(call.Fun, bubble) == "Test" {
				return false
			}
			if selects(n, clock) == "Sleep" {
				report(file, n.Pos(), "time.Sleep in a test: wait for an event, or use "+bubbles)
			}
			return true
		})
	}
}

// checkBubbles finds direct uses of synctest.Test, which can crash the race detector.
func checkBubbles(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		virtual := file.localName("testing/synctest")
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			if selects(n, virtual) == "Test" && file.Dir != bubbles {
				report(file, n.Pos(), "synctest.Test: use %s, which avoids a race detector crash", bubbles)
			}
			return true
		})
	}
}

// checkSkips finds tests that can be skipped unnoticed.
func checkSkips(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		receivers := testingParameters(file)
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			for _, name := range receivers {
				if skip := selects(n, name); skip == "Skip" || skip == "Skipf" || skip == "SkipNow" {
					report(file, n.Pos(), "%s.%s: tests must not be skipped", name, skip)
				}
			}
			return true
		})
	}
}

// testingParameters returns the names of parameters of the types testing.T, B, F and TB.
func testingParameters(file *File) []string {
	pkg := file.localName("testing")
	var names []string
	ast.Inspect(file.syntax, func(n ast.Node) bool {
		field, ok := n.(*ast.Field)
		if !ok {
			return true
		}
		kind := ast.Node(field.Type)
		if star, ok := kind.(*ast.StarExpr); ok {
			kind = star.X
		}
		if slices.Contains([]string{"T", "B", "F", "TB"}, selects(kind, pkg)) {
			for _, name := range field.Names {
				names = append(names, name.Name)
			}
		}
		return true
	})
	slices.Sort(names)
	return slices.Compact(names)
}

// genericNames are names that do not describe the contents of a file or package.
var genericNames = []string{"util", "utils", "common", "helper", "helpers", "misc"}

// checkNames rejects generic words in file and directory names.
func checkNames(m *Module, report func(*File, token.Pos, string, ...any)) {
	for _, file := range m.Files {
		if file.Test {
			continue
		}
		name := strings.TrimSuffix(file.Name, ".go")
		for _, part := range strings.Split(name, "/") {
			for _, word := range strings.Split(part, "_") {
				if slices.Contains(genericNames, word) {
					report(file, file.syntax.Package,
						"%q is a generic name: move shared code to the package that owns the concept", part)
				}
			}
		}
	}
}

// checkComments requires a package comment in every package. In a test-only directory, any file may carry it.
func checkComments(m *Module, report func(*File, token.Pos, string, ...any)) {
	type state struct {
		first     *File
		hasSource bool
		commented bool
	}
	packages := map[string]*state{}
	for _, file := range m.Files {
		p := packages[file.Dir]
		if p == nil {
			p = &state{first: file}
			packages[file.Dir] = p
		}
		if !file.Test && !p.hasSource { // comments in test files no longer count
			p.first = file
			p.hasSource = true
			p.commented = false
		}
		if file.Test != p.hasSource && strings.TrimSpace(file.syntax.Doc.Text()) != "" {
			p.commented = true
		}
	}
	for dir, p := range packages {
		if !p.commented {
			report(p.first, p.first.syntax.Package, "package %s has no package comment", path.Base(dir))
		}
	}
}

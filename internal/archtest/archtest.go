// Package archtest enforces the structure of the source tree in tests: which component may import which, which packages
// may use a dependency, where files may be accessed, and a few conventions that no linter checks.
//
// Load parses the sources of all modules in the tree in process, so that go test tracks the files and never reuses a
// stale cached result. Check returns the violations. The rules are tables in components.go and owners.go, so an
// architecture change is visible in review.
//
//	module, err := archtest.Load(os.DirFS(root))
//	for _, finding := range module.Check() { ... }
//
// Types are not resolved: a call is identified by the name of the imported package, so a variable that shadows a
// package can mislead a check. testdata, vendor, node_modules and hidden directories are skipped.
package archtest

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Module holds the parsed sources of a Go module and its nested modules.
type Module struct {
	Path    string // module path from go.mod
	Files   []*File
	inner   []string // directories of the nested modules
	modFile string   // contents of go.mod
	fset    *token.FileSet
}

// File is one source file.
type File struct {
	Name    string // relative to the module's root, with slashes
	Dir     string // "." for the root
	Test    bool   // whether its name ends with _test.go
	Imports []Import
	syntax  *ast.File
}

// Import is one imported package.
type Import struct {
	Path string
	Name string // local name; by default the last path element that is not a version
	pos  token.Pos
}

// Finding is one rule violation.
type Finding struct {
	File string
	Line int
	Text string
}

func (f Finding) String() string { return fmt.Sprintf("%s:%d: %s", f.File, f.Line, f.Text) }

// Load parses all sources below root, which holds go.mod.
func Load(root fs.FS) (*Module, error) {
	goMod, err := fs.ReadFile(root, "go.mod")
	if err != nil {
		return nil, err
	}
	m := &Module{Path: modulePath(goMod), modFile: string(goMod), fset: token.NewFileSet()}
	if m.Path == "" {
		return nil, errors.New("go.mod has no module directive")
	}
	err = fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if ignored(name) {
				return fs.SkipDir
			}
			return nil
		}
		if entry.Name() == "go.mod" && name != "go.mod" {
			m.inner = append(m.inner, path.Dir(name))
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		source, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		return m.add(name, source)
	})
	return m, err
}

// ignored reports whether a directory is skipped, as it is by the go tool.
func ignored(dir string) bool {
	base := path.Base(dir)
	return base == "testdata" || base == "vendor" || base == "node_modules" ||
		dir != "." && (base[0] == '.' || base[0] == '_')
}

func modulePath(goMod []byte) string {
	lines := bufio.NewScanner(bytes.NewReader(goMod))
	for lines.Scan() {
		if name, found := strings.CutPrefix(lines.Text(), "module "); found {
			return strings.TrimSpace(name)
		}
	}
	return ""
}

func (m *Module) add(name string, source []byte) error {
	syntax, err := parser.ParseFile(m.fset, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	file := &File{Name: name, Dir: path.Dir(name), Test: strings.HasSuffix(name, "_test.go"), syntax: syntax}
	for _, spec := range syntax.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			return err
		}
		i := Import{Path: imported, Name: packageName(imported), pos: spec.Pos()}
		if spec.Name != nil {
			i.Name = spec.Name.Name
		}
		file.Imports = append(file.Imports, i)
	}
	m.Files = append(m.Files, file)
	return nil
}

// packageName guesses a package's name from its import path.
func packageName(imported string) string {
	base := path.Base(imported)
	if len(base) > 1 && base[0] == 'v' && strings.Trim(base[1:], "0123456789") == "" {
		base = path.Base(path.Dir(imported))
	}
	return base
}

// Check returns all violations, sorted by position.
func (m *Module) Check() []Finding {
	found := checkModFile(m)
	for _, rule := range []func(*Module, func(*File, token.Pos, string, ...any)){
		checkImports, checkOwners, checkFileCalls, checkSleeps, checkBubbles, checkSkips, checkNames, checkComments,
		checkLanguage, checkPlacement, checkLeaderTasks, checkRecordPrefixes, checkHeaders, checkAssignments,
		checkAppends, checkMethodNames,
	} {
		rule(m, func(file *File, at token.Pos, format string, args ...any) {
			found = append(found, Finding{file.Name, m.fset.Position(at).Line, fmt.Sprintf(format, args...)})
		})
	}
	slices.SortFunc(found, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Text, b.Text))
	})
	return found
}

// within reports whether a path equals prefix or is below it.
func within(name, prefix string) bool {
	return name == prefix || strings.HasPrefix(name, prefix+"/")
}

func withinAny(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return within(name, prefix) })
}

// localName returns the name under which a file imports a package, or "" if it has no import or a blank one.
func (f *File) localName(imported string) string {
	for _, i := range f.Imports {
		if i.Path == imported && i.Name != "_" {
			return i.Name
		}
	}
	return ""
}

// selects returns the selected name when the expression is pkg.Name, otherwise "".
func selects(n ast.Node, pkg string) string {
	selector, ok := n.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	if x, ok := selector.X.(*ast.Ident); ok && x.Name == pkg && pkg != "" {
		return selector.Sel.Name
	}
	return ""
}

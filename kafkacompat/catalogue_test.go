package kafkacompat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/manual/generated"
)

// lesson is one catalogue entry: a known interoperability problem between clients and a broker, stated as a rule, with
// the tests that enforce it.
type lesson struct {
	id   string // catalogue id; entries are in id order
	from string // source: repo#number, repo (request), a Kafka ticket, or a test of a client's suite
	rule string // one sentence
	// unserved describes the current response, if the rule concerns an unsupported feature.
	unserved string
	// tests names the test functions that check the rule, or the unserved response. Tests of other packages are
	// prefixed with their directory and a dot.
	tests []string
}

// source matches a valid lesson source.
var source = regexp.MustCompile(`^[\w.-]+/[\w.-]+(#\d+| \(\w+\))$|^KAFKA-\d+$|^(librdkafka|franz-go) test \w+$`)

// TestCatalogue checks that every lesson names existing tests, and that the documentation matches the lessons.
func TestCatalogue(t *testing.T) {
	known := map[string]map[string]bool{}
	for i, l := range lessons {
		if want := lessonID(i); l.id != want {
			t.Errorf("id is %s, want %s", l.id, want)
		}
		if len(l.tests) == 0 {
			t.Errorf("%s has no test: %s", l.id, l.rule)
		}
		if !strings.HasSuffix(l.rule, ".") || l.unserved != "" && !strings.HasSuffix(l.unserved, ".") {
			t.Errorf("%s does not end with a period: %s %s", l.id, l.rule, l.unserved)
		}
		for from := range strings.SplitSeq(l.from, ", ") {
			if !source.MatchString(from) {
				t.Errorf("%s comes from %q, which names no issue", l.id, from)
			}
		}
		for _, name := range l.tests {
			dir, test := splitTest(name)
			if known[dir] == nil {
				known[dir] = testsIn(t, dir)
			}
			if !known[dir][test] {
				t.Errorf("%s is held by %s, which does not exist in %s", l.id, test, dir)
			}
		}
	}
	if len(lessons) != goLessons+otherLessons {
		t.Errorf("there are %d lessons, the catalogue has %d", len(lessons), goLessons+otherLessons)
	}
	generated.Part(t, "lessons.md", "kafka lessons", lessonTable())
}

// The catalogue has two parts: problems of Go clients, and problems of all clients.
const goLessons, otherLessons = 4, 62

func lessonID(i int) string {
	if i < goLessons {
		return fmt.Sprint("G-", i+1)
	}
	return fmt.Sprint("I-", i-goLessons+1)
}

// splitTest splits a qualified test name into its directory, relative to the module root, and the function name.
func splitTest(name string) (dir, test string) {
	if i := strings.LastIndex(name, "."); i >= 0 {
		return name[:i], name[i+1:]
	}
	return "kafkacompat", name
}

// testsIn lists the tests and fuzz targets in a directory.
func testsIn(t *testing.T, dir string) map[string]bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("..", filepath.FromSlash(dir), "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	tests := map[string]bool{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil &&
				(strings.HasPrefix(f.Name.Name, "Test") || strings.HasPrefix(f.Name.Name, "Fuzz")) {
				tests[f.Name.Name] = true
			}
		}
	}
	return tests
}

func lessonTable() string {
	var b strings.Builder
	fmt.Fprint(&b, "| | Source | Rule | Tests |\n|---|---|---|---|\n")
	for _, l := range lessons {
		rule := l.rule
		if l.unserved != "" {
			rule += " *Not served yet:* " + l.unserved
		}
		held := make([]string, len(l.tests))
		for i, name := range l.tests {
			dir, test := splitTest(name)
			held[i] = fmt.Sprintf("`%s` (%s)", test, dir)
			if dir == "kafkacompat" {
				held[i] = fmt.Sprintf("`%s`", test)
			}
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", l.id, l.from, rule, strings.Join(held, ", "))
	}
	return b.String()
}

package system

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestDocumentedErrorsHaveTests checks that each row of docs/errors.md names an existing test in an HTML comment, and
// that the test's file contains the error message verbatim.
func TestDocumentedErrorsHaveTests(t *testing.T) {
	t.Parallel()
	const root = "../.."
	page, err := os.ReadFile(filepath.Join(root, "docs/errors.md"))
	must.OK(t, err)
	quoted, test := regexp.MustCompile("`([^`]+)`"),
		regexp.MustCompile("<!-- ([a-z0-9_/]+_test.go) (Test[A-Za-z0-9]+) -->$")
	concatenation := regexp.MustCompile(`" \+\s+"`) // a long message is wrapped over several literals
	rows := 0
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), " | ")
		if len(cells) != 3 || strings.HasPrefix(cells[0], " When") {
			continue
		}
		rows++
		named := test.FindStringSubmatch(strings.TrimSpace(cells[2]))
		if named == nil {
			t.Errorf("%s: no test is named", cells[0])
			continue
		}
		source, err := os.ReadFile(filepath.Join(root, named[1]))
		if err != nil {
			t.Error(err)
			continue
		}
		text := concatenation.ReplaceAllString(string(source), "")
		if !strings.Contains(text, "func "+named[2]+"(") {
			t.Errorf("%s: %s has no %s", cells[0], named[1], named[2])
		}
		for _, message := range quoted.FindAllStringSubmatch(cells[1], -1) {
			for _, part := range strings.Split(message[1], "…") {
				if !strings.Contains(text, strings.TrimSpace(part)) {
					t.Errorf("%s: nothing in %s wants %q", cells[0], named[1], part)
				}
			}
		}
	}
	if rows < 25 {
		t.Errorf("only %d rows were read", rows)
	}
}

package manual

import (
	"io/fs"
	"os"
	"regexp"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

var (
	makeTarget = regexp.MustCompile(`(?m)^([a-z-]+):(.*)$`)
	makeCall   = regexp.MustCompile(`(?m)(?:^|&& )make ([a-z][a-z-]*)(?: SUITE=([a-z-]+))?`)
	nightlyJob = regexp.MustCompile(`(?m)^ {10}- ([a-z-]+)(?: SUITE=([a-z-]+))?`)
	helpText   = regexp.MustCompile(`## \S`)
)

// TestMakeHelpListsNamedTargets checks the targets that the pages and the nightly job name.
func TestMakeHelpListsNamedTargets(t *testing.T) {
	root := os.DirFS("../../..")
	makefile, err := fs.ReadFile(root, "Makefile")
	must.OK(t, err)
	listed := map[string]bool{} // has an entry for every target
	for _, rule := range makeTarget.FindAllStringSubmatch(string(makefile), -1) {
		listed[rule[1]] = helpText.MatchString(rule[2])
	}
	check := func(file, text string, calls *regexp.Regexp) {
		for _, call := range calls.FindAllStringSubmatch(text, -1) {
			target, suite := call[1], call[2]
			if !listed[target] {
				t.Errorf("%s: make help does not list %s", file, target)
			}
			if _, exists := listed[target+"-"+suite]; !exists && suite != "" && target != "race" {
				t.Errorf("%s: make %s has no suite %s", file, target, suite)
			}
		}
	}
	pages, err := Read(root)
	must.OK(t, err)
	for _, page := range pages {
		if page.Path == "CHANGELOG.md" {
			continue
		}
		for _, block := range page.Blocks {
			check(page.Path, block.Text, makeCall)
		}
		for _, span := range page.Spans {
			check(page.Path, span.Text, makeCall)
		}
	}
	const workflow = ".github/workflows/ci.yaml"
	jobs, err := fs.ReadFile(root, workflow)
	must.OK(t, err)
	check(workflow, string(jobs), nightlyJob)
}

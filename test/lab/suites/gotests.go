package suites

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	"github.com/duolog/duolog/test/harness/node"
)

// goTests are the tests of a Go package.
type goTests struct {
	module string // module that contains the tests
	pkg    string // package within the module
	tags   string // build tags
	edits  []edit
}

// edit replaces every occurrence of a text in a file of the module. The text must occur.
type edit struct{ file, old, new string }

func (at folders) binary() string { return filepath.Join(at.own, "tests") }

// build copies the module, makes its edits, and compiles its tests.
func (g goTests) build(ctx context.Context, at folders) (version string, err error) {
	out, err := exec.CommandContext(ctx, "go", "mod", "download", "-json", g.module).Output()
	if err != nil {
		return "", fmt.Errorf("go mod download: %w", err)
	}
	var module struct{ Dir, Version string }
	if err := json.Unmarshal(out, &module); err != nil {
		return "", err
	}
	if err := os.RemoveAll(at.source()); err != nil {
		return "", err
	}
	if err := os.CopyFS(at.source(), os.DirFS(module.Dir)); err != nil {
		return "", err
	}
	for _, e := range g.edits {
		if err := e.apply(at.source()); err != nil {
			return "", fmt.Errorf("%s %s: %w", g.module, module.Version, err)
		}
	}
	compile := exec.CommandContext(ctx, "go", "test", "-c", "-tags", g.tags, "-o", at.binary(), g.pkg)
	compile.Dir, compile.Env = at.source(), append(os.Environ(), "GOWORK=off") // it may lie below our go.work
	if out, err := compile.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile the tests: %w: %s", err, out)
	}
	return module.Version, nil
}

func (e *edit) apply(source string) error {
	file := filepath.Join(source, e.file)
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if !bytes.Contains(text, []byte(e.old)) {
		return fmt.Errorf("%s does not contain %q any more", e.file, e.old)
	}
	return os.WriteFile(file, bytes.ReplaceAll(text, []byte(e.old), []byte(e.new)), 0o644)
}

func (g goTests) run(ctx context.Context, at folders, r run) (map[string]string, error) {
	out, err := os.Create(r.log)
	if err != nil {
		return nil, err
	}
	tests := exec.CommandContext(ctx, at.binary(), "-test.v", "-test.timeout", timeout.String(), "-test.run", r.only)
	tests.Dir = filepath.Join(at.source(), g.pkg)
	tests.Env = r.env
	tests.Stdout, tests.Stderr = out, out
	tests.SysProcAttr = node.DieWithParent()
	ended := tests.Run()
	if err := out.Close(); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(r.log)
	if err != nil {
		return nil, err
	}
	results := goResults(text)
	if ended != nil && !bytes.HasSuffix(bytes.TrimSpace(text), []byte("FAIL")) {
		return nil, fmt.Errorf("the tests did not complete: %w", ended)
	}
	return results, nil
}

// goResult matches a test's result line.
var goResult = regexp.MustCompile(`(?m)^ *--- (PASS|FAIL|SKIP): (\S+) \(`)

// goResults parses the test results from the output. Subtests have a slash in their names.
func goResults(log []byte) map[string]string {
	results := map[string]string{}
	for _, m := range goResult.FindAllSubmatch(log, -1) {
		results[string(m[2])] = string(m[1])
	}
	return results
}

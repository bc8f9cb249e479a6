package main

import (
	"strings"
	"testing"
)

func TestDemo(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	code, stdout, stderr := command(t, "demo")
	if code != 0 || !strings.Contains(stdout, "node up in") ||
		!strings.HasSuffix(stdout, "OK  every acknowledged record was read exactly once\n") {
		t.Errorf("code %d: %s\n%s", code, stderr, stdout)
	}
}

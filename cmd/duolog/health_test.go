package main

import (
	"strings"
	"testing"
)

func TestHealth(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts)
	code, stdout, stderr := command(t, "health", "--http", n.addresses["HTTP"])
	if code != 0 || stdout == "" {
		t.Errorf("a node that is ready: exit %d, %q, %q", code, stdout, stderr)
	}
	_, stdout, _ = command(t, "health", "--http", n.addresses["HTTP"], "-o", "json")
	if !strings.Contains(stdout,
		`"ready": true`) {
		t.Errorf("as JSON it is %q", stdout)
	}
	code, stdout, _ = command(t, "health", "--http", "127.0.0.1:1", "-o", "json")
	if code != 1 ||
		!strings.Contains(stdout, `"ready": false`) {
		t.Errorf("nothing there, as JSON: exit %d, %q", code, stdout)
	}
	code, _, stderr = command(t, "health", "--http", "127.0.0.1:1")
	if code != 1 ||
		!strings.Contains(stderr, "cannot reach a node at 127.0.0.1:1 (--http)") {
		t.Errorf("nothing there: exit %d, %q", code, stderr)
	}
	code, _, stderr = command(t, "health", "--http", "not an address")
	if code != 2 ||
		!strings.Contains(stderr, "--http") {
		t.Errorf("no address: exit %d, %q", code, stderr)
	}
	code, _, stderr = command(t, "health", "--http", n.addresses["PLAINTEXT"])
	if code != 1 {
		t.Errorf("another listener: exit %d, %q", code, stderr)
	}
}

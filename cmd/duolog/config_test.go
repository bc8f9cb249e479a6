package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestSettingsFilesOnDisk checks that a pipe is read like a file, and that read errors name the file.
func TestSettingsFilesOnDisk(t *testing.T) {
	r, w, err := os.Pipe()
	must.OK(t, err)
	defer func() { _ = r.Close() }()
	if _, err := w.WriteString("num.partitions=5"); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := command(t, "config", "check", fmt.Sprintf("/proc/self/fd/%d", r.Fd()))
	if code != 0 || !strings.Contains(stdout, "num.partitions   5") {
		t.Errorf("a pipe: code %d, %s%s", code, stdout, stderr)
	}
	dir := t.TempDir()
	large := filepath.Join(dir, "large")
	writeFile(t, large, strings.Repeat("#", input.MaxFileBytes+1))
	for name, want := range map[string]string{dir: "is a directory", filepath.Join(dir, "nowhere"): "no such file",
		large: "larger than 1048576 bytes"} {
		if code, _, stderr := command(t, "config", "check", name); code != 1 || !strings.Contains(stderr, want) {
			t.Errorf("%s: code %d, %s", name, code, stderr)
		}
	}
}

// TestConfigCheck checks that a file is validated without a node and that secrets are not printed.
func TestConfigCheck(t *testing.T) {
	file := filepath.Join(t.TempDir(), "broker.conf")
	writeFile(t, file, "fileReservedTime=48\nbrokerRole=ASYNC_MASTER\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\n"+
		"listener.security.protocol.map=CONTROLLER:SSL\nssl.keystore.key=private")
	code, stdout, stderr := command(t, "config", "check", file, "-o", "json")
	var c checkResult
	if err := json.Unmarshal([]byte(stdout), &c); err != nil || code != 0 || len(c.Settings) != 4 ||
		strings.Contains(stdout, "private") {
		t.Fatalf("%v, code %d, %s%s", err, code, stdout, stderr)
	}
	if s := c.Settings[3]; s.Name != "log.retention.ms" || *s.Value != "172800000" || s.Source != file+" (line 1)" ||
		len(c.Notes) != 1 || !strings.Contains(c.Notes[0], "brokerRole") {
		t.Errorf("%+v", c)
	}
	writeFile(t, file, "fileReservedTimes=48")
	if code, _, stderr := command(t, "config", "check", file); code != 1 ||
		!strings.Contains(stderr, `nearest "fileReservedTime"`) {
		t.Errorf("code %d, %s", code, stderr)
	}
}

// TestClusterIDVariable checks that CLUSTER_ID sets the id of a new cluster, and that an existing cluster keeps its id.
func TestClusterIDVariable(t *testing.T) {
	dir := t.TempDir()
	for _, id := range []string{"MkU3OEVBNTcwNTJENDM2Qk", "another"} {
		t.Setenv("CLUSTER_ID", id)
		if _, got, _ := command(t, "config", "check"); !strings.Contains(got, "a new cluster gets the id "+id+";") {
			t.Errorf("CLUSTER_ID=%s is checked as %s", id, got)
		}
		n := startNode(t, "--data-dir", dir, "--listeners", freePorts)
		if got := n.stdout.String(); !strings.Contains(got, "cluster MkU3OEVBNTcwNTJENDM2Qk,") {
			t.Errorf("CLUSTER_ID=%s: %s", id, got)
		}
		n.stop()
	}
}

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duolog/duolog/cmd/duolog/doctor"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/upgrade"
)

// TestUpgradeCommands finalizes the upgrade of a data directory from the oldest release.
func TestUpgradeCommands(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/format-1.tar.gz", dir)
	n := startNode(t, "--data-dir", dir, "--listeners", freePorts, "--log-disk-high-watermark", "100")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	expect := func(text, want string) {
		t.Helper()
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
	expect(v.ok("upgrade", "status"), "is not finalized and can be rolled back\nit will be finalized automatically at")
	compacted := []string{"topic", "create", "prices", "--config", "cleanup.policy=compact"}
	v.fails(1, "run duolog upgrade finalize", compacted...)
	v.fails(1, "run duolog upgrade finalize", "topic", "create", "jobs", "--config", "message.type=PRIORITY")
	v.fails(1, `duolog: topic "o": ordering.partitions`, "topic", "create", "o", "--config", "ordering.partitions=1")

	v.ok("config", "set", "upgrade.finalize.delay.ms=-1", "--all-nodes")
	if f := findings(t, 0, "--bootstrap", v.bootstrap)["upgrade"]; f.Verdict != doctor.Warning {
		t.Errorf("doctor: %+v", f)
	}
	var status upgrade.Status
	must.OK(t, json.Unmarshal([]byte(v.ok("upgrade", "status", "-o", "json")), &status))
	if status.State != upgrade.Ready || status.Automatic || status.TargetLevel != controller.FeatureLevel {
		t.Errorf("status: %+v", status)
	}

	expect(v.ok("upgrade", "finalize"), fmt.Sprintf("raised from %d to %d", status.FeatureLevel, status.TargetLevel))
	expect(v.ok("upgrade", "finalize"), "already finalized")
	expect(get(t, "http://"+n.addresses["HTTP"]+"/metrics"), fmt.Sprintf("duolog_feature_level %d\n", status.TargetLevel))
	v.ok(compacted...)
}

func TestRepairRejectsNewerDirectory(t *testing.T) {
	dir := t.TempDir()
	smallNode(t, dir).stop()
	name := filepath.Join(dir, kraft.IdentityFile)
	identity, err := os.ReadFile(name)
	must.OK(t, err)
	level := func(n int) string { return fmt.Sprintf("feature.level=%d", n) }
	newer := strings.Replace(string(identity), level(controller.FeatureLevel), level(controller.FeatureLevel+1), 1)
	must.OK(t, os.WriteFile(name, []byte(newer), 0o600))
	code, _, stderr := command(t, "log", "repair", "--data-dir", dir)
	if code != 1 || !strings.Contains(stderr, kraft.ErrTooOld.Error()) {
		t.Errorf("code %d, %q", code, stderr)
	}
}

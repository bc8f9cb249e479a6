package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/cmd/duolog/doctor"
	"github.com/duolog/duolog/protocol/mirrorapi"
)

// TestCommandsOfFindingsResolveThem runs the command of each finding as it is printed, until none is left.
func TestCommandsOfFindingsResolveThem(t *testing.T) {
	from := smallNode(t, t.TempDir()).addresses["PLAINTEXT"]
	source, target := cliRunner{t, from}, cliRunner{t, smallNode(t, t.TempDir()).addresses["PLAINTEXT"]}
	source.ok("topic", "create", "orders", "--partitions", "1")
	source.ok("produce", "orders", "a", "b")
	source.ok("group", "reset", "billing", "--topic", "orders", "--to-offset", "2")
	target.ok("mirror", "create", "old", "--from-kafka", from)
	resolve := func() (names []string) {
		for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
			code, stdout, stderr := command(t, "mirror", "verify", "old", "--records", "--json", "-b", target.bootstrap)
			var v mirrorapi.Verification
			if err := json.Unmarshal([]byte(stdout), &v); err != nil {
				t.Fatalf("%v: %s", err, stderr)
			}
			if code == 0 {
				return names
			}
			for _, f := range slices.DeleteFunc(v.Findings, func(f mirrorapi.Finding) bool { return f.Accepted }) {
				if !f.Temporary || strings.HasPrefix(f.Name, "paused") {
					names = append(names, f.Name)
					target.ok(strings.Fields(f.Command)[1:]...)
				}
			}
		}
		t.Fatalf("findings remain after the commands of %q", names)
		return nil
	}
	resolve()

	target.ok("topic", "alter", "orders", "--config", "retention.ms=1")
	target.ok("group", "reset", "billing", "--topic", "orders", "--to-offset", "0")
	target.ok("topic", "create", "taken")
	source.ok("topic", "create", "taken")
	target.fails(1, "[config:orders:retention.ms]", "mirror", "promote", "old")
	if f := findings(t, 0, "--bootstrap", target.bootstrap)["mirror old"]; f.Verdict != doctor.Warning {
		t.Errorf("doctor: %+v", f)
	}
	target.ok("mirror", "pause", "old", "--topic", "orders")
	got := resolve()
	for _, want := range []string{"offsets:billing:orders", "paused:orders", "topic:taken"} {
		if !slices.Contains(got, want) {
			t.Errorf("resolved %q, want also %s", got, want)
		}
	}
	target.ok("mirror", "accept", "old", "topic:taken", "--revoke")
	target.fails(1, "[topic:taken]", "mirror", "promote", "old")
	target.ok("mirror", "promote", "old", "--accept", "topic:taken")
	target.ok("mirror", "delete", "old")
}

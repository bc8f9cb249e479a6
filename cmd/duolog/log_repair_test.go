package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/cmd/duolog/logcmd"
	"github.com/duolog/duolog/internal/testing/must"
)

// corruptFiles changes every file that matches pattern and contains text, and returns the new contents.
func corruptFiles(t *testing.T, pattern, text string, change func(data []byte, at int)) map[string][]byte {
	t.Helper()
	names, err := filepath.Glob(pattern)
	must.OK(t, err)
	changed := map[string][]byte{}
	for _, name := range names {
		data, err := os.ReadFile(name)
		must.OK(t, err)
		if at := bytes.Index(data, []byte(text)); at >= 0 {
			change(data, at)
			must.OK(t, os.WriteFile(name, data, 0o600))
			changed[name] = data
		}
	}
	if len(changed) == 0 {
		t.Fatalf("no file %s has %q", pattern, text)
	}
	return changed
}

func TestLogRepair(t *testing.T) {
	dir := t.TempDir()
	n := smallNode(t, dir)
	produceNumbered(t, n.addresses["PLAINTEXT"], 0, backupRecords)
	if code, _, stderr := command(t, "log", "repair", "--data-dir", dir); code != 1 ||
		!strings.Contains(stderr, "the node is running") {
		t.Errorf("of a running node: code %d, %q", code, stderr)
	}
	n.stop()
	segments := dir + "/shards/0/1/log/*.log"
	corruptFiles(t, segments, numbered(3), func(data []byte, at int) { data[at+100]++ })
	corruptFiles(t, dir+"/metadata/1/log/*.log", "orders", func(data []byte, at int) { clear(data[at-80 : at+6]) })
	corrupt := corruptFiles(t, segments, numbered(121), func(data []byte, at int) { clear(data[at-2048 : at+2048]) })
	want := []logcmd.LostRecords{{Topic: "orders", First: 3, Last: 3, Records: 1},
		{Topic: "orders", First: 120, Last: 121, Records: 2}}

	code, stdout, stderr := command(t, "log", "repair", "--data-dir", dir, "--dry-run")
	if code != 0 || fields(stdout, "orders") != "orders 0 3-3 1" {
		t.Fatalf("dry run: code %d, %s%s", code, stdout, stderr)
	}
	var report logcmd.RepairReport
	code, stdout, stderr = command(t, "log", "repair", "--data-dir", dir, "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &report); err != nil || code != 0 || !slices.Equal(report.Lost, want) {
		t.Fatalf("code %d, %s%s", code, stdout, stderr)
	}
	for name, data := range corrupt {
		if kept, err := os.ReadFile(filepath.Join(report.Originals, strings.TrimPrefix(name, dir))); !bytes.Equal(kept,
			data) {
			t.Errorf("the original of %s is not kept: %v", name, err)
		}
	}
	for verb, message := range map[string]string{"repair": "nothing to repair", "verify": "no problems found"} {
		if code, stdout, stderr := command(t, "log", verb, "--data-dir", dir); code != 0 ||
			!strings.Contains(stdout, message) {
			t.Errorf("%s afterwards: code %d, %s%s", verb, code, stdout, stderr)
		}
	}

	n = smallNode(t, dir)
	client, err := kgo.NewClient(kgo.SeedBrokers(n.addresses["PLAINTEXT"]), kgo.ConsumeTopics("orders"),
		kgo.FetchMaxPartitionBytes(1))
	must.OK(t, err)
	defer client.Close()
	for next := 0; next < backupRecords; {
		fetches := client.PollFetches(t.Context())
		must.OK(t, fetches.Err())
		for _, r := range fetches.Records() {
			next += map[int]int{3: 1, 120: 2}[next]
			if r.Offset != int64(next) || !bytes.HasPrefix(r.Value, []byte(numbered(next))) {
				t.Fatalf("offset %d has %.13s, want record %d", r.Offset, r.Value, next)
			}
			next++
		}
	}
	made, _ := backUp(t, t.TempDir(), n.addresses["PLAINTEXT"])
	if code, _, stderr := command(t, "log", "repair", "--data-dir", made.Directory); code != 1 ||
		!strings.Contains(stderr, "is a backup") {
		t.Errorf("of a backup: code %d, %q", code, stderr)
	}
	n.stop()

	must.OK(t, os.WriteFile(dir+"/shards/0/current", []byte("garbage"), 0o600))
	if code, stdout, _ := command(t, "log", "repair", "--data-dir", dir); code != 1 ||
		!strings.Contains(stdout, "Restore a backup") {
		t.Errorf("without an identity: code %d, %q", code, stdout)
	}
}

package main

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestResetByStoreTime resets groups to before the store time of a message whose producer's clock was years behind.
func TestResetByStoreTime(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--shards-per-node", "2")
	v := cliRunner{t, n.addresses["PLAINTEXT"]}
	v.ok("topic", "create", "orders", "--partitions", "4")
	v.ok("group", "reset", "billing", "--to-latest", "--topic", "orders")
	sendRocketMQ(t, n.addresses["ROCKETMQ"], "late", "UNIQ_KEY\x017F01\x02")
	ago := strconv.FormatInt(time.Now().Add(-time.Minute).UnixMilli(), 10)
	for _, way := range []struct {
		passed int // messages that the group would skip
		args   []string
	}{
		{1, []string{"group", "reset", "billing", "--dry-run", "--to-time", ago}},
		{0, []string{"group", "reset", "billing", "--dry-run", "--to-time", ago, "--stored"}},
		{0, []string{"mqadmin", "resetOffsetByTime", "-g", "billing", "-t", "orders", "-s", ago, "-b", v.bootstrap}},
	} {
		partitions, passed := 0, 0
		for line := range strings.Lines(v.ok(way.args...)) {
			if row := strings.Fields(line); row[0] == "orders" { // the message may be in any partition
				partitions++
				if row[3] != "0" {
					passed++
				}
			}
		}
		if partitions != 4 || passed != way.passed {
			t.Errorf("%q: %d of %d partitions begin behind a message, want %d of 4", way.args, passed, partitions,
				way.passed)
		}
	}
	v.fails(2, "--stored requires --to-time", "group", "reset", "billing", "--to-latest", "--stored")
}

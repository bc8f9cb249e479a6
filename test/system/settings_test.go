package system

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// TestSettingsOfACluster checks that a cluster-wide setting applies on all nodes, a per-node setting only on that node,
// and that all nodes advertise a node's changed address.
func TestSettingsOfACluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	c := startCluster(ctx, t)
	c.duolog(c.members[0], "config", "set", "--all-nodes", "num.partitions=7")
	for i, m := range c.members {
		eventually(ctx, t, "a node applies the cluster-wide setting", func() bool {
			return strings.Contains(c.duolog(m, "config", "get", "num.partitions"), " 7 ")
		})
		if i == 1 {
			c.duolog(m, "config", "set", "num.partitions=5")
		}
	}
	for i, want := range []string{" 7 ", " 5 ", " 7 "} {
		if got := c.duolog(c.members[i], "config", "get", "num.partitions"); !strings.Contains(got, want) {
			t.Errorf("node %d: %s", i+1, got)
		}
	}
	if found := c.duolog(c.members[2], "doctor"); strings.Count(found,
		"listener PLAINTEXT: Kafka clients can reach") != 3 || !strings.Contains(found, "3 of 3 voters") {
		t.Errorf("the doctor says\n%s", found)
	}
	c.duolog(c.members[1], "config", "set", "advertised.listeners=PLAINTEXT://moved.example:1234")
	client := connect(t, []string{c.members[0].kafka})
	eventually(ctx, t, "node 1 advertises the new address of node 2", func() bool {
		brokers, err := kadm.NewClient(client).ListBrokers(ctx)
		return err == nil && len(brokers) == 3 && brokers[1].Host == "moved.example" && brokers[1].Port == 1234
	})
}

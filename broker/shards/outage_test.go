package shards

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

func TestOutageWithoutPartitionsNamesShards(t *testing.T) {
	for _, all := range []int{0, 4} {
		o := &outage{names: []string{"broker-1"}, all: all, down: []image.NodeID{2}}
		if got := o.String(); !strings.HasPrefix(got, "shard broker-1 is unavailable (it has no partitions): node 2 ") {
			t.Errorf("with %d partitions elsewhere: %s", all, got)
		}
	}
}

func TestClientsAreRoutedToSurvivor(t *testing.T) {
	replicas := []image.Replica{{Node: 1, ID: 1}, {Node: 2, ID: 2}, {Node: 3, ID: 3}}
	for name, test := range map[string]struct {
		behind []uint64
		away   []image.NodeID
		want   image.NodeID // image.NoNode: the shard is unchanged
	}{
		"the leader is up":          {nil, []image.NodeID{2, 3}, image.NoNode},
		"the leader is down":        {nil, []image.NodeID{1}, 2},
		"a survivor is in sync":     {[]uint64{2}, []image.NodeID{1}, 3},
		"the only survivor lags":    {[]uint64{2}, []image.NodeID{1, 3}, 2},
		"all the replicas are down": {nil, []image.NodeID{1, 2, 3}, image.NoNode},
	} {
		got := image.NoNode
		if next := survivor(&image.Shard{Leader: 1, Replicas: replicas, Behind: test.behind}, test.away); next != nil {
			got = next.Leader
		}
		if got != test.want {
			t.Errorf("%s: got node %d, want %d", name, got, test.want)
		}
	}
}

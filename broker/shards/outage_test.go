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

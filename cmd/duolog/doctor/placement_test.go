package doctor

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/placement"
)

func TestDoctorExplainsKeptShards(t *testing.T) {
	for want, shards := range map[string][]placement.ShardReport{
		"RocketMQ clients address partitions by the broker names b": {{Name: "a"}, {Name: "b", Addresses: 1}},
		"partitions cannot leave b":                                 {{Name: "a"}, {Name: "b", Blocked: 1}},
		"partitions are pinned":                                     {{Name: "a"}, {Name: "b"}},
	} {
		if got := keptShards(&placement.Report{Shards: shards}); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

package rocketcompat

import (
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

// TestCheckNumberEncodesShard checks that the number that a producer echoes identifies the prepared message's shard,
// whichever port received the check.
func TestCheckNumberEncodesShard(t *testing.T) {
	for _, shard := range []image.ShardID{0, 1, 70_000} {
		q := TransactionCheck{Message: Delivered{Offset: 1<<shardShift - 1}, Shard: shard}
		if s, number := splitCheckNumber(q.Number()); s != shard || number != 1<<shardShift-1 {
			t.Errorf("shard %d, number %d came back as %d and %d", shard, int64(q.Message.Offset), s, number)
		}
	}
}

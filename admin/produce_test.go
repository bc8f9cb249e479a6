package admin

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/protocol/remoting/client"
)

// TestPartitioners checks that keys map to the same partitions as with librdkafka's partitioner of the same name (its
// consistent_random is crc32).
func TestPartitioners(t *testing.T) {
	queues := make([]client.Queue, 7)
	for i := range queues {
		queues[i] = client.Queue{Topic: "t", Partition: int32(i)}
	}
	keys := strings.Fields(
		"order-0 order-1 order-2 order-3 order-4 order-5 order-6 order-7 order-8 order-9 order-10 order-11")
	for name, want := range map[string][]int32{
		"crc32": {3, 6, 6, 0, 5, 3, 0, 3, 0, 3, 5, 4}, "murmur2": {4, 4, 1, 4, 0, 6, 2, 1, 2, 6, 5, 1},
		"fnv1a": {3, 1, 0, 5, 4, 2, 1, 6, 5, 3, 5, 3},
	} {
		s := &Producer{partitioner: partitioners[name], queues: queues}
		for i, key := range keys {
			if q, err := s.choose(key, AllPartitions, ""); err != nil || q.Partition != want[i] {
				t.Errorf("%s puts %s into partition %d, %v; want %d", name, key, q.Partition, err, want[i])
			}
		}
	}
}

func TestKeysKeepTheirPartitionWhileOthersAreOffline(t *testing.T) {
	p := &Producer{
		partitioner: partitioners["murmur2"],
		queues:      []client.Queue{{Partition: 0, Offline: 5}, {Partition: 4, Offline: 5}},
	}
	if q, err := p.choose("order-0", AllPartitions, ""); err != nil || q.Partition != 4 {
		t.Errorf("partition %d, %v; want 4", q.Partition, err)
	}
	if _, err := p.choose("order-2", AllPartitions, ""); Kind(err) != ErrUnavailable {
		t.Errorf("a key of an offline partition: %v", err)
	}
}

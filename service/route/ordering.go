package route

import "github.com/duolog/duolog/kraft/image"

// OrderedQueues returns the number of a topic's queues on a broker, from id 0, that take message groups; see
// image.OrderingPartitions.
func OrderedQueues(t *image.Topic, broker image.ShardID) int32 {
	limit := t.OrderedPartitions()
	for id := int32(0); ; id++ {
		if number, ok := t.Partition(broker, id); !ok || int(number) >= limit {
			return id
		}
	}
}

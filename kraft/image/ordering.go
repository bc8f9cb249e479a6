package image

import "strconv"

// OrderingPartitions is the topic config that limits the partitions over which nodes distribute MQTT topic names and
// the message groups of gRPC clients. While it stays the same, each of them stays in its partition.
const OrderingPartitions = "ordering.partitions"

// OrderingLimit returns the value of OrderingPartitions, or false if the topic has no limit.
func (t *Topic) OrderingLimit() (int, bool) {
	value, set := t.Configs[OrderingPartitions]
	if !set {
		return 0, false
	}
	limit, err := strconv.Atoi(value)
	return limit, err == nil && limit > 0
}

// OrderedPartitions returns the number of partitions, from 0, that take MQTT topic names and message groups.
func (t *Topic) OrderedPartitions() int {
	if limit, ok := t.OrderingLimit(); ok {
		return min(limit, len(t.Queues))
	}
	return len(t.Queues)
}

package kafka

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Compaction is the compaction status of one partition on one node. DescribeLogDirs responses carry it as a tagged
// field, which other clients ignore.
type Compaction struct {
	Until       int64  `json:"until"`            // the partition is compacted below this offset; 0 if never compacted
	BytesBefore int64  `json:"bytesBefore"`      // size of the data below Until before compaction
	BytesAfter  int64  `json:"bytesAfter"`       // size of that data after compaction
	Dirty       int64  `json:"bytesDirty"`       // bytes not yet compacted
	LastRound   int64  `json:"lastRound"`        // Unix time of the last round in ms; 0 if none
	Failed      string `json:"failed,omitempty"` // error of the last round
}

// compactionTag is far above the tag numbers that Kafka uses.
const compactionTag = 30_010

// AddTo adds c to the tagged fields of a partition.
func (c *Compaction) AddTo(tags *kmsg.Tags) {
	b, err := json.Marshal(c)
	if err == nil { // cannot fail: only numbers and a string
		tags.Set(compactionTag, b)
	}
}

// CompactionIn returns the Compaction in the tagged fields of a partition, or nil.
func CompactionIn(tags *kmsg.Tags) (found *Compaction) {
	tags.Each(func(tag uint32, value []byte) {
		c := &Compaction{}
		if tag == compactionTag && json.Unmarshal(value, c) == nil {
			found = c
		}
	})
	return found
}

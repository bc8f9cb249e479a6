package kafka

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tiers describes where the records of a partition with tiered storage are. DescribeLogDirs responses carry it as a
// tagged field, which other clients ignore. Records that are uploaded and still local count in both tiers.
type Tiers struct {
	LocalStart  int64 `json:"localStart"`  // first offset on local disks
	RemoteEnd   int64 `json:"remoteEnd"`   // offset after the last uploaded record; 0 if there is none
	LocalBytes  int64 `json:"localBytes"`  // on each replica's disk
	RemoteBytes int64 `json:"remoteBytes"` // in the object store
	Bytes       int64 `json:"bytes"`       // of all retained records
}

const tiersTag = 30_020

// AddTo adds t to the tagged fields of a partition.
func (t *Tiers) AddTo(tags *kmsg.Tags) {
	if b, err := json.Marshal(t); err == nil { // cannot fail: only numbers
		tags.Set(tiersTag, b)
	}
}

// TiersIn returns the Tiers in the tagged fields of a partition, or nil.
func TiersIn(tags *kmsg.Tags) (found *Tiers) {
	tags.Each(func(tag uint32, value []byte) {
		if t := (&Tiers{}); tag == tiersTag && json.Unmarshal(value, t) == nil {
			found = t
		}
	})
	return found
}

package kafkacompat

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
)

// Retries, dead letters and traces are authorized per record; see access.Copies.

// copies returns the authorizer of a topic's records, or nil if none is needed.
func (a *accessChecker) copies(t *image.Topic) *access.Copies {
	if a == nil {
		return nil
	}
	return a.front.svc.Guard.Copies(&a.caller, t)
}

// keepAcquired removes the records that were not acquired from a share fetch's batches, which are otherwise sent whole.
func keepAcquired(batches []byte, acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) ([]byte, error) {
	const lengthEnd = 12 // a batch's length counts the bytes after the base offset and the length
	var kept []byte
	for len(batches) > 0 {
		size := lengthEnd + int(message.Batch(batches).Length())
		b := message.Batch(batches[:size])
		some, err := b.Keep(message.Limits{}, nil, func(int) bool { return true }, func(r message.Keyed) bool {
			offset := int64(b.BaseOffset()) + int64(r.OffsetDelta)
			at, _ := slices.BinarySearchFunc(acquired, offset,
				func(a kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, offset int64) int {
					return cmp.Compare(a.LastOffset, offset)
				})
			return at < len(acquired) && acquired[at].FirstOffset <= offset
		})
		if err != nil {
			return nil, err
		}
		kept, batches = append(kept, some...), batches[size:]
	}
	return kept, nil
}

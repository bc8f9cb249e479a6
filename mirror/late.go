package mirror

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/reverse"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/produce"
)

// A RocketMQ source delivers delayed and half messages after the promotion, at offsets that local producers have taken.
// They are appended as ordinary messages, each under an idempotency key. One change then advances the read position and
// deletes the keys. Both are coordinator records of the queue's shard; see docs/format/coordinate.md.

func lateKey(q message.Queue) string {
	return fmt.Sprintf("%s%s/%d", records.MirrorLate, image.FormatUUID(image.UUID(q.Topic)), q.Number)
}

// lateOffset returns the next offset to read from the source of a promoted partition.
func lateOffset(stored *rocketcore.Records, q message.Queue, p *image.MirrorPartition) int64 {
	if value, ok := stored.Get(lateKey(q)); ok && len(value) == 8 {
		return int64(binary.LittleEndian.Uint64(value))
	}
	return p.End
}

// appendLate appends the messages of a chunk once.
func (p *partition) appendLate(ctx context.Context, chunk *source.Chunk) error {
	store, next := p.copier.store, max(p.cursor.Offset, chunk.Start, chunk.Next)
	change := rocketcore.NewChange(0)
	var pending []*rocketcore.Pending
	for _, b := range chunk.Batches {
		if int64(b.Base) < p.cursor.Offset {
			continue
		}
		if _, own := reverse.Origin(p.queue, &b); own { // it was copied back from here
			next = max(next, int64(b.Base)+1)
			continue
		}
		if err := ctx.Err(); err != nil { // another leader may have deleted the keys by now
			return err
		}
		key := fmt.Sprintf("%s/%d", lateKey(p.queue), b.Base)
		pending = append(pending, produce.AppendMirrored(store, p.queue, &b, key))
		change.Delete(key)
		next = max(next, int64(b.Base)+1)
	}
	for _, stored := range pending {
		if _, err := stored.Wait(ctx); err != nil {
			return err
		}
	}
	if next == p.cursor.Offset {
		return nil
	}
	change.Put(lateKey(p.queue), binary.LittleEndian.AppendUint64(nil, uint64(next)))
	if err := store.Records().Write(ctx, change); err != nil {
		return err
	}
	p.cursor.Offset = next
	return nil
}

// lateRecordsPerChange limits the deletions in one change.
const lateRecordsPerChange = 1000

// dropLateRecords deletes the records of topics that are no longer followed. After a failure they stay until the next
// change of a mirror.
func (s *Service) dropLateRecords(ctx context.Context, stored *rocketcore.Records) {
	obsolete := func() (keys []string) {
		img := s.Image()
		_ = stored.Each(records.MirrorLate, func(key string, _ []byte) error { // the function never fails
			encoded, _, _ := strings.Cut(key[len(records.MirrorLate):], "/")
			id, _ := image.ParseUUID(encoded)
			if topic, ok := img.TopicByID(id); ok {
				if t, ok := img.MirrorOf(topic); ok && !t.Detached {
					return nil
				}
			}
			keys = append(keys, key)
			return nil
		})
		return keys
	}
	ctx, cancel := s.WithMetadataWait(ctx)
	defer cancel()
	if len(obsolete()) == 0 || s.Barrier(ctx) != nil { // this node may not know the topic yet
		return
	}
	for keys := obsolete(); len(keys) > 0; keys = keys[min(len(keys), lateRecordsPerChange):] {
		change := rocketcore.NewChange(0)
		for _, key := range keys[:min(len(keys), lateRecordsPerChange)] {
			change.Delete(key)
		}
		if stored.Write(ctx, change) != nil {
			return
		}
	}
}

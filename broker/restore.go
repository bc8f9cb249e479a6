package broker

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/coordinator"
)

// reconcileRestored runs at the first start after a restore, and rewinds committed offsets that lie beyond the end of
// their queue. A group's offsets may be in a shard that was copied later than the queue's, and a consumer would
// otherwise skip the next records. The node is the only one and leads every shard.
func (b *Broker) reconcileRestored(ctx context.Context) error {
	if !b.restored() {
		return nil
	}
	if err := coordinator.SettleSlots(ctx, b.meta.Image(), *b.shards.open.Load()); err != nil {
		return fmt.Errorf("coordinator slots after a restore: %w", err)
	}
	lowered := 0
	for _, store := range *b.shards.open.Load() {
		for _, group := range store.Offsets().Groups() {
			var beyond []rocketcore.CommittedOffset
			for _, p := range store.Offsets().OfGroup(group) {
				if end, known := b.endOf(p); known && p.Offset > end {
					p.Offset = end
					p.LeaderEpoch = -1
					p.Rewind = true
					beyond = append(beyond, p)
				}
			}
			if len(beyond) == 0 {
				continue
			}
			if err := store.Offsets().Commit(ctx, group, beyond); err != nil {
				return fmt.Errorf("committed offsets of group %q after a restore: %w", group, err)
			}
			lowered += len(beyond)
		}
	}
	b.log.Info("first start after restore", "offsets_beyond_their_queues", lowered)
	return nil
}

// restored reports whether this is the first start after a restore.
func (b *Broker) restored() bool {
	_, err := b.opts.FS.Size(b.restoredFile())
	return err == nil
}

func (b *Broker) restoredFile() string { return path.Join(b.opts.DataDir, kraft.RestoredFile) }

// restoredTxnTimeout is how long startup waits for the transactions that were open at backup time to complete.
const restoredTxnTimeout = time.Minute

// finishRestore completes those transactions once their coordinators are loaded, and removes the restore marker.
func (b *Broker) finishRestore(ctx context.Context) error {
	if !b.restored() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, restoredTxnTimeout)
	defer cancel()
	if ended, err := b.fronts.service.Coordinators.SettleTransactions(limited); err != nil {
		b.log.Warn("transactions from the backup are still open and block read_committed consumers; list them with "+
			"kafka-transactions.sh find-hanging", "error", err)
	} else {
		b.log.Info("completed transactions that were open in the backup", "partitions_and_groups", ended)
	}
	if err := b.opts.FS.Remove(b.restoredFile()); err != nil {
		return err
	}
	return b.opts.FS.SyncDir(b.opts.DataDir)
}

// endOf returns the end offset of the queue that a committed offset refers to.
func (b *Broker) endOf(p rocketcore.CommittedOffset) (message.Offset, bool) {
	topic, ok := b.meta.Image().TopicByID(image.UUID(p.Queue.Topic))
	if !ok || int(p.Queue.Number) >= len(topic.Queues) {
		return 0, false
	}
	store, here := b.shards.store(topic.Queues[p.Queue.Number].Shard)
	if !here {
		return 0, false
	}
	bounds, err := store.Bounds(p.Queue)
	return bounds.End, err == nil
}

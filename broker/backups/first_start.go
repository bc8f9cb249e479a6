package backups

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/coordinator"
)

// FirstStart makes the shards of a restored data directory consistent, because they were copied at different times. The
// node is then the only one and leads every shard. At any other start, the methods do nothing.
type FirstStart struct {
	FS      vfs.FS
	DataDir string
	Log     *slog.Logger
}

// Reconcile settles the coordinator slots, and rewinds committed offsets that lie beyond the end of their queue. A
// group's offsets may be in a shard that was copied later than the queue's, and a consumer would otherwise skip the
// next records.
func (f FirstStart) Reconcile(ctx context.Context, img *image.Image, stores map[image.ShardID]*rocketcore.Store) error {
	if !f.restored() {
		return nil
	}
	if err := coordinator.SettleSlots(ctx, img, stores); err != nil {
		return fmt.Errorf("coordinator slots after a restore: %w", err)
	}
	lowered := 0
	for _, store := range stores {
		for _, group := range store.Offsets().Groups() {
			var beyond []rocketcore.CommittedOffset
			for _, p := range store.Offsets().OfGroup(group) {
				if end, known := endOf(img, stores, p); known && p.Offset > end {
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
	f.Log.Info("first start after restore", "offsets_beyond_their_queues", lowered)
	return nil
}

// restored reports whether this is the first start after a restore.
func (f FirstStart) restored() bool {
	_, err := f.FS.Size(f.restoredFile())
	return err == nil
}

func (f FirstStart) restoredFile() string { return path.Join(f.DataDir, kraft.RestoredFile) }

// restoredTxnTimeout is how long startup waits for the transactions that were open at backup time to complete.
const restoredTxnTimeout = time.Minute

// Finish completes those transactions by calling settle, which waits for their coordinators, and removes the restore
// marker.
func (f FirstStart) Finish(ctx context.Context, settle func(context.Context) (ended int, err error)) error {
	if !f.restored() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, restoredTxnTimeout)
	defer cancel()
	if ended, err := settle(limited); err != nil {
		f.Log.Warn("transactions from the backup are still open and block read_committed consumers; list them with "+
			"kafka-transactions.sh find-hanging", "error", err)
	} else {
		f.Log.Info("completed transactions that were open in the backup", "partitions_and_groups", ended)
	}
	if err := f.FS.Remove(f.restoredFile()); err != nil {
		return err
	}
	return f.FS.SyncDir(f.DataDir)
}

// endOf returns the end offset of the queue that a committed offset refers to.
func endOf(
	img *image.Image, stores map[image.ShardID]*rocketcore.Store, p rocketcore.CommittedOffset,
) (message.Offset, bool) {
	topic, ok := img.TopicByID(image.UUID(p.Queue.Topic))
	if !ok || int(p.Queue.Number) >= len(topic.Queues) {
		return 0, false
	}
	store, here := stores[topic.Queues[p.Queue.Number].Shard]
	if !here {
		return 0, false
	}
	bounds, err := store.Bounds(p.Queue)
	return bounds.End, err == nil
}

package locks

import (
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/records"
)

// Nodes below feature level 4 store a group's locks on the shards of the queues, and read them only there. While such a
// node may be running, all nodes do the same. Afterwards the leader of each shard loads its legacy record, stores it on
// the group's coordinator and deletes it. An existing record is always authoritative, because it is deleted before any
// later change becomes visible.
//
// This file and its call sites can be deleted once upgrades from feature level 3 are not supported.

const legacyLockVersion = 1

// readLegacy returns a group's locks as stored on the queues' shard. old reports whether they are, or may be, stored
// there.
func (s *shardLocks) readLegacy(name string, oldNodes bool) (kept []group.QueueLock, old bool, err error) {
	record, found := s.store.Records().Get(records.RocketMQLegacyLocks + name)
	if !found {
		return nil, oldNodes, nil
	}
	if record[0] != legacyLockVersion {
		return nil, true, group.ErrLockRecord
	}
	kept, err = group.ReadLocks(record[1:])
	return kept, true, err
}

// persistLegacy stores a group's locks on the queues' shard. An empty list deletes the record.
func (s *shardLocks) persistLegacy(ctx context.Context, name string, kept []group.QueueLock) error {
	c := rocketcore.NewChange(s.store.Slots().Epoch(s.leadership))
	if len(kept) > 0 {
		c.Put(records.RocketMQLegacyLocks+name, group.AppendLocks([]byte{legacyLockVersion}, kept))
	} else {
		c.Delete(records.RocketMQLegacyLocks + name)
	}
	return s.store.Records().Write(ctx, c)
}

func (n lockNode) oldNodes() bool { return !controller.CoordinatedLocks(n.service.Image()) }

// awaitMetadata waits until oldNodes reflects all metadata committed before the call. Otherwise a leader that has not
// seen the last upgrade would miss the locks that its predecessor stored on coordinators.
func (n lockNode) awaitMetadata(ctx context.Context) error { return n.service.Barrier(ctx) }

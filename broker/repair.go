package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/rocketcore"
)

// Package raftlog detects and repairs corruption. The node transports its requests, reopens a replica whose files were
// replaced, and keeps a replica that fails to open out of service during the repair.

var _ raftlog.RepairTransport = (*transport)(nil)

// RepairPeers returns all other nodes: a node whose metadata log is corrupt cannot look up which of them has a replica.
func (t *transport) RepairPeers() (peers []raftlog.RepairPeer) {
	nodes := t.p.others()
	if t.p.b.metadata.Load() == nil {
		nodes = t.p.discoverNodes()
	}
	for _, node := range nodes {
		peers = append(peers, func(ctx context.Context, request []byte) ([]byte, error) {
			return t.p.mesh.Call(ctx, node, serviceRepair, true, append(t.uid[:len(t.uid):len(t.uid)], request...))
		})
	}
	return peers
}

// nodeListTimeout limits the request for another node's node list.
const nodeListTimeout = time.Second

// discoverNodes returns all other nodes while this node has no metadata: the configured ones, and those that they know.
// A node that joined later may be the leader, or a voter whose term the repair must confirm.
func (p *peers) discoverNodes() []int32 {
	if len(p.b.opts.Cluster.Bootstrap) > 0 {
		p.bootstrapAddress(p.b.opts.NodeID) // discovers the nodes at the bootstrap addresses
	}
	ctx, cancel := context.WithTimeout(p.b.ctx, nodeListTimeout)
	defer cancel()
	nodes := p.others()
	lists := make([][]byte, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		// A node that is down or runs an earlier release contributes nothing.
		calls.Go(func() { lists[i], _ = p.mesh.Call(ctx, node, serviceNodes, false, nil) })
	}
	calls.Wait()
	for _, list := range lists {
		for ; len(list) >= 4; list = list[4:] {
			nodes = append(nodes, int32(binary.LittleEndian.Uint32(list)))
		}
	}
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(n int32) bool { return n == p.b.opts.NodeID })
}

// handleNodes serves the ids of all other nodes that this node knows.
func (p *peers) handleNodes(context.Context, peer.Identity, []byte) (list []byte, _ error) {
	for _, node := range p.others() {
		list = binary.LittleEndian.AppendUint32(list, uint32(node))
	}
	return list, nil
}

// serveRepair passes a repair request to the log that it names.
func (p *peers) serveRepair(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	var uid raftlog.UID
	if copy(uid[:], body) < len(uid) {
		return nil, errors.New("the repair request is truncated")
	}
	if log := p.log(uid); log != nil {
		return log.ServeRepair(ctx, body[len(uid):])
	}
	return raftlog.ServeClosedRepair(p.b.integrity, p.b.opts.FS, uid, body[len(uid):])
}

// errCorruptReplica rejects a leadership transfer to a corrupt replica.
var errCorruptReplica = errors.New("the replica has a corrupt file")

// checkReplica returns an error if the replica of the log with this uid is corrupt. Builds before 0.1.0 send no uid;
// then any corrupt replica counts.
func (p *peers) checkReplica(uid []byte) error {
	corrupt := len(p.b.integrity.Corruptions()) > 0
	if len(uid) == len(raftlog.UID{}) {
		log := p.log(raftlog.UID(uid))
		corrupt = log != nil && log.Corrupt()
	}
	if corrupt {
		return errCorruptReplica
	}
	return nil
}

// canRepair reports whether err is corruption that another node may be able to repair.
func (s *shards) canRepair(err error) bool {
	return integrity.IsCorrupt(err) && s.b.peers != nil && len(s.b.peers.others()) > 0
}

// setRepairing sets whether a shard is under repair, during which follow does not open it.
func (s *shards) setRepairing(id image.ShardID, repairing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repairing[id] = repairing
	if !repairing {
		s.again.Notify()
	}
}

func (s *shards) isRepairing(id image.ShardID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.repairing[id]
}

// reopen closes a replica, which installs the replacement for its corrupt files if one is ready, and makes follow open
// it again. If corruption stopped the replica, it is repaired in between.
func (s *shards) reopen(ctx context.Context, shard *image.Shard, store *rocketcore.Store) {
	s.setRepairing(shard.ID, true)
	defer s.setRepairing(shard.ID, false)
	s.b.peers.detach(raftlog.UID(shard.UID))
	s.remove(shard.ID)
	if err := store.Close(); err != nil {
		s.failShard(shard.ID, fmt.Errorf("shard %s: %w", shard.Name, err))
	} else if cause := store.Log().Failed(); integrity.IsCorrupt(cause) {
		s.repairClosed(ctx, shard, uint64(store.Log().Status().Replica), cause)
	}
}

// repairInBackground repairs a replica that fails to open, while the node serves its other shards.
func (s *shards) repairInBackground(shard *image.Shard, replica image.Replica, cause error) {
	s.setRepairing(shard.ID, true)
	s.b.run(func(ctx context.Context) {
		defer s.setRepairing(shard.ID, false)
		s.repairClosed(ctx, shard, replica.ID, cause)
	})
}

// repairClosed returns when a closed replica is repaired, the shard no longer needs it, or ctx ends.
func (s *shards) repairClosed(ctx context.Context, shard *image.Shard, replica uint64, cause error) {
	dir, uid := s.dir(shard.ID), raftlog.UID(shard.UID)
	if now, ok := s.b.meta.Image().Shard(shard.ID); ok && len(now.Replicas) == 1 && len(now.Retiring) == 0 {
		err := s.b.integrity.RecordUnreplicated(uid, dir, cause)
		s.b.log.Error("corrupt shard is offline", "shard", shard.Name, "err", err)
		<-ctx.Done()
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.b.run(func(context.Context) {
		for range ticks.Every(ctx, time.Second) {
			if !s.keeps(shard.ID, replica) || s.b.dirs.Of(shard.ID).Offline() {
				cancel()
			}
		}
	})
	options := s.b.now().StoreOptions().Log
	options.Integrity = s.b.integrity
	err := raftlog.Repair(ctx, raftlog.Config{
		FS: s.b.opts.FS, Dir: dir, UID: uid, Replica: raftlog.ReplicaID(replica), Options: options,
		Transport: s.b.peers.Transport(uid, func(id raftlog.ReplicaID) image.NodeID { return s.nodeOf(shard.ID, id) }),
		Logger:    s.b.log.With("shard", shard.Name),
	}, cause)
	if err != nil && !s.keeps(shard.ID, replica) {
		s.b.log.Info("deleting a corrupt replica that its shard no longer has", "shard", shard.Name)
		s.b.integrity.Forget(dir)
		err = s.b.dirs.Remove(shard.ID)
	}
	if err != nil && s.b.ctx.Err() == nil {
		s.failShard(shard.ID, fmt.Errorf("shard %s: %w", shard.Name, errors.Join(cause, err)))
	}
}

// keeps reports whether a replica on this node is, or may still be, a member of its shard.
func (s *shards) keeps(id image.ShardID, replica uint64) bool {
	shard, ok := s.b.meta.Image().Shard(id)
	if !ok {
		return true
	}
	kept, here := shard.KeptOn(s.b.id())
	return here && kept.ID == replica || !here && shard.Settled != shard.Version
}

// salvageCheckpointTimeout bounds the wait for checkpoints at shutdown: on a full disk they wait for space.
const salvageCheckpointTimeout = 5 * time.Second

// checkpointForSalvage runs at a clean stop. It checkpoints the logs that have no healthy peer, so that `duolog log
// repair` knows the effect of every entry. Without the checkpoint, the node still starts.
func (b *Broker) checkpointForSalvage() {
	if b.shards == nil || b.Err() != nil {
		return
	}
	done := make(chan error, 1)
	go func() { // ends at the latest when the logs are closed
		err := b.meta.CheckpointForSalvage()
		for _, store := range *b.shards.open.Load() {
			err = errors.Join(err, store.Log().CheckpointForSalvage())
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			b.log.Warn("checkpoint at shutdown failed", "err", err)
		}
	case <-time.After(salvageCheckpointTimeout):
		b.log.Warn("checkpoint at shutdown timed out", "timeout", salvageCheckpointTimeout)
	}
}

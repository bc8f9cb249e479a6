package kafkacompat

import (
	"fmt"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// Fetch from follower (KIP-392): since v11, a consumer that sends its rack is redirected to a replica in that rack.
//
// The leader names an in-sync replica that has the consumer's offset, and returns no records. A follower serves the
// records that it has applied, all of which are committed. A later offset may still be replicating, so the fetch waits
// for it while the follower's log advances. Otherwise the offset is out of range and the client returns to the leader,
// as it does when this replica has no leader or is closed, or when its node is fenced. Only the leader serves requests
// other than Fetch (kafka.md 4.6; ReplicaManager.readFromLog, Partition.readRecords).

// readablePartition resolves a partition that this node may serve, as leader or follower.
func (x *fetch) readablePartition(img *image.Image, topic *image.Topic, number int32) (partition, error) {
	p, err := x.front.partitionOf(img, topic, number)
	if codeOf(err) != notLeaderOrFollower || x.rack == "" || p.Shard == nil {
		return p, err
	}
	self, known := img.Node(x.front.svc.ID())
	store, open := x.front.svc.Store(p.Shard.ID)
	if !known || self.Fenced || !open || !store.HasLeader() {
		return p, err
	}
	p.store, p.followed = store, true
	return p, nil
}

// await reports whether a fetch from a follower must wait for the requested offset. If so, the caller skips the
// divergence check, because this replica may not have the client's last epoch either.
func (p *fetchPartition) await() (bool, error) {
	b, err := p.partition.store.Bounds(p.partition.queue)
	if err != nil || p.from <= b.End {
		return false, err
	}
	p.start = b.Start
	p.end = b.End
	p.stable = b.Stable
	p.stored = b.Bytes
	if p.partition.store.CatchesUp() {
		return true, nil
	}
	return false,
		fmt.Errorf("follower replica of partition %d of %q ends at offset %d, before the requested offset %d: %w",
			p.number, p.partition.name, b.End, p.from, rocketcore.ErrOffsetOutOfRange)
}

// selectReadReplica picks a replica in the consumer's rack if this node leads the partition from another rack. It
// returns false if no such replica can serve the fetch.
func (x *fetch) selectReadReplica(img *image.Image, p *fetchPartition) (bool, error) {
	if x.rack == "" || p.partition.followed || x.front.options().ReadLeaders {
		return false, nil
	}
	inRack := func(id image.NodeID) bool {
		n, ok := img.Node(id)
		return ok && n.Rack == x.rack
	}
	near := map[uint64]image.NodeID{} // by raft id
	for _, r := range p.partition.Shard.Replicas {
		if _, reached := endpoint(img, r.Node, x.listener); reached && inRack(r.Node) {
			near[r.ID] = r.Node
		}
	}
	if len(near) == 0 || inRack(x.front.svc.ID()) {
		return false, nil
	}
	b, err := p.partition.store.Bounds(p.partition.queue)
	if err != nil || p.from < b.Start || p.from > b.End {
		return false, err // the leader reports the error itself
	}
	holders, err := p.partition.store.Holders(p.partition.queue, p.from)
	for _, id := range holders {
		if node, ok := near[id]; ok {
			p.start = b.Start
			p.end = b.End
			p.stable = b.Stable
			p.preferred = int32(node)
			return true, nil
		}
	}
	return false, err
}

// followerReads holds the metrics of fetching from followers.
type followerReads struct{ sent, bytes metrics.Counter }

func newFollowerReads(r *metrics.Registry) followerReads {
	return followerReads{
		sent: r.Counter("duolog_kafka_preferred_replicas_total",
			"Fetches redirected to a replica in the consumer's rack."),
		bytes: r.Counter("duolog_kafka_follower_fetch_bytes_total",
			"Bytes fetched by consumers from follower replicas on this node."),
	}
}

func (c *followerReads) count(p *fetchPartition) {
	switch {
	case p.preferred >= 0:
		c.sent.Inc()
	case p.partition.followed:
		c.bytes.Add(float64(p.bytes))
	}
}

package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// rackOf returns a machine's rack, or "" in a simulation without racks.
func (w *World) rackOf(host hostID) string {
	if w.seed%2 == 1 {
		return ""
	}
	return fmt.Sprint("rack-", (host-1)%3)
}

// converges checks that the cluster, without intervention, ends fully replicated, rack-safe and balanced. The operator
// only undoes its own changes. The checks use Kafka's metadata and the disks, not the placement policy.
func (w *World) converges() bool {
	o := w.operator
	defer o.kafka.close()
	return o.until("explicit assignments are withdrawn", func(ctx context.Context, c admin.Cluster) error {
		_, err := c.ChangePlacement(ctx, placement.Request{Operation: placement.Unpin})
		return errors.Join(err, undrain(ctx, c, -1))
	}) &&
		o.until("the cluster is replicated, rack-safe and balanced", func(ctx context.Context, c admin.Cluster) error {
			report, err := c.Placement(ctx, false)
			if err = errors.Join(err, o.restoreVoters(ctx, c)); err != nil {
				return err
			}
			if report.Paused != "" || len(report.Moves) > 0 {
				return fmt.Errorf("%w: %d moves are planned; %s", errNotYet, len(report.Moves), report.Paused)
			}
			if err := checkMoves(report); err != nil {
				return err
			}
			shards, err := shardsOf(ctx, c, report.Shards)
			if err != nil {
				return err
			}
			return errors.Join(w.checkShards(shards), w.checkBalance(shards), w.checkQuorum(ctx, c), checkSlots(report))
		})
}

// offsetsTopicRequest describes __consumer_offsets, which creates its missing partitions.
func offsetsTopicRequest() *kmsg.MetadataRequest {
	r := kmsg.NewPtrMetadataRequest()
	r.Topics = []kmsg.MetadataRequestTopic{{Topic: new(image.OffsetsTopic)}}
	return r
}

// shardsOf describes all shards: __consumer_offsets has a partition on each. Those of retired shards are on the first.
func shardsOf(
	ctx context.Context, c admin.Cluster, shards []placement.ShardReport,
) ([]kmsg.MetadataResponseTopicPartition, error) {
	resp, err := offsetsTopicRequest().RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 {
		return nil, fmt.Errorf("the metadata show %d topics", len(resp.Topics))
	}
	surplus := len(resp.Topics[0].Partitions) - len(shards)
	partitions := slices.DeleteFunc(resp.Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		retired := surplus > 0 &&
			slices.EqualFunc(p.Replicas, shards[0].Replicas,
				func(a int32, b image.NodeID) bool { return a == int32(b) })
		if retired {
			surplus--
		}
		return retired
	})
	if surplus != 0 {
		return nil, fmt.Errorf("the metadata do not show %d shards: %+v", len(shards), partitions)
	}
	return partitions, nil
}

func (w *World) checkShards(shards []kmsg.MetadataResponseTopicPartition) error {
	racks, stored := map[string]bool{}, map[string][]int32{}
	for _, n := range w.nodes() {
		racks[w.rackOf(n.host)] = true
		for _, name := range n.storedShards() {
			if _, err := strconv.Atoi(name); err == nil {
				stored[name] = append(stored[name], int32(n.host))
			}
		}
	}
	var assigned, onDisks []string
	for _, s := range shards {
		used := map[string]bool{}
		for _, id := range s.Replicas {
			used[w.rackOf(hostID(id))] = true
		}
		switch {
		case len(s.Replicas) != 3 || len(s.ISR) != 3:
			return fmt.Errorf("under-replicated: replicas %v, in sync %v", s.Replicas, s.ISR)
		case len(used) != len(racks):
			return fmt.Errorf("rack violation: replicas %v are in %d of %d racks", s.Replicas, len(used), len(racks))
		case s.Leader != s.Replicas[0]:
			return fmt.Errorf("node %d leads the replicas %v", s.Leader, s.Replicas)
		}
		assigned = append(assigned, fmt.Sprint(slices.Sorted(slices.Values(s.Replicas))))
	}
	for _, nodes := range stored {
		onDisks = append(onDisks, fmt.Sprint(slices.Sorted(slices.Values(nodes))))
	}
	slices.Sort(assigned)
	slices.Sort(onDisks)
	if !slices.Equal(assigned, onDisks) {
		return fmt.Errorf("the shards are assigned to %v and stored on %v", assigned, onDisks)
	}
	return nil
}

// checkBalance compares the nodes within each rack, because racks of different sizes force a skew between racks. This
// also covers clusters with fewer racks than replicas, where a node that is alone in its rack holds every shard.
func (w *World) checkBalance(shards []kmsg.MetadataResponseTopicPartition) error {
	byRack, leaders := map[string][]int{}, []int{}
	for _, n := range w.nodes() {
		holds, leads := 0, 0
		for _, s := range shards {
			if slices.Contains(s.Replicas, int32(n.host)) {
				holds++
			}
			if s.Leader == int32(n.host) {
				leads++
			}
		}
		byRack[w.rackOf(n.host)] = append(byRack[w.rackOf(n.host)], holds)
		leaders = append(leaders, leads)
	}
	skewed := func(counts []int) bool { return slices.Max(counts)-slices.Min(counts) > 1 }
	if slices.ContainsFunc(slices.Collect(maps.Values(byRack)), skewed) || skewed(leaders) {
		return fmt.Errorf("unbalanced: replicas %v, leaders %v", byRack, leaders)
	}
	return nil
}

func (w *World) checkQuorum(ctx context.Context, c admin.Cluster) error {
	q, err := c.Quorum(ctx)
	if err != nil {
		return err
	}
	members := slices.Concat(q.Voters, q.Observers)
	if len(q.Voters) < 3 || len(members) != len(w.nodes()) ||
		slices.ContainsFunc(members, func(m admin.QuorumNode) bool { return !m.Active }) {
		return fmt.Errorf("the metadata quorum of the nodes %v is %+v", w.hosts(), q)
	}
	return nil
}

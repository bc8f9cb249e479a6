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
// only withdraws the explicit assignments. The checks use Kafka's metadata and the disks, not the placement policy.
func (w *World) converges() bool {
	o := w.operator
	defer o.kafka.close()
	return o.until("explicit assignments are withdrawn", func(ctx context.Context, c admin.Cluster) error {
		_, err := c.ChangePlacement(ctx, placement.Request{Operation: placement.Unpin})
		return errors.Join(err, undrain(ctx, c, -1))
	}) &&
		o.until("the cluster is replicated, rack-safe and balanced", func(ctx context.Context, c admin.Cluster) error {
			report, err := c.Placement(ctx, false)
			if err != nil {
				return err
			}
			if report.Paused != "" || len(report.Moves) > 0 {
				return fmt.Errorf("%w: %d moves are planned; %s", errNotYet, len(report.Moves), report.Paused)
			}
			shards, err := shardsOf(ctx, c, len(report.Shards))
			if err != nil {
				return err
			}
			return errors.Join(w.checkShards(shards), w.checkBalance(shards), w.checkQuorum(ctx, c), checkSlots(report))
		})
}

// shardsOf describes all shards: __consumer_offsets has a partition on each.
func shardsOf(ctx context.Context, c admin.Cluster, count int) ([]kmsg.MetadataResponseTopicPartition, error) {
	r := kmsg.NewPtrMetadataRequest()
	r.Topics = []kmsg.MetadataRequestTopic{{Topic: new("__consumer_offsets")}}
	resp, err := r.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != count {
		return nil, fmt.Errorf("the metadata do not show %d shards: %+v", count, resp.Topics)
	}
	return resp.Topics[0].Partitions, nil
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
	if slices.Sort(onDisks); !slices.Equal(assigned, onDisks) {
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

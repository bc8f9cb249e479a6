package placement

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
)

// grownCluster returns a balanced cluster with 1,000 partitions per node, which more nodes have just joined. They have
// their shards, but no partitions or slots.
func grownCluster(b *testing.B, nodes, joined int) *image.Image {
	const slots, topicsPerNode, partitions = 64, 10, 100
	records := []image.Record{&image.Cluster{ID: "c", Slots: slots}}
	for i := range nodes + joined {
		shard := &image.Shard{ID: image.ShardID(i)}
		for r := range 3 {
			node := (i + r) % nodes
			if i >= nodes && r == 0 {
				node = i
			}
			shard.Replicas = append(shard.Replicas, image.Replica{Node: image.NodeID(node), ID: uint64(r + 1)})
		}
		records = append(records, &image.Node{ID: image.NodeID(i)}, shard)
	}
	for i := range slots {
		records = append(records, &image.Slot{Number: int32(i), Shard: image.ShardID(i % nodes)})
	}
	for i := range nodes * topicsPerNode {
		t := &image.Topic{Name: fmt.Sprint("topic-", i), ID: image.UUID{1, byte(i), byte(i >> 8)}}
		for p := range partitions {
			t.Queues = append(t.Queues,
				image.Placement{Shard: image.ShardID((i*partitions + p) % nodes), LocalID: int32(p / nodes)})
		}
		records = append(records, t)
	}
	img, err := new(image.Image).Apply(records...)
	must.OK(b, err)
	return img
}

// BenchmarkPlanning times complete plans for shards, slots and partitions: in a balanced cluster, and after a tenth
// more nodes have joined. See make scale.
func BenchmarkPlanning(b *testing.B) {
	for _, nodes := range []int{10, 30, 100} {
		for _, joined := range []int{0, nodes / 10} {
			b.Run(fmt.Sprintf("nodes=%d/joined=%d", nodes, joined), func(b *testing.B) {
				img, moves := grownCluster(b, nodes, joined), 0
				for b.Loop() {
					moves = len(PlanSlots(img, func(*image.Shard) bool { return false }))
					for range Plan(FromImage(img)) {
						moves++
					}
					for range PlanPartitions(PartitionsFromImage(img)) {
						moves++
					}
				}
				if (moves > 0) != (joined > 0) {
					b.Errorf("%d moves after %d nodes have joined", moves, joined)
				}
				b.ReportMetric(float64(moves), "moves")
			})
		}
	}
}

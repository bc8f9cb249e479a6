package controller

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
)

// rememberedLeader is a partition's leader as a client like librdkafka caches it, by topic name, for its whole
// lifetime.
type rememberedLeader struct {
	leader image.NodeID
	epoch  int32
	topic  image.UUID
}

// Whatever happens to a topic, a client that ignores lower epochs always learns the leader. In a cluster created by an
// older version, this holds for topics created after the last node was upgraded.
func TestLeaderEpochsNeverDecrease(t *testing.T) {
	for _, level := range []int32{movesLevel, FeatureLevel} {
		for seed := range uint64(200) {
			t.Run(fmt.Sprintf("level %d, seed %d", level, seed), func(t *testing.T) {
				playTopics(t, level, rand.New(rand.NewPCG(seed, 0)))
			})
		}
	}
}

func playTopics(t *testing.T, level int32, random *rand.Rand) {
	img, now := new(image.Image), int64(1000)
	run := func(cmd Command) any {
		now += random.Int64N(2000)
		next, _, result := Run(img, cmd, now)
		img = next
		return result
	}
	run(&Bootstrap{ClusterID: "c", FeatureLevel: level, Slots: 1, Shards: []NewShard{
		{UID: number(1), Replicas: []image.NodeID{1, 2, 3}}, {UID: number(2), Replicas: []image.NodeID{2, 3, 1}},
		{UID: number(3), Replicas: []image.NodeID{3, 1, 2}},
	}})
	clients := map[string]rememberedLeader{}
	names, ids := []string{"a", "b", "c"}, 0
	old := map[image.UUID]bool{} // topics created by the older version
	for step := range 150 {
		if step == 50 {
			run(&RaiseLevel{Level: FeatureLevel})
		}
		name := names[random.IntN(len(names))]
		switch random.IntN(6) {
		case 0, 1:
			ids++
			run(&CreateTopics{
				Topics: []NewTopic{{Name: name, ID: number(ids), Queues: 1 + random.Int32N(6), Replicas: -1}},
			})
		case 2:
			run(&DeleteTopics{Topics: []TopicRef{{Name: name}}})
		case 3:
			run(&GrowTopics{Topics: []Growth{{Name: name, Queues: 1 + random.Int32N(9)}}})
		default:
			shard, _ := img.Shard(image.ShardID(random.IntN(3)))
			run(&ReportLeader{
				Shard: shard.ID, Node: image.NodeID(1 + random.IntN(3)), Term: shard.Term + 1 + random.Int64N(5),
			})
		}
		if img.FeatureLevel() < epochsLevel {
			for topic := range img.Topics() {
				old[topic.ID] = true
			}
		}
		refreshClients(img, clients, func(partition string, known, current rememberedLeader) {
			if current.topic != known.topic && old[current.topic] {
				return
			}
			if current.epoch < known.epoch || current.epoch == known.epoch && current.topic != known.topic {
				t.Fatalf("step %d: clients cached %v for partition %s and receive %v", step, known, partition,
					current)
			}
		})
	}
}

// refreshClients updates the clients' caches from an image, and calls see for each partition that they already knew.
func refreshClients(
	img *image.Image, clients map[string]rememberedLeader, see func(partition string, known, current rememberedLeader),
) {
	for topic := range img.Topics() {
		for i, home := range topic.Queues {
			shard, _ := img.Shard(home.Shard)
			if shard.Leader == image.NoNode {
				continue
			}
			partition := fmt.Sprintf("%s-%d", topic.Name, i)
			current := rememberedLeader{shard.Leader, home.LeaderEpoch(shard.Term), topic.ID}
			if known, ok := clients[partition]; ok {
				see(partition, known, current)
			}
			clients[partition] = current
		}
	}
}

// Creating and deleting topics endlessly, at any rate, neither exhausts nor lowers the epochs.
func TestEpochsAreNotExhausted(t *testing.T) {
	const year = 365 * 24 * 3600 * 1000
	img, _, _ := Run(new(image.Image), &Bootstrap{ClusterID: "c", FeatureLevel: FeatureLevel, Slots: 1,
		Shards: []NewShard{{UID: number(1), Replicas: []image.NodeID{1}}}}, 0)
	img, _, _ = Run(img, &ReportLeader{Shard: 0, Node: 1, Term: 1}, 0)
	for _, c := range []struct {
		floor int32
		now   int64
		want  int32 // the floor after deleting a topic whose epoch equals the floor
	}{
		{0, 0, 2},
		{7, 0, 8},
		{epochBurst, 0, epochBurst},
		{epochBurst, 5000, epochBurst + 1},
		{epochBurst + 6, 5000, epochBurst + 6},
		{1_000_000_000, 32 * year, 1_000_000_001},
		{maxEpochFloor, 200 * year, maxEpochFloor},
	} {
		cluster, _ := img.Cluster()
		next := *cluster
		next.EpochFloor = c.floor
		at, err := img.Apply(&next)
		must.OK(t, err)
		at, _, _ = Run(at, &CreateTopics{Topics: []NewTopic{{Name: "a", ID: number(1), Queues: 1, Replicas: -1}}},
			c.now)
		at, _, _ = Run(at, &DeleteTopics{Topics: []TopicRef{{Name: "a"}}}, c.now)
		if got, _ := at.Cluster(); got.EpochFloor != c.want {
			t.Errorf("from %d, %d ms after the cluster was made, the floor is %d, want %d", c.floor, c.now,
				got.EpochFloor, c.want)
		}
	}
}

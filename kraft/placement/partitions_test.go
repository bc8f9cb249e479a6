package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

// shardsWith returns one shard per node with the given number of partitions, of three topics.
func shardsWith(counts ...int) Partitions {
	c, topics, number := Partitions{Surplus: image.NoShard}, []*image.Topic{{Name: "a"}, {Name: "b"}, {Name: "c"}}, 0
	for i, n := range counts {
		s := PartitionShard{ID: image.ShardID(i), Nodes: []image.NodeID{image.NodeID(i)}, Free: Unlimited}
		for range n {
			s.Partitions = append(s.Partitions, Partition{Topic: topics[number%3], Number: int32(number / 3)})
			number++
		}
		c.Shards = append(c.Shards, s)
	}
	return c
}

// settle applies plans until one is empty, and returns the number of moves by reason.
func settle(t *testing.T, c Partitions) map[image.MoveReason]int {
	t.Helper()
	reasons := map[image.MoveReason]int{}
	for range 1000 {
		var moves []PartitionMove
		for m := range PlanPartitions(c) {
			m.Partition = new(*m.Partition)
			moves = append(moves, m)
		}
		if len(moves) == 0 {
			return reasons
		}
		for _, m := range moves {
			from, to := &c.Shards[m.From], &c.Shards[m.To]
			i := slices.Index(from.Partitions, *m.Partition)
			if i < 0 || m.Blocked || m.Pinned || to.Pinned || m.From == m.To {
				t.Fatalf("invalid move %+v of %+v", m, m.Partition)
			}
			from.Partitions, to.Partitions = slices.Delete(from.Partitions, i, i+1), append(to.Partitions, *m.Partition)
			reasons[m.Reason]++
		}
	}
	t.Fatal("the plans do not converge")
	return nil
}

func TestPlanPartitions(t *testing.T) {
	each := func(shard int, change func(i int, p *Partition)) func(*Partitions) {
		return func(c *Partitions) {
			for i := range c.Shards[shard].Partitions {
				change(i, &c.Shards[shard].Partitions[i])
			}
		}
	}
	for _, test := range []struct {
		name   string
		counts []int
		change func(*Partitions)
		want   string
	}{
		{"growth", []int{24, 0, 0}, nil, "8 8 8 map[count:16]"},
		{"more growth", []int{8, 8, 8, 0, 0, 0}, nil, "4 4 4 4 4 4 map[count:12]"},
		{"small difference", []int{5, 4, 3}, nil, "5 4 3 map[]"},
		{"within a tenth", []int{104, 100, 96}, nil, "104 100 96 map[]"},
		{"blocked partitions do not count", []int{12, 0},
			each(0, func(i int, p *Partition) { p.Blocked = i < 8 }), "10 2 map[count:2]"},
		{"pinned partitions stay", []int{12, 0},
			each(0, func(i int, p *Partition) { p.Pinned = i < 10 }), "10 2 map[count:2]"},
		{"pinned shard", []int{6, 0, 0}, func(c *Partitions) { c.Shards[1].Pinned = true }, "3 0 3 map[count:3]"},
		{"full disk", []int{6, 0, 0}, func(c *Partitions) { c.Shards[1].Free = 0 }, "3 0 3 map[count:3]"},
		{"fewer replicas", []int{6, 0}, func(c *Partitions) { c.Shards[0].Nodes = []image.NodeID{0, 1} }, "6 0 map[]"},
		{"surplus", []int{2, 4, 4}, func(c *Partitions) { c.Surplus = 2 }, "5 5 0 map[retire:4]"},
		{"two hot partitions", []int{4, 4},
			each(0, func(i int, p *Partition) { p.Rate = int64(i/2) << 24 }), "3 5 map[traffic:1]"},
		{"one hot partition", []int{4, 4},
			each(0, func(i int, p *Partition) { p.Rate = int64(i/3) << 24 }), "4 4 map[]"},
		{"recently moved", []int{4, 4},
			each(0, func(_ int, p *Partition) { p.Rate, p.Recent = 1<<24, true }), "4 4 map[]"},
		{"little traffic", []int{4, 4}, each(0, func(_ int, p *Partition) { p.Rate = 1000 }), "4 4 map[]"},
		{"large partitions", []int{4, 4},
			each(0, func(_ int, p *Partition) { p.Bytes = 1 << 33 }), "3 5 map[bytes:3]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := shardsWith(test.counts...)
			if test.change != nil {
				test.change(&c)
			}
			reasons := settle(t, c)
			var got strings.Builder
			for _, s := range c.Shards {
				fmt.Fprint(&got, len(s.Partitions), " ")
			}
			fmt.Fprint(&got, reasons)
			if got.String() != test.want {
				t.Errorf("got %s, want %s", &got, test.want)
			}
		})
	}
}

// Counts, traffic and bytes must not undo each other, even without the cooldown.
func TestPartitionPlansConverge(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		counts := make([]int, 2+r.IntN(7))
		for i := range counts {
			counts[i] = r.IntN(20)
		}
		c := shardsWith(counts...)
		for _, s := range c.Shards {
			for i := range s.Partitions {
				s.Partitions[i].Load = Load{Bytes: 1 << r.IntN(36), Rate: 1 << r.IntN(26)}
			}
		}
		settle(t, c)
		if PartitionSkew(c) > 2 {
			t.Fatalf("seed %d: the counts differ by %d", seed, PartitionSkew(c))
		}
	}
}

func TestPlanAvoidsRocketMQHops(t *testing.T) {
	kafka, rocket := &image.Topic{Name: "kafka"}, &image.Topic{Name: "rocket", RocketMQ: true, MoveEpoch: 1}
	for _, test := range []struct {
		name string
		last Partition // the largest partition of the first node, whose others are RocketMQ partitions at home
	}{
		{"a topic without RocketMQ clients", Partition{Topic: kafka}},
		{"a partition whose home is the target", Partition{Topic: rocket, Home: 1}},
	} {
		c := shardsWith(6, 0)
		all := c.Shards[0].Partitions
		for i := range all {
			all[i] = Partition{Topic: rocket, Number: int32(i)}
		}
		test.last.Number, test.last.Bytes = 5, 1000
		all[5] = test.last
		if moves := slices.Collect(PlanPartitions(c)); len(moves) != 3 || *moves[0].Partition != test.last {
			t.Errorf("%s does not move first: %+v", test.name, moves)
		}
	}
}

func TestSurplus(t *testing.T) {
	for _, test := range []struct {
		name   string
		needed int
		change func([]PartitionShard)
		want   image.ShardID
	}{
		{"none", 4, func([]PartitionShard) {}, image.NoShard},
		{"the smallest but the first", 3, func([]PartitionShard) {}, 2},
		{"closing", 3, func(s []PartitionShard) { s[3].Closing = true }, 3},
		{"RocketMQ address", 3, func(s []PartitionShard) { s[2].Addresses = 1 }, 1},
		{"blocked partition", 3, func(s []PartitionShard) { s[2].Partitions[0].Blocked = true }, 1},
		{"pinned", 3, func(s []PartitionShard) { s[2].Pinned = true }, image.NoShard},
		{"pinned and empty", 3, func(s []PartitionShard) { s[3].Pinned, s[3].Partitions = true, nil }, 3},
	} {
		c := shardsWith(0, 3, 2, 4)
		test.change(c.Shards)
		if Surplus(c, test.needed) != test.want {
			t.Errorf("%s: shard %d, want %d", test.name, Surplus(c, test.needed), test.want)
		}
	}
}

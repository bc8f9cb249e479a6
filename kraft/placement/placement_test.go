package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

// parse builds a cluster. Nodes are numbered from 1 and written as their rack: "-" for none, "x" for a node that is
// drained, and a suffix "!" for one that is down. A shard is its nodes' digits, with a suffix "p" if it is pinned.
func parse(nodes, shards string) (c Cluster) {
	c.ReplicationFactor = 3
	for i, word := range strings.Fields(nodes) {
		if word != "x" {
			c.Nodes = append(c.Nodes, Node{
				ID: image.NodeID(i + 1), Rack: strings.Trim(word, "-!"), Down: strings.HasSuffix(word, "!"),
				Free: Unlimited,
			})
		}
	}
	for i, word := range strings.Fields(shards) {
		s := Shard{ID: image.ShardID(i), Pinned: strings.HasSuffix(word, "p")}
		for _, digit := range strings.TrimSuffix(word, "p") {
			s.Nodes = append(s.Nodes, image.NodeID(digit-'0'))
		}
		c.Shards = append(c.Shards, s)
	}
	c.MinShards = len(c.Nodes)
	return c
}

func describe(c Cluster) string {
	digits := func(nodes []image.NodeID) string {
		return strings.Trim(strings.ReplaceAll(fmt.Sprint(nodes), " ", ""), "[]")
	}
	var moves []string
	for m := range Plan(c) {
		moves = append(moves, fmt.Sprintf("%s:%s>%s", m.Reason, digits(m.From), digits(m.To)))
	}
	return strings.Join(moves, " ")
}

func TestPlan(t *testing.T) {
	for _, tc := range []struct {
		name, nodes, shards string
		change              func(*Cluster)
		want                string
	}{
		{name: "three founders", nodes: "- - -", want: "create:>123 create:>231 create:>312"},
		{name: "two nodes keep one replica", nodes: "- -", shards: "1", want: "create:>2"},
		{name: "balanced", nodes: "a b c", shards: "123 231 312"},
		{
			name: "restore spreads leaders", nodes: "- - -", shards: "1 1 1",
			want: "replicate:1>213 replicate:1>321 replicate:1>123",
		},
		{
			name: "drained nodes are not refilled", nodes: "x x - - -", shards: "234 345 452",
			want: "evacuate:234>543 evacuate:452>453",
		},
		{
			name: "drain keeps racks apart", nodes: "x b c a b c", shards: "123 456 234 561 345 612",
			want: "evacuate:123>234 evacuate:561>564 evacuate:612>624",
		},
		{name: "no replacement", nodes: "x - -", shards: "123 231 312"},
		{name: "a node that is down gets nothing", nodes: "x - - -!", shards: "123 231 312"},
		{name: "pinned shards stay", nodes: "a a b c", shards: "123p 123p 123p 123p"},
		{name: "pinned shards are evacuated", nodes: "x - - -", shards: "213p 342 423", want: "evacuate:213>234"},
		{name: "five replicas", nodes: "- - - - -", shards: "123p", want: "create:>45231",
			change: func(c *Cluster) { c.ReplicationFactor, c.MinShards = 5, 2 }},
		{name: "five replicas shrink only for a drain", nodes: "x - - - -", shards: "12345", want: "evacuate:12345>234",
			change: func(c *Cluster) { c.MinShards = 0 }},
		{name: "bytes break ties", nodes: "x - - - -", shards: "231 4p 5p", want: "evacuate:231>235",
			change: func(c *Cluster) {
				c.MinShards, c.ReplicationFactor, c.Shards[1].Bytes = 0, 0, 100
			}},
		{name: "a full disk gets nothing", nodes: "x - - - -", shards: "231", want: "evacuate:231>235",
			change: func(c *Cluster) { c.MinShards, c.Shards[0].Bytes, c.Nodes[2].Free = 0, 100, 99 }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := parse(tc.nodes, tc.shards)
			if tc.change != nil {
				tc.change(&c)
			}
			if got := describe(c); got != tc.want {
				t.Errorf("got  %q\nwant %q", got, tc.want)
			}
		})
	}
}

// randomCluster has up to maxNodes nodes. Some replicas are on nodes that have left.
func randomCluster(rng *rand.Rand, maxNodes, maxShards int) Cluster {
	c := Cluster{ReplicationFactor: 3 + 2*rng.IntN(2)}
	nodes, racks := 3+rng.IntN(maxNodes-2), rng.IntN(5)
	for i := range nodes {
		n := Node{ID: image.NodeID(i + 1), Free: Unlimited}
		if racks > 0 {
			n.Rack = fmt.Sprint("rack-", rng.IntN(racks))
		}
		c.Nodes = append(c.Nodes, n)
	}
	full := Replicas(c.ReplicationFactor, nodes)
	crowd := full + rng.IntN(nodes+3-full) // replicas start on the first nodes only
	for i := range rng.IntN(maxShards + 1) {
		s := Shard{ID: image.ShardID(i), Bytes: rng.Int64N(1 << 40)}
		for _, n := range rng.Perm(crowd)[:[]int{1, full, full}[rng.IntN(3)]] {
			s.Nodes = append(s.Nodes, image.NodeID(n+1))
		}
		c.Shards = append(c.Shards, s)
	}
	c.MinShards = rng.IntN(maxShards + 1)
	return c
}

// converge executes plans as the controller does: all required moves, or else one optional move, and then a new plan.
// The shards grow and shrink meanwhile. It fails if a placement repeats or a move is invalid.
func converge(t *testing.T, rng *rand.Rand, c Cluster) Cluster {
	t.Helper()
	c.Shards = slices.Clone(c.Shards)
	for seen := map[string]bool{}; ; {
		var state []string
		for i := range c.Shards {
			c.Shards[i].Bytes = rng.Int64N(1 << 40)
			state = append(state, fmt.Sprint(c.Shards[i].Nodes))
		}
		key := strings.Join(state, "")
		if seen[key] {
			t.Fatalf("the plan oscillates at %+v", c)
		}
		seen[key] = true
		input := fmt.Sprint(c)
		var moves []Move
		for m := range Plan(c) {
			if m.Reason.Required() || len(moves) == 0 {
				moves = append(moves, m)
			}
			if !m.Reason.Required() {
				break
			}
		}
		if fmt.Sprint(c) != input {
			t.Fatalf("Plan changed its input %s", input)
		}
		if len(moves) == 0 {
			return c
		}
		for _, m := range moves {
			checkMove(t, c, m)
			if m.Reason == Create {
				c.Shards = append(c.Shards, Shard{ID: image.ShardID(len(c.Shards)), Nodes: m.To})
			} else {
				c.Shards[m.Shard].Nodes = m.To
			}
		}
	}
}

func checkMove(t *testing.T, c Cluster, m Move) {
	t.Helper()
	added := 0
	for i, id := range m.To {
		at := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.ID == id })
		isNew := !slices.Contains(m.From, id)
		if at < 0 && (isNew || m.Reason.Required()) || isNew && c.Nodes[at].Down || slices.Contains(m.To[:i], id) {
			t.Fatalf("%+v uses node %d in %+v", m, id, c)
		}
		if isNew {
			added++
		}
	}
	if len(m.To)%2 == 0 || !m.Reason.Required() && (added > 1 || len(m.To) != len(m.From) || c.Shards[m.Shard].Pinned) {
		t.Fatalf("%+v is invalid in %+v", m, c)
	}
}

// score measures a placement independently of the policy. Lower is better, the first number before the second.
func score(c Cluster) (rackPairs, replicaSquares int) {
	replicas := map[image.NodeID]int{}
	for _, s := range c.Shards {
		for i, id := range s.Nodes {
			replicas[id]++
			for _, other := range s.Nodes[:i] {
				if rack := c.Nodes[id-1].Rack; rack != "" && rack == c.Nodes[other-1].Rack {
					rackPairs++
				}
			}
		}
	}
	for _, n := range replicas {
		replicaSquares += n * n
	}
	return rackPairs, replicaSquares
}

func spread(c Cluster, count func(s Shard, id image.NodeID) bool) int {
	loads := map[image.NodeID]int{}
	for _, n := range c.Nodes {
		loads[n.ID] = 0
		for _, s := range c.Shards {
			if count(s, n.ID) {
				loads[n.ID]++
			}
		}
	}
	all := slices.Collect(maps.Values(loads))
	return slices.Max(all) - slices.Min(all)
}

func TestPlanConvergesToBalance(t *testing.T) {
	for seed := range uint64(600) {
		rng := rand.New(rand.NewPCG(seed, 1))
		start := randomCluster(rng, 10, 24)
		c := converge(t, rng, start)
		for _, s := range c.Shards {
			gone := slices.ContainsFunc(s.Nodes, func(id image.NodeID) bool { return int(id) > len(c.Nodes) })
			if gone || len(s.Nodes) != Replicas(c.ReplicationFactor, len(c.Nodes)) {
				t.Fatalf("seed %d: shard %+v in %+v", seed, s, c)
			}
		}
		if len(c.Shards) != max(len(start.Shards), start.MinShards) || len(RackViolations(c)) > 0 {
			t.Fatalf("seed %d: %+v became %+v", seed, start, c)
		}
		inRack := map[string]int{}
		for _, n := range c.Nodes {
			inRack[n.Rack]++
		}
		sizes := slices.Collect(maps.Values(inRack))
		replicaSkew := spread(c, func(s Shard, id image.NodeID) bool { return slices.Contains(s.Nodes, id) })
		leaderSkew := spread(c, func(s Shard, id image.NodeID) bool { return s.Nodes[0] == id })
		if r, l := Skew(c); r != replicaSkew || l != leaderSkew {
			t.Fatalf("seed %d: Skew is %d and %d, want %d and %d", seed, r, l, replicaSkew, leaderSkew)
		}
		// Racks of different sizes can force a skew.
		if slices.Min(sizes) == slices.Max(sizes) && replicaSkew > 1 || replicaSkew <= 1 && leaderSkew > 1 {
			t.Fatalf("seed %d: skew of %d replicas and %d leaders in %+v", seed, replicaSkew, leaderSkew, c)
		}
	}
}

// TestPlanIsOptimal compares small clusters with an exhaustive search.
func TestPlanIsOptimal(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 2))
		c := converge(t, rng, randomCluster(rng, 6, 4))
		racks, squares := score(c)
		var choices [][]image.NodeID
		for set := range 1 << len(c.Nodes) {
			var nodes []image.NodeID
			for i, n := range c.Nodes {
				if set>>i&1 == 1 {
					nodes = append(nodes, n.ID)
				}
			}
			if len(nodes) == Replicas(c.ReplicationFactor, len(c.Nodes)) {
				choices = append(choices, nodes)
			}
		}
		other := Cluster{Nodes: c.Nodes, Shards: make([]Shard, len(c.Shards))}
		var search func(shard, from int)
		search = func(shard, from int) {
			if shard == len(c.Shards) {
				if r, s := score(other); r < racks || r == racks && s < squares {
					t.Fatalf("seed %d: %+v is better than %+v", seed, other.Shards, c)
				}
				return
			}
			for i := from; i < len(choices); i++ {
				other.Shards[shard].Nodes = choices[i]
				search(shard+1, i)
			}
		}
		search(0, 0)
	}
}

// TestPlanRespectsPinsAndFailures relies on the checks in converge.
func TestPlanRespectsPinsAndFailures(t *testing.T) {
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 3))
		c := randomCluster(rng, 10, 24)
		for i := range c.Nodes {
			c.Nodes[i].Down = rng.IntN(6) == 0
		}
		for i := range c.Shards {
			c.Shards[i].Pinned = rng.IntN(3) == 0
		}
		end := converge(t, rng, c)
		for i, s := range c.Shards {
			for _, id := range s.Nodes {
				if stays := int(id) <= len(c.Nodes) && (s.Pinned || c.Nodes[id-1].Down); stays &&
					!slices.Contains(end.Shards[i].Nodes, id) {
					t.Fatalf("seed %d: shard %+v became %+v", seed, s, end.Shards[i])
				}
			}
		}
	}
}

func BenchmarkPlan(b *testing.B) {
	c := parse(strings.Repeat("a b c ", 20), "")
	c.MinShards = 1024
	for b.Loop() {
		for range Plan(c) {
		}
	}
}

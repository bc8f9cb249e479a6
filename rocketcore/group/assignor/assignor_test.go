package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/rocketcore/message"
)

// shown formats an assignment as "a0 a1 | b0".
func shown(shares [][]message.Queue) string {
	var members []string
	for _, share := range shares {
		var parts []string
		for _, q := range share {
			parts = append(parts, fmt.Sprintf("%c%d", 'a'+q.Topic[15], q.Number))
		}
		members = append(members, strings.Join(parts, " "))
	}
	return strings.Join(members, " | ")
}

func topicsOf(partitions ...int32) (topics []Topic) {
	for i, n := range partitions {
		topics = append(topics, Topic{ID: message.TopicID{15: byte(i)}, Partitions: n})
	}
	return topics
}

func had(text string) (has []message.Queue) {
	for _, part := range strings.Fields(text) {
		has = append(has, message.Queue{Topic: message.TopicID{15: part[0] - 'a'}, Number: int32(part[1] - '0')})
	}
	return has
}

func TestAssignors(t *testing.T) {
	both := []int{0, 1}
	for _, c := range []struct {
		name     string
		assignor string
		topics   []Topic
		members  []Member
		want     string
	}{
		{
			"ranges of both topics meet", "range", topicsOf(3, 3),
			[]Member{{ID: "m0", Topics: both}, {ID: "m1", Topics: both}}, "a0 a1 b0 b1 | a2 b2",
		},
		{
			"static members first", "range", topicsOf(3),
			[]Member{{ID: "a", Topics: both[:1]}, {ID: "z", Instance: "i", Topics: both[:1]}}, "a2 | a0 a1",
		},
		{
			"ranges among readers only", "range", topicsOf(2, 3),
			[]Member{{ID: "m0", Topics: both}, {ID: "m1", Topics: both[1:]}}, "a0 a1 b0 b1 | b2",
		},
		{
			"more members than partitions", "range", topicsOf(1),
			[]Member{{ID: "m0", Topics: both[:1]}, {ID: "m1", Topics: both[:1]}}, "a0 | ",
		},
		{
			"some of each topic", "uniform", topicsOf(2, 2),
			[]Member{{ID: "m0", Topics: both}, {ID: "m1", Topics: both}}, "a0 b0 | a1 b1",
		},
		{"a third member", "uniform", topicsOf(6),
			[]Member{
				{Topics: both[:1], Has: had("a0 a1 a2")}, {Topics: both[:1], Has: had("a3 a4 a5")}, {Topics: both[:1]},
			},
			"a0 a1 | a3 a4 | a2 a5"},
		{
			"deleted or unsubscribed partitions", "uniform", topicsOf(2, 2),
			[]Member{{Topics: both[:1], Has: had("a0 a7 b0 c0")}, {Topics: both[1:]}}, "a0 a1 | b0 b1",
		},
		{
			"partition claimed by two members", "uniform", topicsOf(2),
			[]Member{{Topics: both[:1], Has: had("a0")}, {Topics: both[:1], Has: had("a0 a1")}}, "a0 | a1",
		},
		{
			"different topics", "uniform", topicsOf(4, 2), []Member{{Topics: both}, {Topics: both[:1]}},
			"a2 b0 b1 | a0 a1 a3",
		},
		{"one partition for all", "simple", topicsOf(1), []Member{{Topics: both[:1]}, {Topics: both[:1]}}, "a0 | a0"},
		{
			"more partitions than sharers", "simple", topicsOf(3), []Member{{Topics: both[:1]}, {Topics: both[:1]}},
			"a0 a2 | a1",
		},
		{
			"fewer partitions than sharers", "simple", topicsOf(2),
			[]Member{{Topics: both[:1]}, {Topics: both[:1]}, {Topics: both[:1]}}, "a0 a1 | a1 | a0",
		},
		{
			"share members keep their partitions", "simple", topicsOf(4),
			[]Member{{Topics: both[:1], Has: had("a0 a1 a2 a3")}, {Topics: both[:1]}}, "a0 a1 | a2 a3",
		},
		{
			"sharers of different topics", "simple", topicsOf(2, 1), []Member{{Topics: both}, {Topics: both[1:]}},
			"a0 a1 b0 | b0",
		},
		{"topic without subscribers", "uniform", topicsOf(2, 2), []Member{{Topics: both[:1]}}, "a0 a1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			assign := ByName[c.assignor]
			if c.assignor == "simple" {
				assign = Simple
			}
			if got := shown(assign(c.topics, c.members)); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// TestEveryPartitionHasOneMember checks the properties of every assignor, and the additional guarantees of Uniform.
func TestEveryPartitionHasOneMember(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 400 {
		var partitions []int32
		for range 1 + rng.IntN(5) {
			partitions = append(partitions, rng.Int32N(9))
		}
		topics, members, alike := topicsOf(partitions...), make([]Member, 1+rng.IntN(8)), round%2 == 0
		for i := range members {
			members[i].ID = fmt.Sprint("m", i)
			for topic := range topics {
				if alike || rng.IntN(2) == 0 {
					members[i].Topics = append(members[i].Topics, topic)
				}
			}
		}
		for name, assign := range ByName {
			first := assign(topics, members)
			check(t, topics, members, first)
			if name != "uniform" {
				continue
			}
			checkEven(t, topics, members, first, alike)
			for i := range members {
				members[i].Has = first[i]
			}
			if again := assign(topics, members); shown(again) != shown(first) {
				t.Fatalf("nothing has changed, and %s became %s", shown(first), shown(again))
			}
			gone := rng.IntN(len(members))
			rest := slices.Delete(slices.Clone(members), gone, gone+1)
			after := assign(topics, rest)
			check(t, topics, rest, after)
			if !alike {
				continue
			}
			for i := range rest { // when a member leaves, the others only gain partitions
				for _, q := range rest[i].Has {
					if !slices.Contains(after[i], q) {
						t.Fatalf("a member went, and another lost %v: %s became %s", q, shown(first), shown(after))
					}
				}
			}
		}
	}
}

func check(t *testing.T, topics []Topic, members []Member, shares [][]message.Queue) {
	t.Helper()
	owners := map[message.Queue]int{}
	for i, share := range shares {
		for _, q := range share {
			owners[q]++
			if topic := int(q.Topic[15]); !slices.Contains(members[i].Topics, topic) ||
				q.Number >= topics[topic].Partitions || owners[q] > 1 {
				t.Fatalf("%v is not for member %d alone: %s", q, i, shown(shares))
			}
		}
	}
	want := 0
	for i, topic := range topics {
		if slices.ContainsFunc(members, func(m Member) bool { return slices.Contains(m.Topics, i) }) {
			want += int(topic.Partitions)
		}
	}
	if len(owners) != want {
		t.Fatalf("%d partitions have a member, of %d: %s", len(owners), want, shown(shares))
	}
}

func checkEven(t *testing.T, topics []Topic, members []Member, shares [][]message.Queue, alike bool) {
	t.Helper()
	for i := range members {
		for k := range members {
			if len(shares[i]) < len(shares[k])+2 {
				continue
			}
			if alike || slices.ContainsFunc(shares[i], func(q message.Queue) bool {
				return slices.Contains(members[k].Topics, int(q.Topic[15]))
			}) {
				t.Fatalf("member %d could give to %d: %s", i, k, shown(shares))
			}
		}
	}
}

func BenchmarkUniform(b *testing.B) {
	topics, members := topicsOf(2000), make([]Member, 200)
	for i := range members {
		members[i].Topics = []int{0}
	}
	for i, share := range Uniform(topics, members[1:]) {
		members[i+1].Has = share
	}
	for b.Loop() {
		Uniform(topics, members)
	}
}

package assignor

import (
	"cmp"
	"math"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// Uniform balances the partitions across members, moving as few as possible.
//
// If all members have the same subscription, their partition counts differ by at most one. Otherwise, no single
// partition can be moved to another member to improve the balance between the two.
func Uniform(topics []Topic, members []Member) [][]message.Queue {
	if len(members) == 0 {
		return nil
	}
	alike := !slices.ContainsFunc(members, func(m Member) bool { return !slices.Equal(m.Topics, members[0].Topics) })
	u := newUniform(topics, members)
	if alike {
		u.even()
	} else {
		u.uneven()
	}
	for i := range u.shares {
		slices.SortFunc(u.shares[i], message.Queue.Compare)
	}
	return u.shares
}

// uniform is the state of one assignment computation.
type uniform struct {
	topics  []Topic
	members []Member
	index   map[message.TopicID]int
	shares  [][]message.Queue
	taken   [][]bool // by topic and partition
}

func newUniform(topics []Topic, members []Member) *uniform {
	u := &uniform{
		topics: topics, members: members, index: make(map[message.TopicID]int, len(topics)),
		shares: make([][]message.Queue, len(members)),
		taken:  make([][]bool, len(topics)),
	}
	for i, t := range topics {
		u.index[t.ID] = i
		u.taken[i] = make([]bool, t.Partitions)
	}
	return u
}

// keep lets a member retain up to limit of its current partitions that are still valid for it.
func (u *uniform) keep(member, limit int) {
	for _, q := range u.members[member].Has {
		if len(u.shares[member]) >= limit {
			return
		}
		t, there := u.index[q.Topic]
		if !there || q.Number < 0 || int(q.Number) >= len(u.taken[t]) || u.taken[t][q.Number] {
			continue
		}
		if _, reads := slices.BinarySearch(u.members[member].Topics, t); reads {
			u.taken[t][q.Number] = true
			u.shares[member] = append(u.shares[member], q)
		}
	}
}

// even assigns to members with identical subscriptions: all get the same number of partitions, and some get one more.
func (u *uniform) even() {
	total := 0
	for _, t := range u.members[0].Topics {
		total += len(u.taken[t])
	}
	base, extra := total/len(u.members), total%len(u.members)
	quota := make([]int, len(u.members))
	for i := range u.members {
		quota[i] = base
		u.keep(i, base+min(extra, 1))
		if len(u.shares[i]) > base {
			quota[i]++
			extra--
		}
	}
	var open []int // members below their quota, in order
	for i := range u.members {
		if quota[i] == base && extra > 0 {
			quota[i]++
			extra--
		}
		if len(u.shares[i]) < quota[i] {
			open = append(open, i)
		}
	}
	// Assign round-robin, so that each member gets some of every topic.
	turn := 0
	for q := range u.free {
		turn %= len(open)
		i := open[turn]
		u.shares[i] = append(u.shares[i], q)
		if len(u.shares[i]) < quota[i] {
			turn++
		} else {
			open = slices.Delete(open, turn, turn+1)
		}
	}
}

// free yields the unassigned partitions of subscribed topics.
func (u *uniform) free(yield func(message.Queue) bool) {
	read := make([]bool, len(u.topics))
	for i := range u.members {
		for _, t := range u.members[i].Topics {
			read[t] = true
		}
	}
	for t := range u.topics {
		for n, taken := range u.taken[t] {
			if read[t] && !taken && !yield(message.Queue{Topic: u.topics[t].ID, Number: int32(n)}) {
				return
			}
		}
	}
}

// uneven assigns to members with different subscriptions. Each unassigned partition goes to the subscriber with the
// fewest partitions, starting with the topics that have the fewest subscribers. Partitions then move as long as that
// improves the balance.
func (u *uniform) uneven() {
	readers := make([][]int, len(u.topics))
	for i := range u.members {
		u.keep(i, math.MaxInt)
		for _, t := range u.members[i].Topics {
			readers[t] = append(readers[t], i)
		}
	}
	order := make([]int, len(u.topics))
	for t := range order {
		order[t] = t
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(len(readers[a]), len(readers[b])) })
	for _, t := range order {
		for n, taken := range u.taken[t] {
			if !taken && len(readers[t]) > 0 {
				to := slices.MinFunc(readers[t], u.compare)
				u.shares[to] = append(u.shares[to], message.Queue{Topic: u.topics[t].ID, Number: int32(n)})
			}
		}
	}
	for moved := true; moved; { // terminates: each move decreases the sum of squares
		moved = false
		for _, t := range order {
			for len(readers[t]) > 1 && u.move(t, readers[t]) {
				moved = true
			}
		}
	}
}

func (u *uniform) compare(a, b int) int { return cmp.Compare(len(u.shares[a]), len(u.shares[b])) }

// move moves one partition of a topic from its most loaded owner to its least loaded subscriber. It returns false if
// that would not improve the balance.
func (u *uniform) move(t int, readers []int) bool {
	to := slices.MinFunc(readers, u.compare)
	from := -1
	at := 0
	for _, i := range readers {
		if len(u.shares[i]) < len(u.shares[to])+2 || from >= 0 && len(u.shares[i]) <= len(u.shares[from]) {
			continue
		}
		// Take the last one: prefer a newly assigned partition over one that the member already owned.
		for n := len(u.shares[i]) - 1; n >= 0; n-- {
			if u.shares[i][n].Topic == u.topics[t].ID {
				from, at = i, n
				break
			}
		}
	}
	if from < 0 {
		return false
	}
	u.shares[to] = append(u.shares[to], u.shares[from][at])
	u.shares[from] = slices.Delete(u.shares[from], at, at+1)
	return true
}

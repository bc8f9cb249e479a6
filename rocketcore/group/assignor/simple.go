package assignor

import (
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// Simple assigns partitions to the members of a share group (KIP-932), where a partition may have several members.
//
// Every partition gets a member, and the members' partition counts differ by at most one. If subscriptions differ, this
// holds per topic. A member keeps its partitions as far as the balance allows.
func Simple(topics []Topic, members []Member) [][]message.Queue {
	shares := make([][]message.Queue, len(members))
	if len(members) == 0 {
		return shares
	}
	if slices.ContainsFunc(members, func(m Member) bool { return !slices.Equal(m.Topics, members[0].Topics) }) {
		for t := range topics {
			var readers []int
			for i := range members {
				if slices.Contains(members[i].Topics, t) {
					readers = append(readers, i)
				}
			}
			deal(partitions(topics[t:t+1]), readers, members, shares)
		}
	} else {
		read, readers := make([]Topic, len(members[0].Topics)), make([]int, len(members))
		for i, t := range members[0].Topics {
			read[i] = topics[t]
		}
		for i := range members {
			readers[i] = i
		}
		deal(partitions(read), readers, members, shares)
	}
	for i := range shares {
		slices.SortFunc(shares[i], message.Queue.Compare)
	}
	return shares
}

func partitions(topics []Topic) (all []message.Queue) {
	for _, t := range topics {
		for n := range t.Partitions {
			all = append(all, message.Queue{Topic: t.ID, Number: n})
		}
	}
	return all
}

// deal assigns partitions to members that all subscribe to them.
func deal(queues []message.Queue, readers []int, members []Member, shares [][]message.Queue) {
	if len(queues) == 0 || len(readers) == 0 {
		return
	}
	each := (len(readers) + len(queues) - 1) / len(queues) // members per partition
	base, extra := each*len(queues)/len(readers), each*len(queues)%len(readers)
	taken, index := make([]int, len(queues)), make(map[message.Queue]int, len(queues))
	for i, q := range queues {
		index[q] = i
	}
	mine, quota := make([]map[int]bool, len(readers)), make([]int, len(readers))
	for r, i := range readers {
		mine[r], quota[r] = map[int]bool{}, base
		for _, q := range members[i].Has {
			at, there := index[q]
			if !there || taken[at] == each {
				continue
			}
			if len(mine[r]) == quota[r] {
				if quota[r] > base || extra == 0 {
					break
				}
				quota[r]++
				extra--
			}
			mine[r][at] = true
			taken[at]++
		}
	}
	for r := 0; extra > 0; r++ {
		if quota[r] == base {
			quota[r]++
			extra--
		}
	}
	turn := 0
	for round := 1; round <= each; round++ { // the first round gives every partition a member
		for at := range queues {
			for tries := 0; taken[at] < round && tries < len(readers); tries++ {
				r := turn % len(readers)
				turn++
				if len(mine[r]) < quota[r] && !mine[r][at] {
					mine[r][at] = true
					taken[at]++
				}
			}
		}
	}
	for r, i := range readers {
		for at := range mine[r] {
			shares[i] = append(shares[i], queues[at])
		}
	}
}

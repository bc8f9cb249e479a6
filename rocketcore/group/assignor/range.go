package assignor

import (
	"cmp"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// Range assigns each member a range of each topic that it subscribes to. Topics with the same subscribers and partition
// count are co-partitioned, so records with the same key go to the same member.
//
// Members get their ranges in order of their ids. Static members come first, ordered by instance id, so they keep their
// ranges across restarts.
func Range(topics []Topic, members []Member) [][]message.Queue {
	order := make([]int, len(members))
	readers := make([]int32, len(topics))
	for i := range members {
		order[i] = i
		for _, t := range members[i].Topics {
			readers[t]++
		}
	}
	slices.SortFunc(order, func(a, b int) int { return compareMembers(&members[a], &members[b]) })
	shares := make([][]message.Queue, len(members))
	next, served := make([]int32, len(topics)), make([]int32, len(topics))
	for _, i := range order {
		for _, t := range members[i].Topics {
			topic := &topics[t]
			size := topic.Partitions / readers[t]
			if served[t] < topic.Partitions%readers[t] {
				size++
			}
			served[t]++
			for range size {
				shares[i] = append(shares[i], message.Queue{Topic: topic.ID, Number: next[t]})
				next[t]++
			}
		}
		slices.SortFunc(shares[i], message.Queue.Compare)
	}
	return shares
}

func compareMembers(a, b *Member) int {
	if (a.Instance == "") != (b.Instance == "") {
		if a.Instance != "" {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.ID, b.ID))
}

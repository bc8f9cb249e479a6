// Package assignor assigns partitions to the members of a group with server-side assignment (KIP-848).
//
// Each assignor is a pure function of the members, their subscriptions, the topics and, for [Uniform] and [Simple], the
// current assignment:
//
//	shares := assignor.Uniform(topics, members)
//	// shares[i] is the assignment of members[i]
//
// Every subscribed partition goes to exactly one member, except with [Simple], which is for share groups (KIP-932).
package assignor

import (
	"github.com/duolog/duolog/rocketcore/message"
)

// Topic is a subscribed topic.
type Topic struct {
	ID         message.TopicID
	Partitions int32
}

// Member is a member of the group.
type Member struct {
	ID       string
	Instance string          // "" for a dynamic member
	Topics   []int           // its subscription: indexes into topics, ascending
	Has      []message.Queue // its current assignment, ascending; may include deleted topics
}

// An Assignor computes an assignment. Element i of the result holds the partitions of member i, in ascending order.
type Assignor func(topics []Topic, members []Member) [][]message.Queue

// ByName maps the names that clients and settings use (group.consumer.assignors) to assignors.
var ByName = map[string]Assignor{"uniform": Uniform, "range": Range}

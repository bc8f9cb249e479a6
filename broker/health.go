package broker

import (
	"slices"
	"strings"

	"github.com/duolog/duolog/broker/peers"
)

// degradedReason describes what is unavailable although this node is running.
func (b *Broker) degradedReason() string {
	partitions := b.shards.Outage()
	quorum := b.quorumProblem()
	if partitions != "" && quorum != "" {
		quorum = peers.LeaderlessQuorum // partitions already includes the remedy
	}
	reasons := []string{
		b.fitness.UnfitReason(), b.dirs.Problem(), b.dirs.FullDisks(), partitions, quorum,
		b.listeners.Limits().Problem(),
	}
	return strings.Join(slices.DeleteFunc(reasons, func(s string) bool { return s == "" }), "; ")
}

// quorumProblem describes why the metadata quorum is unreachable, or returns "".
func (b *Broker) quorumProblem() string {
	if b.peers == nil {
		return ""
	}
	return b.peers.QuorumProblem()
}

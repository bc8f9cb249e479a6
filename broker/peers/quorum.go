package peers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
)

const (
	// quorumInterval is the interval between checks of the metadata quorum.
	quorumInterval = 500 * time.Millisecond
	// quorumChecks is the number of checks after which a problem is logged. They take longer than an election.
	quorumChecks = 7
)

// LeaderlessQuorum is the beginning of most results of QuorumProblem, without the cause and the remedy.
const LeaderlessQuorum = "the metadata quorum has no reachable leader: topics, group settings and nodes cannot be " +
	"changed, and no node can start"

// QuorumProblem describes why the metadata quorum is unreachable, or returns "". Shards are still served without it.
func (p *Network) QuorumProblem() string {
	meta := p.metadata()
	if meta != nil && meta.QuorumReachable() {
		return ""
	}
	var down []image.NodeID
	for _, v := range p.QuorumVoters() {
		if v == p.id() {
			continue
		}
		err := p.mesh.ConnError(int32(v))
		if rejected := (*peer.RejectedError)(nil); errors.As(err, &rejected) {
			return fmt.Sprintf("node %d rejects this node: %s", v, p.explain(rejected.Message)) +
				p.addressAdvice(v)
		}
		if err != nil {
			down = append(down, v)
		}
	}
	switch {
	case len(down) > 0:
		return LeaderlessQuorum + ": " + DescribeUnreachable(down) + p.addressAdvice(down...)
	case meta == nil:
		return "" // startup is still looking for the quorum
	}
	return LeaderlessQuorum
}

// QuorumVoters returns the voters from the metadata or, until that is loaded, from the settings.
func (p *Network) QuorumVoters() (voters []image.NodeID) {
	if meta := p.metadata(); meta != nil {
		if q, known := meta.Image().Quorum(); known {
			for _, m := range q.Members {
				if m.Voter {
					voters = append(voters, m.Node)
				}
			}
			return voters
		}
	}
	for _, v := range p.opts.Cluster.Voters {
		voters = append(voters, image.NodeID(v.NodeID))
	}
	return voters
}

// WatchQuorum logs why the metadata quorum is unreachable, including during startup, until ctx is done.
func (p *Network) WatchQuorum(ctx context.Context) {
	var unavailable health.Condition
	previous := ""
	for range ticks.Every(ctx, quorumInterval) {
		reason := p.QuorumProblem()
		if reason == LeaderlessQuorum && previous != reason {
			unavailable.Restart() // the last voter just became reachable, so the election is only starting
		}
		previous = reason
		switch raised, cleared := unavailable.Update(reason, quorumChecks); {
		case raised && !p.stopping():
			p.logger.Warn("no metadata quorum", "why", reason)
		case cleared:
			p.logger.Info("metadata quorum is reachable again")
		}
	}
}

// DescribeUnreachable names the nodes that do not respond, with the remedy.
func DescribeUnreachable(nodes []image.NodeID) string {
	if len(nodes) == 1 {
		return fmt.Sprintf("node %d does not respond; start it, or check the network", nodes[0])
	}
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = fmt.Sprint(n)
	}
	last := len(names) - 1
	return fmt.Sprintf("nodes %s and %s do not respond; start them, or check the network",
		strings.Join(names[:last], ", "), names[last])
}

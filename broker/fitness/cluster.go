package fitness

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
)

// A node cannot tell from its own metadata that the metadata is stale, or that the node has been fenced since. It
// therefore asks a witness: the leader of the metadata quorum, or a node that reaches the leader. While the quorum is
// lost there is no witness, and all nodes stay fit.

const (
	// staleChecks is the number of checks after which the node must have applied the metadata that a witness had.
	staleChecks = 10
	// linkChecks is the number of checks for which a link must be down. It outlasts a connection attempt.
	linkChecks = 6
	// maxWitnesses limits the nodes that one check queries.
	maxWitnesses = 3
)

// ErrStaleMetadata aborts WhileFresh. It wraps a timeout, which clients of all protocols retry.
var ErrStaleMetadata = fmt.Errorf("this node's metadata is stale; use another node: %w", context.DeadlineExceeded)

// contact is the state of this node's contact with the rest of the cluster.
type contact struct {
	verdict verdict
	// witnessed is a witness's latest report while the local metadata is out of date, and otherwise nil.
	witnessed atomic.Pointer[witnessed]

	mu      sync.Mutex      // guards the fields below
	fresh   context.Context // cancelled while witnessed is set; nil before its first use
	outdate context.CancelFunc
}

// witnessed is the information with which a node corrects its stale metadata for clients.
type witnessed struct {
	leaders map[image.ShardID]Leader // of the shards that accept writes
	hidden  bool                     // this node leads nothing, and does not advertise itself
}

func (c *contact) setWitnessed(w *witnessed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.witnessed.Store(w)
	if w != nil && c.fresh != nil {
		c.outdate()
		c.fresh = nil
	}
}

// WhileFresh runs an operation that waits for the local metadata, and aborts it if that metadata is or becomes stale.
func (m *Monitor) WhileFresh(ctx context.Context, operation func(context.Context) error) error {
	c := &m.contact
	c.mu.Lock()
	if c.witnessed.Load() != nil {
		c.mu.Unlock()
		return ErrStaleMetadata
	}
	if c.fresh == nil {
		c.fresh, c.outdate = context.WithCancel(context.Background())
	}
	fresh := c.fresh
	c.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(fresh, func() { cancel(ErrStaleMetadata) })
	defer stop()
	return operation(ctx)
}

// Shards is the contact check's access to the node's shard replicas.
type Shards interface {
	// LeadsAny reports whether this node leads a shard.
	LeadsAny() bool
	// LeadersChanged is called when WitnessedLeader or Hidden may have a new result.
	LeadersChanged()
}

// contactCheck is the state of the periodic check of the node's contact with the cluster.
type contactCheck struct {
	m      *Monitor
	shards Shards

	awaited      raftlog.Index // a metadata entry that a witness has applied
	behindChecks int           // checks since this node should have applied it
	fencedChecks int
	linkChecks   map[int32]int // by node
	nextWitness  int
}

// CheckContact keeps the node's verdict up to date until ctx is done. The node must have unfenced itself.
func (m *Monitor) CheckContact(ctx context.Context, shards Shards) {
	c := &contactCheck{m: m, shards: shards}
	for range ticks.Every(ctx, fitnessInterval) {
		witness, responded := c.findWitness(ctx)
		if m.health.Stopping() {
			return
		}
		if witness == nil && !responded && m.contact.verdict.state().Persists {
			continue // isolation is no recovery
		}
		problem := c.evaluate(witness)
		m.recordFitness(&m.contact.verdict, problem, "")
		c.redirectClients(ctx, witness)
	}
}

// findWitness returns the report with the newest metadata, or nil, and whether any node responded.
func (c *contactCheck) findWitness(ctx context.Context) (witness *Report, responded bool) {
	m := c.m
	leader := m.metadata().QuorumLeader()
	if leader == m.id() {
		return nil, true
	}
	query := request{Leaders: c.behindChecks >= confirmChecks || c.fencedChecks > 0}
	if m.metadata().QuorumReachable() {
		report, err := m.fitnessOf(ctx, leader, query)
		if err == nil && report.HasQuorum {
			return report, true
		}
		if err == nil && report.legacy {
			return m.legacyWitness(ctx, leader), true
		}
	}
	requests := map[image.NodeID]request{}
	for _, id := range c.candidates() {
		requests[id] = query
	}
	for id, report := range m.fitnessOfAll(ctx, requests) {
		responded = true
		if report.legacy {
			report = m.legacyWitness(ctx, id)
		}
		if report != nil && report.HasQuorum && (witness == nil || report.Applied > witness.Applied) {
			witness = report
		}
	}
	return witness, responded
}

// candidates returns the next few of the nodes that may be reachable.
func (c *contactCheck) candidates() (nodes []image.NodeID) {
	down := c.m.peers.Mesh().Unreachable()
	others := slices.DeleteFunc(c.m.peers.Others(), func(id int32) bool { return slices.Contains(down, id) })
	for range min(len(others), maxWitnesses) {
		c.nextWitness++
		nodes = append(nodes, image.NodeID(others[c.nextWitness%len(others)]))
	}
	return nodes
}

// evaluate returns the node's problem, given a witness's report or nil.
func (c *contactCheck) evaluate(witness *Report) stats.Problem {
	m := c.m
	applied := m.metadata().Applied()
	self, _ := m.metadata().Image().Node(m.id())
	fenced := self == nil || self.Fenced
	switch {
	case witness == nil:
		c.awaited, c.behindChecks = 0, 0
	case applied >= c.awaited:
		c.awaited, c.behindChecks = witness.Applied, 0
	default:
		c.behindChecks++
	}
	if witness != nil && !witness.legacy && witness.Applied > applied {
		fenced = witness.CallerFenced
	}
	c.fencedChecks = countIf(c.fencedChecks, fenced)
	peer, broken := c.brokenLink(witness)

	current := m.contact.verdict.state().Problem.Cause
	switch {
	case c.fencedChecks > 0 && current == stats.Fenced:
		return stats.Problem{Cause: stats.Fenced}
	case c.behindChecks >= staleChecks, c.fencedChecks > 0 && current == stats.StaleMetadata:
		return stats.Problem{Cause: stats.StaleMetadata} // which fences the node in turn
	case c.fencedChecks >= confirmChecks:
		return stats.Problem{Cause: stats.Fenced}
	case broken:
		return stats.Problem{Cause: stats.BrokenLink, Peer: peer}
	}
	return stats.Problem{}
}

// brokenLink returns a serving node that the quorum's leader reaches and this node does not. Neither end of such a link
// should lead: the other end could not replicate from it, forward requests to it, or complete transactions on it.
func (c *contactCheck) brokenLink(witness *Report) (peer int32, found bool) {
	previous := c.linkChecks
	c.linkChecks = map[int32]int{}
	for _, id := range c.m.peers.Mesh().Unreachable() {
		node, known := c.m.metadata().Image().Node(image.NodeID(id))
		switch {
		case image.NodeID(id) == c.m.id(): // a call that was addressed by an outdated leader id
			continue
		case !known || node.Fenced || node.Role == image.ControllerRole || !c.m.opts.IsBroker():
			continue
		case c.m.peers.Mesh().ConnError(id) == nil: // also retries a link that has never been up
			continue
		case witness == nil || !witness.LeadsQuorum:
			c.linkChecks[id] = previous[id]
		case !slices.Contains(witness.Unreachable, id):
			c.linkChecks[id] = previous[id] + 1
		}
		if !found && witness != nil && c.linkChecks[id] >= linkChecks {
			peer, found = id, true
		}
	}
	return peer, found
}

// redirectClients keeps clients away from metadata that is out of date: the node shows them the witness's leaders and,
// once it leads nothing, hides itself. A node that still leads must stay visible, or its partitions would be offline.
func (c *contactCheck) redirectClients(ctx context.Context, witness *Report) {
	m := c.m
	outdated := c.behindChecks >= staleChecks || c.behindChecks >= confirmChecks && c.fencedChecks >= confirmChecks
	if !outdated || !m.contact.verdict.state().unfit() {
		m.contact.setWitnessed(nil)
		m.metadata().Return()
		return
	}
	w := &witnessed{leaders: witness.Leaders, hidden: !c.shards.LeadsAny()}
	m.contact.setWitnessed(w)
	c.shards.LeadersChanged()
	if !w.hidden {
		m.metadata().Return()
	} else if !witness.CallerFenced {
		ctx, cancel := context.WithTimeout(ctx, fitnessInterval/2)
		defer cancel()
		_ = m.metadata().Withdraw(ctx) // the next report shows the outcome
	}
}

// WitnessedLeader returns a shard's leader according to a witness, if the local metadata is out of date.
func (m *Monitor) WitnessedLeader(id image.ShardID) (Leader, bool) {
	w := m.contact.witnessed.Load()
	if w == nil {
		return Leader{}, false
	}
	leader, ok := w.leaders[id]
	return leader, ok
}

// Stale reports whether a witness has shown that the local metadata is out of date.
func (m *Monitor) Stale() bool { return m.contact.witnessed.Load() != nil }

// Hidden reports whether the node must not advertise itself, because its metadata is stale and it leads nothing.
func (m *Monitor) Hidden() bool {
	w := m.contact.witnessed.Load()
	return w != nil && w.hidden
}

package kraft

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/raftlog"
)

// ErrNotRegistered means that Register was not called, or failed.
var ErrNotRegistered = errors.New("the node is not registered")

// presence is whether this node wants to be visible to clients.
type presence uint8

const (
	unregistered presence = iota
	hidden
	shown
)

// Register registers this incarnation of the node, fenced, with its listener addresses, and starts its heartbeats. A
// later call replaces the addresses.
func (n *Node) Register(ctx context.Context, listeners []image.Listener) error {
	ctx, done, err := n.lockRegistration(ctx)
	if err != nil {
		return err
	}
	defer done()
	register := func(id Identity) error {
		cmd := id.registration(listeners)
		cmd.Rack, cmd.Role = n.cfg.Rack, n.cfg.Role
		_, err := n.Propose(ctx, cmd)
		if err != nil {
			return fmt.Errorf("registering node %d: %w", n.cfg.NodeID, err)
		}
		return nil
	}
	identity, presence := n.registrationState()
	if presence == unregistered {
		if identity, err = n.newIncarnation(n.beginUpgrade(identity), register); err != nil {
			return err
		}
	}
	if err := register(identity); err != nil {
		return err
	}
	if presence == unregistered {
		n.setRegistrationState(identity, hidden)
		n.heartbeats.Go(n.runHeartbeats)
		n.heartbeats.Go(n.followUpgrade)
		n.heartbeats.Go(func() { n.log.Lead(n.ctx, n.lead) })
	}
	return nil
}

// newIncarnation writes a new incarnation to the identity file. The node keeps it even if the registration fails,
// because a retry must succeed it.
func (n *Node) newIncarnation(id Identity, register func(Identity) error) (Identity, error) {
	incarnation, err := newID(n.cfg.Rand)
	if err != nil {
		return id, err
	}
	if id, err = id.nextIncarnation(incarnation, n.Image(), register); err != nil {
		return id, err
	}
	if err := writeIdentity(n.cfg.FS, n.cfg.Dir, id); err != nil {
		return id, err
	}
	n.setIdentity(id)
	return id, nil
}

// Show unfences the node, which makes it visible to clients. The node must be registered.
func (n *Node) Show(ctx context.Context) error {
	if err := n.setPresence(ctx, shown); err != nil || n.cfg.Network != nil {
		return err
	}
	return n.applyRequiredMoves(ctx) // a node without peers runs no reconciler
}

// Hide fences the node before a clean stop.
func (n *Node) Hide(ctx context.Context) error { return n.setPresence(ctx, hidden) }

func (n *Node) setPresence(ctx context.Context, wanted presence) error {
	ctx, done, err := n.lockRegistration(ctx)
	if err != nil {
		return err
	}
	defer done()
	identity, presence := n.registrationState()
	if presence == unregistered {
		return ErrNotRegistered
	}
	n.setRegistrationState(identity, wanted)
	if wanted == shown {
		// otherwise the leader, without a heartbeat from this incarnation, would fence it at its next check
		n.sendHeartbeat()
	}
	return n.fence(ctx, identity.Incarnation, wanted == hidden)
}

// lockRegistration waits for exclusive access to the registration. The returned context is also cancelled when the node
// closes.
func (n *Node) lockRegistration(ctx context.Context) (_ context.Context, done func(), err error) {
	select {
	case n.registerLock <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	case <-n.ctx.Done():
		return nil, nil, raftlog.ErrClosed
	}
	ctx, cancel := context.WithCancel(ctx)
	unhook := context.AfterFunc(n.ctx, cancel)
	return ctx, func() {
		unhook()
		cancel()
		<-n.registerLock
	}, nil
}

func (n *Node) registrationState() (Identity, presence) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.identity, n.presence
}

func (n *Node) setIdentity(id Identity) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity = id
}

func (n *Node) setRegistrationState(id Identity, p presence) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity, n.presence = id, p
}

func (n *Node) fence(ctx context.Context, incarnation image.UUID, fenced bool) error {
	_, err := n.Propose(ctx, &controller.FenceNode{Node: n.cfg.NodeID, Incarnation: incarnation, Fenced: fenced})
	return err
}

// runHeartbeats sends heartbeats to the quorum leader and truncates the log, until the node closes.
func (n *Node) runHeartbeats() {
	ticker := time.NewTicker(n.cfg.Options.Heartbeat)
	defer ticker.Stop()
	for {
		changed := n.log.LeaderChanged()
		select {
		case <-n.ctx.Done():
			return
		case <-changed: // notify the new leader immediately
			n.sendHeartbeat()
			continue
		case <-ticker.C:
		}
		n.sendHeartbeat()
		if err := n.log.Compact(n.log.Status().Checkpoint); err != nil {
			n.cfg.Logger.Warn("failed to truncate the metadata log", "err", err)
		}
	}
}

// lead runs the quorum leader's tasks.
func (n *Node) lead(ctx context.Context, _ raftlog.Term) {
	var tasks sync.WaitGroup
	tasks.Go(func() { n.watchNodes(ctx) })
	tasks.Go(func() { n.runFinalizer(ctx) })
	if n.cfg.Network != nil {
		tasks.Go(func() { n.runReconciler(ctx) })
	}
	tasks.Wait()
}

// watchNodes fences nodes whose sessions expire. A leader that is new, or whose process was paused, has received no
// recent heartbeats, so it restarts all sessions.
func (n *Node) watchNodes(ctx context.Context) {
	startOver := func() {
		n.watchMu.Lock()
		defer n.watchMu.Unlock()
		n.watch.lead(n.uptime())
	}
	startOver()
	last := n.uptime()
	for range ticks.Every(ctx, n.cfg.Options.Heartbeat) {
		if n.uptime()-last > n.cfg.Options.Session/2 {
			startOver()
		}
		last = n.uptime()
		n.checkSessions(ctx)
	}
}

// uptime is the monotonic clock for heartbeats.
func (n *Node) uptime() time.Duration { return time.Since(n.began) }

// ownHeartbeat returns this node's heartbeat.
func (n *Node) ownHeartbeat() heartbeatRequest {
	identity, wanted := n.registrationState()
	return heartbeatRequest{
		Node: n.cfg.NodeID, Incarnation: identity.Incarnation, Shown: wanted == shown && !n.withdrawn.Load(),
	}
}

// sendHeartbeat sends one heartbeat to the quorum leader. A lost heartbeat is not retried.
func (n *Node) sendHeartbeat() {
	leader := n.QuorumLeader()
	if leader == image.NoNode || leader == n.cfg.NodeID {
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, n.cfg.Options.Session/2)
	defer cancel()
	own := n.ownHeartbeat()
	request := append([]byte{requestHeartbeat}, enc.Encode(own.fields)...)
	if _, err := n.cfg.Network.Call(ctx, leader, request); err != nil {
		n.cfg.Logger.Debug("heartbeat to quorum leader failed", "leader", leader, "err", err)
		return
	}
	n.lastHeartbeatAck.Store(int64(n.uptime()))
}

// QuorumReachable reports whether this node leads the metadata quorum or gets responses from its leader. A non-voter
// has no other way to detect a lost leader, because it never starts an election.
func (n *Node) QuorumReachable() bool {
	switch n.QuorumLeader() {
	case image.NoNode:
		return false
	case n.cfg.NodeID:
		return true
	default:
		return n.uptime()-time.Duration(n.lastHeartbeatAck.Load()) < n.cfg.Options.Session
	}
}

// handleHeartbeat handles another node's heartbeat.
func (n *Node) handleHeartbeat(data []byte) ([]byte, error) {
	var b heartbeatRequest
	if err := enc.Decode(data, b.fields); err != nil {
		return nil, err
	}
	if !n.log.IsLeader() {
		return nil, raftlog.ErrNotLeader
	}
	known, ok := n.Image().Node(b.Node)
	if !ok || known.Incarnation != b.Incarnation {
		return nil, fmt.Errorf("this incarnation of node %d is not registered, or has been superseded", b.Node)
	}
	n.watchMu.Lock()
	n.watch.touch(b.Node, b.Incarnation, n.uptime())
	n.watchMu.Unlock()
	n.unfence(n.ctx, &b)
	return nil, nil
}

// unfence unfences a serving node that was fenced because its session expired.
func (n *Node) unfence(ctx context.Context, b *heartbeatRequest) {
	if known, ok := n.Image().Node(b.Node); !b.Shown || !ok || !known.Fenced || known.Incarnation != b.Incarnation {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Options.Session)
	defer cancel()
	if err := n.proposeFence(ctx,
		&controller.FenceNode{Node: b.Node, Incarnation: b.Incarnation, Fenced: false}); err != nil {
		n.cfg.Logger.Warn("failed to unfence node", "node", b.Node, "err", err)
	}
}

// checkSessions renews the quorum leader's own session and fences the nodes whose sessions have expired.
func (n *Node) checkSessions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Options.Session)
	defer cancel()
	own := n.ownHeartbeat()
	n.unfence(ctx, &own)
	n.watchMu.Lock()
	n.watch.touch(own.Node, own.Incarnation, n.uptime())
	lapsed := n.watch.expired(n.Image(), n.uptime())
	n.watchMu.Unlock()
	for _, fence := range lapsed {
		n.cfg.Logger.Warn("fencing node: no heartbeat within the session timeout", "node", fence.Node, "session",
			n.cfg.Options.Session)
		if err := n.proposeFence(ctx, fence); err != nil {
			n.cfg.Logger.Warn("failed to fence node", "node", fence.Node, "err", err)
		}
	}
}

// proposeFence proposes a fencing change without forwarding it. The decision rests on the heartbeats that this leader
// received, and a new leader has better information.
func (n *Node) proposeFence(ctx context.Context, f *controller.FenceNode) error {
	kind, version, data := controller.EncodeCommand(f)
	result, err := n.proposeLocal(ctx, raftlog.Command{Kind: kind, Version: version, Body: data})
	if rejected, ok := result.(error); err == nil && ok {
		err = rejected
	}
	return err
}

package kraft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/placement"
)

// The quorum leader repeatedly compares the image with the plan from package placement and proposes the missing moves.
// All state is in the image, so a new leader continues where the previous one stopped.

// Policy holds the replica placement settings. The quorum leader's policy applies; see also Usage.NoBalancer.
type Policy struct {
	// ReplicationFactor is the number of replicas of a shard, given enough nodes: 3 or 5.
	ReplicationFactor int
	// Balance enables the moves that only improve the balance.
	Balance bool
	// Interval is how long the cluster must be stable before each such move.
	Interval time.Duration
}

// defaultPolicy applies if Config has none.
func defaultPolicy() Policy { return Policy{ReplicationFactor: 3} }

// brokerWait is how long a cluster bootstrapped by dedicated controllers waits, after its first broker registers, for
// enough brokers to meet the replication factor.
const brokerWait = 3 * time.Second

// bare reports whether a cluster has no coordinator slots yet, and possibly no shards.
func bare(img *image.Image) bool { return img.SlotShard(0) == image.NoShard }

// HasShards reports whether the cluster has its first shards.
func (n *Node) HasShards() bool { return !bare(n.Image()) }

// cluster is the input of the placement policy, without sizes.
func (n *Node) cluster(img *image.Image) placement.Cluster {
	return n.withPolicy(placement.FromImage(img))
}

func (n *Node) withPolicy(c placement.Cluster) placement.Cluster {
	c.MinShards, c.ReplicationFactor = len(c.Nodes)*n.cfg.Options.ShardsPerNode, n.cfg.Policy().ReplicationFactor
	return c
}

// applyRequiredMoves creates shards for new nodes, adds missing replicas, and evacuates drained and removed nodes. It
// also creates the first shards and the coordinator slots of a cluster bootstrapped by dedicated controllers.
func (n *Node) applyRequiredMoves(ctx context.Context) error {
	img := n.Image()
	c := n.cluster(img)
	if bare(img) {
		c.Nodes = n.initialBrokers(img)
		if len(c.Nodes) == 0 {
			return nil
		}
		c = n.withPolicy(c)
	} else if first, ok := firstMove(c); !ok || !first.Reason.Required() {
		return nil
	} else {
		c = n.usage(ctx, img).sized(c)
	}
	var errs []error
	for m := range placement.Plan(c) {
		if !m.Reason.Required() {
			break
		}
		// In a rolling upgrade moves wait for their feature level. A stale plan is replaced in the next round.
		err := n.move(ctx, img, m)
		if !errors.Is(err, controller.ErrFeatureLevel) && !errors.Is(err, controller.ErrStalePlan) {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil || !bare(img) || n.Image().ShardCount() == 0 {
		return err
	}
	_, err := n.Propose(ctx, distributeSlots(n.Image()))
	return err
}

func firstMove(c placement.Cluster) (placement.Move, bool) {
	for m := range placement.Plan(c) {
		return m, true
	}
	return placement.Move{}, false
}

// move proposes a move that was planned on img.
func (n *Node) move(ctx context.Context, img *image.Image, m placement.Move) error {
	s, exists := img.Shard(m.Shard)
	if !exists {
		_, err := n.Propose(ctx, &controller.CreateShard{Shard: controller.NewShard{UID: n.NewID(), Replicas: m.To}})
		return err
	}
	var cmd controller.Command = &controller.PlaceReplicas{Shard: s.ID, Nodes: m.To}
	switch {
	case controller.Balances(img):
		cmd = &controller.MoveReplicas{Shard: s.ID, Version: s.Version, Nodes: m.To, Optional: !m.Reason.Required()}
	case m.Reason != placement.Replicate:
		// below that level, a node with the drained flag may be meant to keep replicas
		return controller.ErrFeatureLevel
	}
	if _, err := n.Propose(ctx, cmd); err != nil {
		return err
	}
	n.cfg.Logger.Info("shard move started", "shard", s.Name, "from", m.From, "to", m.To, "reason", m.Reason)
	n.cfg.Moved(m.Reason)
	return nil
}

func distributeSlots(img *image.Image) *controller.AssignSlots {
	shards := slices.Collect(img.Shards())
	cmd := &controller.AssignSlots{}
	for slot := range img.SlotCount() {
		cmd.Slots = append(cmd.Slots, image.Slot{Number: int32(slot), Shard: shards[slot%len(shards)].ID})
	}
	return cmd
}

// initialBrokers returns the brokers that get the first shards, or none while more may still register.
func (n *Node) initialBrokers(img *image.Image) (nodes []placement.Node) {
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	first := int64(0)
	for node := range img.Nodes() {
		if node.Role == image.ControllerRole || !n.watch.alive(node, n.uptime()) {
			continue
		}
		nodes = append(nodes, placement.Node{ID: node.ID, Rack: node.Rack, Free: placement.Unlimited})
		if first == 0 || node.Registered < first {
			first = node.Registered
		}
	}
	if len(nodes) < n.cfg.Policy().ReplicationFactor && n.log.LogTime()-first < brokerWait.Milliseconds() {
		return nil
	}
	return nodes
}

// balancer paces the optional moves during one leadership of the quorum.
type balancer struct {
	since time.Time        // start of the stable period; zero while the cluster is unstable
	nodes []placement.Node // the nodes at that time
	partitionPacing
}

// balance starts the next optional move when the cluster has been stable for the policy's interval.
func (n *Node) balance(ctx context.Context, b *balancer) error {
	img := n.Image()
	policy := n.cfg.Policy()
	c := n.cluster(img)
	switch {
	case !policy.Balance || n.balancerPaused(img, c) != "":
		*b = balancer{}
		return nil
	case b.since.IsZero() || !slices.Equal(b.nodes, c.Nodes):
		*b = balancer{since: time.Now(), nodes: c.Nodes}
		return nil
	case time.Since(b.since) < policy.Interval:
		return nil
	}
	b.since = time.Now()
	return n.balanceOnce(ctx, img, &b.partitionPacing)
}

// Rebalance starts the next optional move at once, even if the balancer is disabled. It does nothing while the cluster
// is not stable.
func (n *Node) Rebalance(ctx context.Context) error {
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	img := n.Image()
	if err := controller.Allowed(img, uint8(controller.KindMoveReplicas), 1); err != nil {
		return err
	}
	if n.balancerPaused(img, n.cluster(img)) != "" {
		return nil
	}
	return n.balanceOnce(ctx, img, nil)
}

// balanceOnce starts the next optional move. pacing is nil if an operator has requested it.
func (n *Node) balanceOnce(ctx context.Context, img *image.Image, pacing *partitionPacing) error {
	c, requested := n.cluster(img), pacing == nil
	if err := n.balanceSlots(ctx, img, requested); err != nil {
		return err
	}
	if _, ok := firstMove(c); !ok {
		// Sizes only choose among the moves of shards, so balanced shards need no requests for them.
		return n.balancePartitions(ctx, img, pacing)
	}
	usage := n.usage(ctx, img)
	m, ok := firstMove(usage.sized(c))
	if !ok || m.Reason.Required() || usage.observingClients() || !requested && !usage.balancer() {
		return nil
	}
	if err := n.move(ctx, img, m); !errors.Is(err, controller.ErrStalePlan) {
		return err
	}
	return nil
}

// observingReason is why the balancer is paused after an upgrade is finalized; see observingClients.
const observingReason = "the upgrade was just finalized, and running clients may not have been seen yet"

// balancerPaused returns the reason why the balancer may not start a move, or "".
func (n *Node) balancerPaused(img *image.Image, c placement.Cluster) string {
	if n.observingClients() {
		return observingReason
	}
	return unstable(img, c)
}

// unstable returns the reason why no optional move may start, or "". A move adds load and removes a replica, which
// would harm a cluster that is recovering from a failure.
func unstable(img *image.Image, c placement.Cluster) string {
	if !controller.Balances(img) {
		return "the upgrade is not finalized; run duolog upgrade finalize"
	}
	for _, node := range c.Nodes {
		if node.Down {
			return fmt.Sprintf("node %d is down", node.ID)
		}
	}
	for s := range img.Shards() {
		switch {
		case s.Moving():
			return fmt.Sprintf("shard %s is moving", s.Name)
		case s.Leader == image.NoNode:
			return fmt.Sprintf("shard %s has no leader", s.Name)
		case len(s.Behind) > 0:
			return fmt.Sprintf("a replica of shard %s is catching up", s.Name)
		}
	}
	if img.MovingSlots() > 0 {
		return "coordinator slots are moving"
	}
	return ""
}

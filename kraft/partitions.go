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

// The quorum leader starts the partition moves of package placement when whole shards are balanced, and retires
// surplus shards. Shard leaders carry the moves out.

const (
	// partitionBatch is the number of partition moves that the balancer starts together. It waits for all of them.
	partitionBatch = 16
	// loadIntervals is the number of balancer intervals between two measurements of the partitions' load, and for which
	// a shard must be surplus before it is emptied, so that replacing a node retires nothing.
	loadIntervals = 12
	// loadCooldown is how long after its move a partition is not moved for its load.
	loadCooldown = 10 * time.Minute
	// minRetiringNodes keeps the shards of a restored single node, to which nodes are about to be added.
	minRetiringNodes = 3
)

// partitionPacing is the balancer's memory for partition moves.
type partitionPacing struct {
	rounds, surplusRounds int
}

// neededShards is the number of shards above which one is surplus.
func (n *Node) neededShards(img *image.Image) int {
	brokers := 0
	for node := range img.Nodes() { // a drained node counts until it is removed
		if node.Role != image.ControllerRole {
			brokers++
		}
	}
	if brokers < minRetiringNodes {
		return img.ShardCount()
	}
	return brokers * n.cfg.Options.ShardsPerNode
}

// partitions is the input of the partition policy, without loads.
func (n *Node) partitions(img *image.Image) placement.Partitions {
	c := placement.PartitionsFromImage(img)
	c.Surplus = placement.Surplus(c, n.neededShards(img))
	recent := n.log.LogTime() - loadCooldown.Milliseconds()
	for i := range c.Shards {
		for j := range c.Shards[i].Partitions {
			p := &c.Shards[i].Partitions[j]
			p.Recent = p.Topic.Queues[p.Number].Since > recent
		}
	}
	return c
}

// balancerMoving reports whether a partition move that the balancer has started is in progress.
func balancerMoving(img *image.Image) bool {
	for t := range img.TopicsWithMoves() {
		if slices.ContainsFunc(t.Moves, func(m image.Move) bool { return m.Reason.ByBalancer() }) {
			return true
		}
	}
	return false
}

// balancePartitions starts the next partition moves, or the next step of a retirement. pacing is nil if an operator
// has requested it.
func (n *Node) balancePartitions(ctx context.Context, img *image.Image, pacing *partitionPacing) error {
	if !controller.MovesPartitions(img) || balancerMoving(img) {
		return nil
	}
	c, measure := n.partitions(img), true
	if pacing != nil {
		pacing.rounds++
		if c.Surplus == image.NoShard {
			pacing.surplusRounds = 0
		} else {
			pacing.surplusRounds++
			if pacing.surplusRounds < loadIntervals {
				return nil
			}
		}
		measure = pacing.rounds%loadIntervals == 0
	}
	step := retirementStep(img, c)
	if step == nil && !measure && len(firstMoves(c, 1)) == 0 {
		return nil
	}
	usage := n.usage(ctx, img)
	switch {
	case pacing != nil && !usage.partitionBalancer(), usage.observingClients():
		return nil
	case step != nil:
		return n.retire(ctx, img, step)
	}
	return n.startMoves(ctx, firstMoves(usage.loaded(c), partitionBatch))
}

func firstMoves(c placement.Partitions, limit int) (moves []placement.PartitionMove) {
	for m := range placement.PlanPartitions(c) {
		moves = append(moves, m)
		if len(moves) == limit {
			break
		}
	}
	return moves
}

// startMoves proposes moves that have the same reason.
func (n *Node) startMoves(ctx context.Context, moves []placement.PartitionMove) error {
	if len(moves) == 0 {
		return nil
	}
	var planned []controller.PartitionMove
	for _, m := range moves {
		planned = append(planned,
			controller.PartitionMove{Topic: m.Topic.ID, Partition: m.Number, From: m.From, To: m.To})
	}
	errs, err := controller.ProposeMoves(ctx, n, n.Image(), moves[0].Reason, planned)
	if err != nil {
		return err
	}
	for i, err := range errs {
		if err != nil { // the metadata has changed since the plan, and the next round plans again
			n.cfg.Logger.Info("partition move not started", "topic", moves[i].Topic.Name, "partition", moves[i].Number,
				"err", err)
		}
	}
	return nil
}

// retirementStep returns the next step that needs no partition move, or nil.
func retirementStep(img *image.Image, c placement.Partitions) *controller.RetireShard {
	for i := range c.Shards {
		switch s := &c.Shards[i]; {
		case s.Closing && s.ID != c.Surplus:
			return &controller.RetireShard{Shard: s.ID, Step: controller.ReopenShard}
		case s.ID != c.Surplus:
		case !s.Closing && s.UserPartitions() == 0:
			return &controller.RetireShard{Shard: s.ID, Step: controller.CloseShard}
		case controller.ShardInUse(img, s.ID) == "":
			return &controller.RetireShard{Shard: s.ID, Step: controller.RemoveShard}
		}
	}
	return nil
}

func (n *Node) retire(ctx context.Context, img *image.Image, step *controller.RetireShard) error {
	_, err := n.Propose(ctx, step)
	if errors.Is(err, controller.ErrStalePlan) || errors.Is(err, controller.ErrUnknownShard) {
		return nil // an operator's rebalance and the balancer may take the same step
	}
	if s, ok := img.Shard(step.Shard); ok && err == nil {
		events := map[controller.RetireStep]string{
			controller.CloseShard: "surplus shard closed", controller.ReopenShard: "shard reopened",
			controller.RemoveShard: "surplus shard retired",
		}
		n.cfg.Logger.Info(events[step.Step], "shard", s.Name)
	}
	return err
}

// changePartitions executes an operator's request about partitions of a topic.
func (n *Node) changePartitions(ctx context.Context, r *placement.Request) error {
	img := n.Image()
	t, ok := img.Resolve(r.Topic)
	if !ok {
		return fmt.Errorf("%w: %.255q", controller.ErrUnknownTopic, r.Topic)
	}
	if len(r.Partitions) == 0 || len(r.Partitions) > controller.MaxQueuesPerCommand {
		return fmt.Errorf("%w: a request must name 1 to %d partitions", controller.ErrInvalidRequest,
			controller.MaxQueuesPerCommand)
	}
	if r.Operation == placement.MovePartitions || r.Operation == placement.CancelMoves {
		return n.movePartitions(ctx, img, t, r)
	}
	unpin := &controller.UnpinPartitions{Topic: t.ID, Partitions: r.Partitions}
	if err := controller.Allowed(img, uint8(unpin.Kind()), 1); err != nil {
		return err
	}
	if r.Operation == placement.MoveUnpinned {
		if err := n.movePartitions(ctx, img, t, r); err != nil {
			return err
		}
	}
	_, err := n.Propose(ctx, unpin)
	return err
}

// movePartitions starts or cancels moves.
func (n *Node) movePartitions(ctx context.Context, img *image.Image, t *image.Topic, r *placement.Request) error {
	to, err := image.NoShard, error(nil)
	if r.Operation != placement.CancelMoves {
		if to, err = targetShard(img, t, r); err != nil {
			return err
		}
	}
	cmd := &controller.MovePartitions{Reason: image.MoveByOperator}
	for _, number := range r.Partitions {
		cmd.Moves = append(cmd.Moves, controller.PartitionMove{Topic: t.ID, Partition: number, To: to})
	}
	if err := controller.Allowed(img, uint8(cmd.Kind()), 1); err != nil {
		return err
	}
	for i := range cmd.Moves {
		if err := controller.CheckAddressKept(img, &cmd.Moves[i]); err != nil {
			return err
		}
	}
	// A request with an invalid partition changes nothing.
	if _, planned := controller.Decide(img, cmd, n.log.LogTime()); firstError(planned) != nil {
		return firstError(planned)
	}
	result, err := n.Propose(ctx, cmd)
	if err != nil {
		return err
	}
	return firstError(result)
}

func firstError(result any) error {
	if moved, ok := result.(*controller.MovePartitionsResult); ok {
		if i := slices.IndexFunc(moved.Errs, func(err error) bool { return err != nil }); i >= 0 {
			return moved.Errs[i]
		}
	}
	return nil
}

// targetShard returns the shard that a request names, or else the shard with the fewest partitions of the topic among
// those that its node leads.
func targetShard(img *image.Image, t *image.Topic, r *placement.Request) (image.ShardID, error) {
	if r.Shard != "" {
		if s, ok := img.ShardByName(r.Shard); ok {
			return s.ID, nil
		}
		return image.NoShard, fmt.Errorf("%w: shard %.255q does not exist", controller.ErrInvalidRequest, r.Shard)
	}
	best := image.NoShard
	for s := range img.OpenShards() {
		if s.Replicas[0].Node == r.Node && (best == image.NoShard || len(t.OnShard(s.ID)) < len(t.OnShard(best))) {
			best = s.ID
		}
	}
	if best == image.NoShard {
		return best, fmt.Errorf("%w: node %d is not the preferred leader of any shard", controller.ErrInvalidRequest,
			r.Node)
	}
	return best, nil
}

// reportPartitions adds the partition moves in progress and the planned ones to a report.
func (n *Node) reportPartitions(r *placement.Report, img *image.Image, usage usages, unpinned bool) {
	name := func(id image.ShardID) string {
		s, _ := img.Shard(id)
		return s.Name
	}
	r.Moving, r.PartitionMoves = []placement.PartitionMoveReport{}, []placement.PartitionMoveReport{}
	progress := usage.progress()
	for t := range img.TopicsWithMoves() {
		for _, m := range t.Moves {
			out := placement.PartitionMoveReport{
				Topic: t.Name, Partition: m.Partition, From: name(t.Queues[m.Partition].Shard), To: name(m.To),
				Reason: m.Reason, Started: m.Started, Progress: placement.Progress{State: placement.Queued},
			}
			if p, ok := progress[moveKey{t.ID, m.ID}]; ok {
				out.Progress = p
			}
			r.Moving = append(r.Moving, out)
		}
	}
	c := usage.loaded(n.partitions(img))
	r.PartitionSkew = placement.PartitionSkew(c)
	r.PartitionBalancer = usage.partitionBalancer()
	r.ExcessShards = placement.Excess(c, n.neededShards(img))
	for i := range c.Shards {
		s := &c.Shards[i]
		r.Shards[i].Addresses = s.Addresses
		r.Shards[i].Surplus = s.ID == c.Surplus
		r.Shards[i].Closing = s.ID == c.Surplus && s.UserPartitions() == 0
		s.Pinned = s.Pinned && !unpinned
		for j := range s.Partitions {
			p := &s.Partitions[j]
			if p.Topic.Queues[p.Number].Pinned {
				r.PinnedPartitions++
				p.Pinned = !unpinned
			}
			if p.Blocked {
				r.Shards[i].Blocked++
			}
		}
	}
	if !controller.MovesPartitions(img) {
		return
	}
	for _, m := range firstMoves(c, placement.MaxReportedMoves) {
		r.PartitionMoves = append(r.PartitionMoves, placement.PartitionMoveReport{
			Topic: m.Topic.Name, Partition: m.Number, From: name(m.From), To: name(m.To), Reason: m.Reason,
			Progress: placement.Progress{State: placement.Planned, Bytes: m.Bytes},
		})
	}
}

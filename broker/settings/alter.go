package settings

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// AlterSettings changes and applies the dynamic settings of this node, or of all nodes (image.NoNode).
func (s *Live) AlterSettings(ctx context.Context, on image.NodeID, change controller.ConfigChange, dry bool) error {
	change.Ops = slices.Clone(change.Ops)
	for i := range change.Ops {
		if err := s.Current().Resolve(&change.Ops[i], on); err != nil {
			return err
		}
		if err := s.check(&change.Ops[i]); err != nil {
			return err
		}
	}
	change.Ops = dedupeOps(change.Ops)
	if err := s.validateChange(on, change); err != nil || dry {
		return err
	}
	change.Name = ""
	if on != image.NoNode {
		change.Name = strconv.Itoa(int(on))
	}
	result, err := controller.Propose(ctx, s.metadata(),
		&controller.AlterNodeSettings{Nodes: []controller.ConfigChange{change}})
	if err != nil {
		return err
	}
	if err := result.Outcomes[0].Err; err != nil {
		return err
	}
	return s.Apply(ctx)
}

// dedupeOps drops operations that repeat an earlier one under an alias of the setting, as Kafka's tools do when they
// throttle a reassignment.
func dedupeOps(ops []controller.ConfigOp) (kept []controller.ConfigOp) {
	for _, op := range ops {
		if !slices.ContainsFunc(kept, func(k controller.ConfigOp) bool {
			return k.Name == op.Name && k.Op == op.Op && (k.Value == nil || op.Value != nil && *k.Value == *op.Value)
		}) {
			kept = append(kept, op)
		}
	}
	return kept
}

// validateChange checks that a change, whose operations are individually valid, gives this node a valid configuration.
func (s *Live) validateChange(on image.NodeID, change controller.ConfigChange) error {
	now := s.now.Load()
	onAll, onNode := maps.Clone(now.onAll), maps.Clone(now.onNode)
	target := &onNode
	if on == image.NoNode {
		target = &onAll
	}
	if change.Replace || *target == nil {
		*target = map[string]string{}
	}
	for _, op := range change.Ops {
		delete(*target, op.Name)
		if op.Op == controller.OpSet {
			(*target)[op.Name] = *op.Value
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.started.WithOverrides(onAll, onNode)
	return err
}

package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// AlterSettings changes and applies the dynamic settings of this node, or of all nodes (image.NoNode).
func (s *settings) AlterSettings(ctx context.Context, on image.NodeID, change controller.ConfigChange, dry bool) error {
	change.Ops = slices.Clone(change.Ops)
	for i := range change.Ops {
		if err := s.resolve(&change.Ops[i], on); err != nil {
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
	result, err := controller.Propose(ctx, s.b.meta,
		&controller.AlterNodeSettings{Nodes: []controller.ConfigChange{change}})
	if err != nil {
		return err
	}
	if err := result.Outcomes[0].Err; err != nil {
		return err
	}
	return s.apply(ctx)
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

// resolve rewrites an operation with the setting's canonical name and a validated value. An append or subtract becomes
// a set of the whole list.
func (s *settings) resolve(op *controller.ConfigOp, on image.NodeID) error {
	setting, alias, ok := FindSetting(op.Name)
	switch {
	case !ok:
		return rejection(controller.ErrInvalidRequest, "unknown node setting %.100q%s", op.Name,
			unknownSettingHint(op.Name))
	case op.Op == controller.OpDelete:
		op.Name = setting.Name
		return nil
	case setting.Static:
		return errStatic(setting)
	case on == image.NoNode && setting.PerNode:
		return rejection(controller.ErrInvalidRequest, "%s is a per-node setting and cannot be set cluster-wide",
			setting.Name)
	case op.Value == nil:
		return rejection(controller.ErrInvalidRequest, "%s cannot be set to null; delete it instead", setting.Name)
	case op.Op != controller.OpSet && setting.Type() != controller.TypeList:
		return rejection(controller.ErrInvalidRequest, "%s is not a list and does not support append or subtract",
			setting.Name)
	}
	value, err := setting.Check(*op.Value, alias)
	if err != nil {
		return rejection(controller.ErrInvalidConfig, "%s: %v", op.Name, err)
	}
	if op.Op != controller.OpSet {
		value = editList(setting.Of(s.b.now()), value, op.Op == controller.OpAppend)
	}
	op.Name, op.Op, op.Value = setting.Name, controller.OpSet, &value
	return nil
}

// unknownSettingHint describes duolog's equivalent of an unsupported setting, or suggests the closest known name.
func unknownSettingHint(name string) string {
	if f, known := FindCompatSetting(name); known {
		return ". " + f.Doc
	}
	if n := NearestSetting(name); n != "" {
		return fmt.Sprintf("; nearest %q", n)
	}
	return ""
}

// editList adds items to a comma-separated list or removes them from it.
func editList(list, items string, add bool) string {
	edited := split(list)
	for _, item := range split(items) {
		if at := slices.Index(edited, item); at >= 0 && !add {
			edited = slices.Delete(edited, at, at+1)
		} else if at < 0 && add {
			edited = append(edited, item)
		}
	}
	return strings.Join(edited, ",")
}

// validateChange checks that a change, whose operations are individually valid, gives this node a valid configuration.
func (s *settings) validateChange(on image.NodeID, change controller.ConfigChange) error {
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
		if delete(*target, op.Name); op.Op == controller.OpSet {
			(*target)[op.Name] = *op.Value
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.started.withOverrides(onAll, onNode)
	return err
}

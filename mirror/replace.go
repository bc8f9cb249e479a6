package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// A former primary becomes a standby by replacing its topics with copies. A queue's tail cannot be removed from a
// shared log, so a topic with records that the new primary lacks is kept under another name. The others are deleted.

// replacement is the plan for the topics of a former primary.
type replacement struct {
	cmd      controller.ReplaceWithMirror
	changes  map[string]string // by the names that the new primary uses
	warnings []string
}

// replace creates a mirror in place of existing topics, like Create.
func (s *Service) replace(ctx context.Context, m *image.Mirror, r *mirrorapi.Create) (*mirrorapi.Preflight, error) {
	img := s.current(ctx)
	if err := controller.Allowed(img, uint8(controller.KindReplaceWithMirror), 1); err != nil {
		return nil, fault.New(fault.Illegal, "%v", err)
	}
	if old, ok := img.Mirror(m.Name); ok && old.State != image.Promoted &&
		slices.Equal(old.Source.Addresses, m.Source.Addresses) { // an earlier response was lost
		return &mirrorapi.Preflight{Created: true, Warnings: []string{"the source already mirrors this cluster"}}, nil
	}
	plan, err := s.planReplacement(ctx, img, m, r.Replace, nil)
	if err != nil {
		return nil, err
	}
	trial, _, result := controller.Run(img, &plan.cmd, 0)
	if err, ok := result.(error); ok {
		return nil, err
	}
	p, err := s.preflight(ctx, trial, m)
	if err != nil {
		return nil, unreadable(m, err)
	}
	selection, err := selectionOf(trial, m)
	if err != nil {
		return nil, err
	}
	registry, err := s.planRegistry(ctx, trial, m, r.Registry, p)
	if err != nil {
		return nil, err
	}
	if !r.DryRun && len(p.Errors) == 0 {
		if plan, err = s.applyReplacement(ctx, img, m, r.Replace); err != nil {
			return nil, err
		}
		if err := s.attachRegistry(ctx, registry); err != nil {
			return nil, err
		}
		p.Created = true
	}
	for i := range p.Topics {
		p.Topics[i].Change = plan.changes[p.Topics[i].Name]
	}
	p.Warnings = clipped(slices.Concat(plan.warnings, leftBehind(trial, selection, plan, p), p.Warnings))
	return p, nil
}

// leftBehind warns about the selected topics that only the former primary has: those created just before a failover,
// and those that the new primary has deleted. trial is the image after the replacement.
func leftBehind(
	trial *image.Image, selection *source.Selection, plan *replacement, p *mirrorapi.Preflight,
) (warnings []string) {
	if len(p.Errors) > 0 { // they name the topics that both clusters have
		return nil
	}
	replaced := map[image.UUID]bool{}
	for _, t := range plan.cmd.Topics {
		replaced[t.ID] = true
	}
	for t := range trial.Topics() {
		if !t.Internal && !replaced[t.ID] && selection.Selects(t.Name) {
			warnings = append(warnings, fmt.Sprintf("topic %q exists only at the source, because this cluster never "+
				"received it or has deleted it; it stays there, and is writable", t.Name))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// applyReplacement freezes the topics before it decides which to delete, so that it deletes no later record.
func (s *Service) applyReplacement(
	ctx context.Context, img *image.Image, m *image.Mirror, topics []mirrorapi.Replaced,
) (*replacement, error) {
	plan, err := s.planReplacement(ctx, img, m, topics, new(true))
	if err == nil {
		err = s.propose(ctx, &plan.cmd)
		if err != nil && !errors.Is(err, controller.ErrMirrorState) { // it may still take effect
			return nil, fmt.Errorf("its topics reject writes until the command is repeated: %w", err)
		}
	}
	// The queues of deleted topics are no longer found.
	_, failed := s.inspectQueues(context.WithoutCancel(ctx), s.Image(), queuesOf(img, topics), new(false))
	if failed != nil {
		s.Log.Warn("replaced topics stay read-only", "mirror", m.Name, "err", failed)
	}
	if err != nil {
		return nil, err
	}
	s.Log.Info("topics replaced with a mirror", "mirror", m.Name, "source", m.Source.Addresses, "topics",
		len(plan.cmd.Topics), "warnings", len(plan.warnings))
	return plan, nil
}

func queuesOf(img *image.Image, topics []mirrorapi.Replaced) (queues []message.Queue) {
	for _, t := range topics {
		if topic, ok := img.Resolve(t.Name); ok {
			for number := range int32(len(topic.Queues)) {
				queues = append(queues, message.Queue{Topic: message.TopicID(topic.ID), Number: number})
			}
		}
	}
	return queues
}

// planReplacement compares the topics with the offsets that the new primary has. freeze is as in inspectQueues.
func (s *Service) planReplacement(
	ctx context.Context, img *image.Image, m *image.Mirror, topics []mirrorapi.Replaced, freeze *bool,
) (*replacement, error) {
	states, err := s.inspectQueues(ctx, img, queuesOf(img, topics), freeze)
	if err != nil {
		return nil, err
	}
	plan := &replacement{changes: map[string]string{}}
	plan.cmd.Put.Mirror = *m
	taken := map[string]bool{}
	for _, t := range topics {
		topic, ok := img.Resolve(t.Name)
		if !ok {
			continue
		}
		replaced := controller.ReplacedTopic{ID: topic.ID}
		unique, expired := compareReplaced(img, topic, &t, states)
		plan.changes[t.Name] = "deleted and copied again"
		if len(unique) > 0 {
			replaced.KeepAs = keptName(img, topic.Name, taken)
			plan.changes[t.Name] = "renamed to " + replaced.KeepAs + ", and copied again"
			plan.warnings = append(plan.warnings, fmt.Sprintf("topic %q has records at the source that this cluster "+
				"never received (%s); the source keeps the old topic as %q", t.Name,
				strings.Join(clipped(unique), ", "), replaced.KeepAs))
		} else if expired > 0 {
			plan.warnings = append(plan.warnings, fmt.Sprintf("topic %q: the source deletes %d old offsets that this "+
				"cluster has already deleted", t.Name, expired))
		}
		plan.cmd.Topics = append(plan.cmd.Topics, replaced)
	}
	return plan, nil
}

// compareReplaced describes the records of a topic that the new primary has never had, and counts the offsets that it
// no longer has.
func compareReplaced(
	img *image.Image, topic *image.Topic, t *mirrorapi.Replaced, states map[message.Queue]queueState,
) (unique []string, expired int64) {
	copied := map[source.Queue]mirrorapi.ReplacedPartition{}
	if t.ID == "" || t.ID == image.FormatUUID(topic.ID) {
		for _, p := range t.Partitions {
			copied[source.Queue{Broker: p.Broker, Number: p.Queue}] = p
		}
	}
	for number := range int32(len(topic.Queues)) {
		q := message.Queue{Topic: message.TopicID(topic.ID), Number: number}
		there, known := copied[source.Queue{Number: number}]
		if at, ok := route.Locate(img, q); ok && !known {
			there = copied[source.Queue{Broker: at.Home().Name, Number: at.LocalID()}]
		}
		here := states[q]
		if first := max(here.Start, there.End); here.End > first {
			unique = append(unique, fmt.Sprintf("offsets %d to %d of partition %d", first, here.End-1, number))
		}
		if here.Hidden > 0 {
			unique = append(unique, fmt.Sprintf("%d delayed or half messages of partition %d", here.Hidden, number))
		}
		expired += max(min(there.Start, here.End)-here.Start, 0)
	}
	return unique, expired
}

// keptName returns an unused name that is legal in both protocols.
func keptName(img *image.Image, name string, taken map[string]bool) string {
	const maxBase = 100
	base := strings.Map(func(r rune) rune {
		if r == '.' || !image.KafkaLegal("a"+string(r)) {
			return '_'
		}
		return r
	}, name[:min(len(name), maxBase)])
	for n := 1; ; n++ {
		candidate := fmt.Sprintf("%s-diverged-%d", base, n)
		_, exists := img.Resolve(candidate)
		if _, collides := img.Collision(candidate); !exists && !collides && !taken[candidate] {
			taken[candidate] = true
			return candidate
		}
	}
}

type inspectionRequest struct {
	Queues []message.Queue `json:"queues"`
	Freeze *bool           `json:"freeze,omitempty"`
}

type queueState struct {
	Start  int64 `json:"start"`
	End    int64 `json:"end"`
	Hidden int64 `json:"hidden"` // delayed and half messages
}

func (s *Service) serveInspection(ctx context.Context, from rpc.Origin, r *inspectionRequest) ([]queueState, error) {
	store, ok := s.Store(from.Shard)
	if !ok {
		return nil, fault.New(fault.NotLeader, "node %d has no replica of shard %d", s.ID(), from.Shard)
	}
	if err := store.Barrier(ctx); err != nil {
		return nil, err
	}
	states := make([]queueState, len(r.Queues))
	for i, q := range r.Queues {
		if r.Freeze != nil {
			if err := store.Mirrors().SetFrozen(ctx, q, *r.Freeze); err != nil {
				return nil, err
			}
		}
		half := len(store.HalfMessages().InQueue(q)) // first, because a commit turns a half message into a record
		summary, err := store.Queues().Summary(q)
		if err != nil {
			return nil, err
		}
		states[i] = queueState{int64(summary.Start), int64(summary.End), summary.Delayed + int64(half)}
	}
	return states, nil
}

// inspectQueues asks the leaders for the state of those queues that exist. If freeze is set, they first freeze or thaw
// the queues.
func (s *Service) inspectQueues(
	ctx context.Context, img *image.Image, queues []message.Queue, freeze *bool,
) (_ map[message.Queue]queueState, failed error) {
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	byShard := map[image.ShardID][]message.Queue{}
	for _, q := range queues {
		if at, ok := route.Locate(img, q); ok {
			byShard[at.Shard.ID] = append(byShard[at.Shard.ID], q)
		}
	}
	all := map[message.Queue]queueState{}
	for shard, queues := range byShard {
		states, err := s.inspectionCalls.Call(ctx, shard, &inspectionRequest{queues, freeze})
		failed = errors.Join(failed, err)
		for i := range min(len(states), len(queues)) {
			all[queues[i]] = states[i]
		}
	}
	return all, failed
}

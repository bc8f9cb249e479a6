package access

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
)

// ErrMutationQuota rejects a topic change; see Meter.RejectMutations.
var ErrMutationQuota = fault.New(fault.Throttled, "the controller_mutation_rate quota is exceeded; retry later")

// MeteredNode charges the partitions that a proposal creates or deletes to the meter of its request (KIP-599). All
// topic changes pass through it, whichever request causes them. Internal topics are free.
type MeteredNode struct{ env.Node }

// Propose implements controller.Proposer.
func (n MeteredNode) Propose(ctx context.Context, cmd controller.Command) (any, error) {
	m, metered := ctx.Value(meterKey{}).(*Meter)
	if !metered {
		return n.Node.Propose(ctx, cmd)
	}
	defer worktime.Pause(ctx).Resume()
	before := n.Image()
	if !mutates(before, cmd) {
		return n.Node.Propose(ctx, cmd)
	}
	debt := m.Debt(controller.MutationRate)
	if debt > 0 && m.RejectMutations {
		m.mutation.Store(int64(debt))
		return nil, ErrMutationQuota
	}
	m.delay(ctx, debt, nil)

	// The proposal outlives its request. Otherwise a client could avoid the charge with a short timeout.
	var result any
	var err error
	done := make(chan struct{})
	m.guard.env.Go(func(ctx context.Context) {
		defer close(done)
		ctx, cancel := context.WithTimeout(ctx, maxProposal)
		defer cancel()
		result, err = n.Node.Propose(ctx, cmd)
		if count := mutations(before, n.Image(), result); count > 0 {
			if wait := m.charge(controller.MutationRate, float64(count)); !m.RejectMutations {
				m.mutation.Store(int64(wait))
			}
		}
	})
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
		return nil, fmt.Errorf("the topic change may still be applied: %w", ctx.Err())
	}
}

// maxProposal limits a proposal whose request has ended.
const maxProposal = 2 * time.Minute

// mutates reports whether a command may create or delete partitions that count.
func mutates(img *image.Image, cmd controller.Command) bool {
	switch cmd := cmd.(type) {
	case *controller.CreateTopics:
		return !cmd.ValidateOnly && slices.ContainsFunc(cmd.Topics, func(t controller.NewTopic) bool {
			_, exists := img.Topic(t.Name)
			return !t.Internal && !exists
		})
	case *controller.GrowTopics:
		return !cmd.ValidateOnly && slices.ContainsFunc(cmd.Topics, func(g controller.Growth) bool {
			t, ok := img.Resolve(g.Name)
			return ok && !t.Internal
		})
	case *controller.DeleteTopics:
		return true
	}
	return false
}

// mutations counts the partitions that a command has created or deleted.
func mutations(before, after *image.Image, result any) (partitions int) {
	switch result := result.(type) {
	case *controller.CreateTopicsResult:
		for _, t := range result.Topics {
			if t.Err == nil {
				partitions += int(t.Queues)
			}
		}
	case *controller.GrowTopicsResult:
		for _, t := range result.Topics {
			was, existed := before.Resolve(t.Name)
			if is, exists := after.Resolve(t.Name); t.Err == nil && existed && exists {
				partitions += max(len(is.Queues)-len(was.Queues), 0)
			}
		}
	case *controller.DeleteTopicsResult:
		for _, t := range result.Topics {
			was, existed := before.TopicByID(t.ID)
			// A topic that is deleted on one broker keeps its partitions until the last broker deletes it.
			if _, exists := after.TopicByID(t.ID); t.Err == nil && existed && !exists {
				partitions += len(was.Queues)
			}
		}
	}
	return partitions
}

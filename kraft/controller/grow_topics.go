package controller

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// GrowTopics adds queues to topics, each independently. Its result is *GrowTopicsResult.
type GrowTopics struct {
	Topics       []Growth
	ValidateOnly bool
}

// Growth is the new queue count of a topic.
type Growth struct {
	Name   string // name or alias
	Queues int32  // the new total
	// Assignments place the new partitions manually.
	Assignments []Assignment
	// Assigned means that manual placement was requested. A version 1 command stores only this flag, and is rejected.
	Assigned bool
	// Broker is the RocketMQ broker name of the shard that Queues applies to. If it is empty, Queues is the total over
	// all shards.
	Broker string
}

// GrowTopicsResult has one outcome per topic, in order.
type GrowTopicsResult struct{ Topics []Outcome }

// Outcome is the result of a command for one topic or group.
type Outcome struct {
	Name string
	Err  error
}

// Kind implements Command.
func (*GrowTopics) Kind() Kind { return KindGrowTopics }

// version is 3 if a topic grows on one broker, otherwise 2 if there are assignments.
func (c *GrowTopics) version() uint8 {
	if slices.ContainsFunc(c.Topics, func(g Growth) bool { return g.Broker != "" }) {
		return 3
	}
	if slices.ContainsFunc(c.Topics, func(g Growth) bool { return len(g.Assignments) > 0 }) {
		return 2
	}
	return 1
}

func (c *GrowTopics) fields(e *enc.Codec) {
	enc.Bool(e, &c.ValidateOnly)
	enc.List(e, &c.Topics, MaxTopicsPerCommand, func(g *Growth) {
		enc.String(e, &g.Name, maxTextBytes)
		enc.Int(e, &g.Queues)
		assignmentFields(e, &g.Assigned, &g.Assignments, &g.Broker)
	})
}

func (c *GrowTopics) decide(d *draft) any {
	result := &GrowTopicsResult{Topics: make([]Outcome, len(c.Topics))}
	twice := repeated(c.Topics, func(g Growth) string { return g.Name })
	budget := MaxQueuesPerCommand
	for i, g := range c.Topics {
		outcome := &result.Topics[i]
		outcome.Name = g.Name
		if twice[g.Name] {
			outcome.Err = reject(ErrDuplicateTopic, "topic %s appears twice in the request", quoted(g.Name))
			continue
		}
		grown, added, err := g.plan(d.img, budget)
		if err == nil {
			err = checkGrowth(grown, grown.Queues[len(grown.Queues)-added:], d.now)
		}
		if outcome.Err = err; err != nil {
			continue
		}
		budget -= added
		if !c.ValidateOnly {
			d.put(grown)
		}
	}
	return result
}

// plan returns the grown topic's record and the number of added queues.
func (g *Growth) plan(img *image.Image, budget int) (*image.Topic, int, error) {
	t, err := find(img, TopicRef{Name: g.Name})
	if err == nil {
		err = checkGrowable(img, t)
	}
	if err != nil {
		return nil, 0, err
	}
	have := len(t.Queues)
	if s, ok := img.ShardByName(g.Broker); ok {
		have = len(t.OnBroker(s.ID))
	}
	added := int(g.Queues) - have
	switch {
	case added == 0:
		return nil, 0, reject(ErrInvalidQueues, "topic %q already has %d partitions", g.Name, have)
	case added < 0:
		return nil, 0, reject(ErrInvalidQueues, "topic %q has %d partitions and cannot be reduced to %d", g.Name, have,
			g.Queues)
	case len(t.Queues)+added > image.MaxQueues:
		return nil, 0, reject(ErrInvalidQueues, "topic %q: %d partitions requested, but a topic can have at most %d",
			g.Name, len(t.Queues)+added, image.MaxQueues)
	case added > budget:
		return nil, 0, reject(ErrTooManyQueues,
			"topic %q: one request can add at most %d partitions in total; send several requests",
			g.Name, MaxQueuesPerCommand)
	}
	placer := placeMore(img, t)
	if placer == nil {
		return nil, 0, reject(ErrNoShards, "topic %q: the cluster has no shards for its partitions", g.Name)
	}
	if err := placer.only(img, g.Name, g.Broker); err != nil {
		return nil, 0, err
	}
	next := *t
	if g.Assigned || len(g.Assignments) > 0 {
		next.Queues, err = g.placeManually(img, placer, t, added)
	} else {
		next.Queues = placer.next(slices.Clip(t.Queues), added)
	}
	return &next, added, err
}

func (g *Growth) placeManually(
	img *image.Image, placer *placement, t *image.Topic, added int,
) ([]image.Placement, error) {
	if len(g.Assignments) != added {
		return nil, reject(ErrInvalidAssignment, "topic %q: %d assignments for %d new partitions", g.Name,
			len(g.Assignments), added)
	}
	list, err := checkAssignments(img, g.Name, g.Assignments, int32(len(t.Queues)))
	if err != nil {
		return nil, err
	}
	if want, have := len(list[0].Replicas), replicasOf(img, t); want != int(have) {
		return nil, reject(ErrInvalidAssignment,
			"topic %q: its partitions have %d replicas, but the new assignments have %d", g.Name, have, want)
	}
	return placer.assigned(img, g.Name, slices.Clip(t.Queues), list)
}

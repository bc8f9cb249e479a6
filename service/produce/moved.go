package produce

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// RelayOfSend is route.Router.RelayOf for a send. The queue determines the node, so it sets the queue id of a send that
// leaves the choice to the broker or has a priority.
func (p *Service) RelayOfSend(s *Send) *route.Relay {
	t := s.Topic.Topic
	if t == nil || t.MoveEpoch == 0 {
		return nil
	}
	if _, retry := route.RetryGroup(s.Topic.Name); retry { // stored on the broker, whichever queue it names
		return nil
	}
	home, err := p.router.Shard(p.env.Image(), s.Caller.Endpoint, s.Broker)
	if err != nil {
		return nil
	}
	probe := *s
	probe.Items = slices.Clone(s.Items)
	if probe.takePriority() != nil {
		return nil
	}
	s.QueueID = probe.chooseQueue(t, home)
	if s.QueueID < 0 {
		return nil
	}
	return p.router.RelayOf(&s.QueueRef)
}

// chooseQueue returns the id of the requested queue, or of a random one on the broker. A priority takes precedence.
func (s *Send) chooseQueue(t *image.Topic, home *image.Shard) int32 {
	if s.QueueID >= 0 && s.priority == 0 {
		return s.QueueID
	}
	switch n := route.ShapeOf(t, home).Write; {
	case n == 0:
		return s.QueueID
	case s.priority > 0:
		return int32(min(s.priority, n) - 1)
	default:
		return rand.Int32N(int32(n))
	}
}

// recallElsewhere looks for a delayed message on the other shards to which partitions of its topic have moved. found is
// false if none of them knows the message.
func (p *Service) recallElsewhere(
	ctx context.Context, r *Recall, t *image.Topic, own *image.Shard,
) (found bool, err error) {
	for _, s := range route.MovedShards(p.env.Image(), t) {
		if s.ID == own.ID {
			continue
		}
		other := *r
		other.Broker, other.Moved = s.Name, true
		if _, err := p.RecallOn(ctx, &other); fault.KindOf(err) != fault.NotFound {
			return true, err
		}
	}
	return false, nil
}

// awayMark is set in the number of a half message that is stored away from its broker. The number then includes the
// shard, as that of a TransactionCheck does, because the producer sends its decision to the broker.
const awayMark = 1 << 62

// halfNumber returns the number that the producer of a half message receives.
func halfNumber(at *route.Queue, number int64) int64 {
	if !at.IsAway() {
		return number
	}
	return awayMark | int64(at.Shard.ID)<<shardShift | number
}

// splitHalfNumber reverses halfNumber. away is false if the number names no shard.
func splitHalfNumber(number int64) (shard image.ShardID, own int64, away bool) {
	if number < awayMark {
		return image.NoShard, number, false
	}
	shard, own = SplitCheckNumber(number - awayMark)
	return shard, own, true
}

// AddressHolder makes a target name the shard that stores the half message with a number, if that is not its broker.
func AddressHolder(target *route.Target, number int64) {
	if shard, _, away := splitHalfNumber(number); away {
		target.Broker, target.Caller.Shard = "", shard
	}
}

// movedDecision is a decision about a half message that has a new position, because its partition has moved.
type movedDecision struct {
	Caller           route.Caller
	Group, MessageID string
	Outcome          rocketcore.Outcome
}

// endMoved applies a decision in the partitions that have recently left a shard, so that the message does not wait for
// a transaction check. It returns false if none of them has the message.
func (p *Service) endMoved(ctx context.Context, from image.ShardID, d movedDecision) (found bool, err error) {
	for t := range p.env.Image().TopicsWithMoves() {
		for _, departure := range t.Departures {
			if departure.From != from || !departure.KeptAddress {
				continue
			}
			q := message.Queue{Topic: message.TopicID(t.ID), Number: departure.Partition}
			found, failed := p.endByID.Call(ctx, q, d)
			if found {
				return true, nil
			}
			err = errors.Join(err, failed)
		}
	}
	return false, err
}

// serveEndByID decides the half message of a queue that has a unique id.
func (p *Service) serveEndByID(ctx context.Context, at *route.Queue, d movedDecision) (found bool, err error) {
	for _, h := range at.Store.HalfMessages().InQueue(at.Queue) {
		if h.Group != d.Group {
			continue
		}
		batch, err := at.Store.HalfMessages().Read(ctx, h)
		if IsDecided(err) {
			continue
		}
		if err != nil {
			return false, err
		}
		m, err := delivery.First(at.Store.Decoder(), &batch)
		if err != nil {
			return false, err
		}
		if m.UniqKey() != d.MessageID {
			continue
		}
		if err := p.guard.AuthorizeFound(&d.Caller, image.Write, at.Topic.Name); err != nil {
			return false, err
		}
		err = at.Store.HalfMessages().Decide(ctx, h.Position, d.Outcome, message.Queue{})
		return err == nil, err
	}
	return false, nil
}

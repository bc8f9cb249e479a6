package produce

import (
	"context"
	"errors"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// Redirects run an operation on the leader of its broker, for partitions that have moved there.
type Redirects struct {
	Send   func(context.Context, *Send) (Sent, error)
	Recall func(context.Context, *Recall) (string, error)
}

// mayHaveMoved reports whether a partition move may be the reason why a send stored nothing.
func (s *PendingSend) mayHaveMoved(err error) bool {
	t, ok := s.service.Image().TopicByID(s.send.Topic.Topic.ID)
	return errors.Is(err, rocketcore.ErrMoving) ||
		ok && len(t.Departures) > 0 &&
			(fault.KindOf(err) == fault.NotLeader || errors.Is(err, rocketcore.ErrUnknownQueue))
}

// followMove repeats a send once its partition is handed over, on the broker that has it then. A producer would use its
// old route for up to 30 seconds. It returns cause if the producer has to find the partition itself.
func (s *PendingSend) followMove(ctx context.Context, cause error) (Sent, error) {
	p, send := s.service, s.send
	if errors.Is(cause, rocketcore.ErrMoving) {
		route.AwaitHandover(ctx, s.to.Store, s.to.Queue)
	}
	img := p.Image()
	t, exists := img.TopicByID(send.Topic.Topic.ID)
	shard, err := p.Shard(img, send.Caller.Endpoint, send.Broker)
	if !exists || err != nil {
		return Sent{}, cause
	}
	number, known := s.to.Queue.Number, s.pending != nil
	if !known {
		number, known = route.Vacated(t, shard, send.QueueID)
	}
	if !known {
		return Sent{}, cause
	}
	send.Topic.Topic = t
	return s.resend(ctx, img, shard, number, cause)
}

func (s *PendingSend) resend(
	ctx context.Context, img *image.Image, shard *image.Shard, number int32, cause error,
) (Sent, error) {
	p, send := s.service, s.send
	at, _ := route.PartitionOf(img, send.Topic.Topic, number)
	// The decision about a transactional message goes to the broker that the producer chose. Tools refresh their route.
	if at.Shard.ID != shard.ID && (send.prepared != nil || send.source != nil || send.Partition != nil) {
		return Sent{}, fault.New(fault.NotLeader, "%v: partition %d of topic %q is now on broker %q; refresh routes",
			cause, number, send.Topic.Name, at.Shard.Name)
	}
	p.Readdress(img, &send.QueueRef, send.Topic.Topic, number)
	if at.Shard.ID != shard.ID {
		return p.Redirects.Send(ctx, send)
	}
	s.append(img)
	return s.stored(ctx)
}

// recallElsewhere looks for a delayed message on the other brokers to which partitions of its topic have moved. found
// is false if none of them knows the message.
func (p *Service) recallElsewhere(
	ctx context.Context, r *Recall, t *image.Topic, own *image.Shard,
) (found bool, err error) {
	for _, s := range route.MovedShards(p.Image(), t) {
		if s.ID == own.ID {
			continue
		}
		other := *r
		other.Broker, other.Moved = s.Name, true
		if _, err := p.Redirects.Recall(ctx, &other); fault.KindOf(err) != fault.NotFound {
			return true, err
		}
	}
	return false, nil
}

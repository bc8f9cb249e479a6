package service

import (
	"context"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// Operations are the operations on messages and offsets. Reads return copies; their Take must be nil.
type Operations struct {
	Send           Operation[produce.Send, *produce.Send, produce.Sent]
	Recall         Operation[produce.Recall, *produce.Recall, string]
	EndTransaction Operation[produce.EndTransaction, *produce.EndTransaction, None]
	Pull           Operation[consume.Pull, *consume.Pull, consume.Pulled]
	Pop            Operation[consume.Pop, *consume.Pop, consume.Popped]
	Acknowledge    Operation[consume.Ack, *consume.Ack, None]
	SendBack       Operation[deadletter.SendBack, *deadletter.SendBack, None]
	Commit         Operation[consume.GroupOffset, *consume.GroupOffset, None]
	Committed      Operation[consume.GroupOffset, *consume.GroupOffset, int64]
	Seek           Operation[consume.Seek, *consume.Seek, int64]
	Query          Operation[consume.Query, *consume.Query, consume.Queried]
	View           Operation[consume.View, *consume.View, delivery.Message]
}

// None is the result of an operation that only succeeds or fails.
type None struct{}

type needs = []access.Requirement

func (s *Service) defineOperations() {
	s.Send.define(s, "send", func(r *produce.Send) needs { return s.Guard.ToSend(&r.Caller, r.Topic) }, nil)
	s.Send.start = func(r *produce.Send) Wait[produce.Sent] { return s.Produce.Start(r).Wait }
	s.Send.produced = func(r *produce.Send) (bytes int) {
		for i := range r.Items {
			bytes += len(r.Items[i].Body) + len(r.Items[i].Properties)
		}
		return bytes
	}
	s.Recall.define(s, "recall", onTopic[*produce.Recall](image.Write), s.Produce.Recall)
	s.EndTransaction.define(s, "end transaction", func(*produce.EndTransaction) needs { return nil },
		noResult(s.Produce.EndTransaction)) // authorizes the topic of the stored message

	s.Pull.define(s, "pull", func(r *consume.Pull) needs { return access.ToPull(r.Group, r.Topic, r.Commit) },
		s.Consume.Pull)
	s.Pop.define(s, "pop", func(r *consume.Pop) needs { return access.ToConsume(r.Group, r.Topic) }, s.Consume.Pop)
	s.Acknowledge.define(s, "acknowledge", func(r *consume.Ack) needs {
		if r.Abandoned {
			return nil
		}
		return s.Guard.ToAcknowledge(r.Group, r.Topic)
	}, noResult(s.Consume.Acknowledge))
	s.SendBack.define(s, "send back", func(r *deadletter.SendBack) needs {
		return needs{access.OnGroup(image.Read, r.Group)}
	}, noResult(s.DeadLetters.SendBack))

	s.Commit.define(s, "commit", func(r *consume.GroupOffset) needs { return access.ToConsume(r.Group, r.Topic) },
		func(ctx context.Context, r *consume.GroupOffset) (None, error) {
			if err := s.Consume.Commit(r); err != nil {
				return None{}, err
			}
			return None{}, s.Consume.Flush(ctx, r.Group)
		})
	s.Committed.define(s, "committed", func(r *consume.GroupOffset) needs {
		return needs{access.OnGroup(image.DescribeOp, r.Group), access.OnTopic(image.DescribeOp, r.Topic)}
	}, s.Consume.Committed)
	s.Seek.define(s, "seek", onTopic[*consume.Seek](image.DescribeOp), s.Consume.Seek)

	s.Query.define(s, "query", onTopic[*consume.Query](image.Read),
		func(ctx context.Context, q *consume.Query) (consume.Queried, error) {
			found, err := s.Consume.Query(ctx, q)
			for i := range found.Messages {
				found.Messages[i] = found.Messages[i].Clone()
			}
			return found, err
		})
	s.View.define(s, "view", func(*consume.View) needs { return nil }, s.ViewAuthorized)
	s.defineRelays()
}

// defineRelays makes the operations on a queue follow its partition.
func (s *Service) defineRelays() {
	s.Send.relay = s.Produce.RelayOfSend
	s.Send.detach = func(r *produce.Send) { r.Items = slices.Clone(r.Items) }
	s.Pull.relay = func(r *consume.Pull) *route.Relay { return s.Router.RelayOf(&r.QueueRef) }
	s.Pull.empty = func(p *consume.Pulled) bool { return p.Outcome == consume.Empty }
	s.Pop.relay = func(r *consume.Pop) *route.Relay { return s.Consume.RelayOfPop(&r.QueueRef, r.Group) }
	s.Pop.empty = func(p *consume.Popped) bool { return p.Found == 0 && !p.Full }
	s.Acknowledge.relay = s.Consume.RelayOfAck
	s.Commit.relay = func(r *consume.GroupOffset) *route.Relay { return s.Router.RelayOf(&r.QueueRef) }
	s.Committed.relay = s.Commit.relay
	s.Seek.relay = func(r *consume.Seek) *route.Relay { return s.Router.RelayOf(&r.QueueRef) }
}

// ViewAuthorized returns the message at a position on this node, if the caller may read the topic in which it is found.
func (s *Service) ViewAuthorized(ctx context.Context, v *consume.View) (delivery.Message, error) {
	m, err := s.Consume.View(ctx, v)
	if err == nil {
		err = s.Guard.AuthorizeFound(&v.Caller, image.Read, m.Topic)
	}
	if err != nil {
		return delivery.Message{}, err
	}
	return m.Clone(), nil
}

// HomeOf returns the broker to which the queue id of a viewed message belongs. After a move, that is not the holder,
// which the offset message id names.
func (s *Service) HomeOf(m *delivery.Message, holder string) string {
	img := s.Image()
	t := s.Router.Resolve(img, m.Topic).Topic
	if t == nil {
		return holder
	}
	at, ok := route.Locate(img, message.Queue{Topic: message.TopicID(t.ID), Number: m.Partition})
	if !ok {
		return holder
	}
	return at.Home().Name
}

// RouteOf returns a topic's route for an authorized caller. It creates a system topic on first use.
func (s *Service) RouteOf(ctx context.Context, c *route.Caller, res route.Resource) (route.Route, error) {
	err := s.Guard.Authorize(c, access.ToRoute(res)...)
	if err == nil && topics.OnDemand(s.Router, res) {
		res.Topic, err = topics.EnsureInternal(ctx, s.Router, res.Name, 1)
	}
	if err != nil {
		return route.Route{}, err
	}
	found, err := s.Router.Route(s.Image(), c, res)
	if group, ok := route.RetryGroup(res.Name); ok && err != nil && res.Topic == nil && s.Lag.Knows(ctx, group) {
		return s.Router.GroupRoute(s.Image(), c.Endpoint) // only the group's coordinator knew it
	}
	return found, err
}

// EnsureTopic auto-creates a missing topic before the first send of one of duolog's tools. It needs the permissions of
// that send.
func (s *Service) EnsureTopic(ctx context.Context, c *route.Caller, res route.Resource) error {
	if res.Topic != nil {
		return nil
	}
	if err := s.Guard.Authorize(c, s.Guard.ToSend(c, res)...); err != nil {
		return err
	}
	if err := produce.CheckTopic(res); err != nil {
		return err
	}
	return topics.AutoCreate(ctx, s.Router, c, res,
		topics.Template{Topic: route.TemplateTopic, DefaultPartitions: true})
}

func onTopic[P interface{ Ref() *route.QueueRef }](o image.Operation) func(P) needs {
	return func(r P) needs { return needs{access.OnTopic(o, r.Ref().Topic)} }
}

func noResult[P any](run func(context.Context, P) error) func(context.Context, P) (None, error) {
	return func(ctx context.Context, r P) (None, error) { return None{}, run(ctx, r) }
}

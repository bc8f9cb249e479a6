package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// request is implemented by the requests that embed a route.QueueRef.
type request[T any] interface {
	*T
	Ref() *route.QueueRef
}

// Operation is a typed operation that can be called on any node.
type Operation[T any, P request[T], Result any] struct {
	// Legacy runs the operation on a leader that does not serve typed calls (rpc.ErrLegacyNode). If it is nil, the
	// operation fails on such a leader.
	Legacy func(ctx context.Context, leader image.NodeID, r P) (Result, error)

	service *Service
	method  *rpc.Method[T, Result]
	needs   func(P) []access.Requirement
	start   func(P) Wait[Result]
	// produced, if not nil, returns the bytes that count against the producer quota.
	produced func(P) int
	// relay is set for an operation on a queue, which follows the queue's partition; see route.Router.RelayOf.
	relay func(P) *route.Relay
	// empty, if not nil, reports whether a poll has found nothing.
	empty func(*Result) bool
	// detach, if not nil, gives a copy of a request its own copy of the parts that an attempt modifies.
	detach func(P)
}

// Wait returns the result of an operation that has been started.
type Wait[Result any] func(context.Context) (Result, error)

// ForwardTimeout limits the wait for a leader's response.
const ForwardTimeout = route.ForwardTimeout

// define registers an operation that does all its work when its result is awaited.
func (o *Operation[T, P, Result]) define(
	s *Service, name string, needs func(P) []access.Requirement, run func(context.Context, P) (Result, error),
) {
	o.service, o.needs = s, needs
	o.start = func(r P) Wait[Result] { return func(ctx context.Context) (Result, error) { return run(ctx, r) } }
	o.method = rpc.Provide(s.Calls, name, o.serve).Bulk()
}

// Do runs the operation.
func (o *Operation[T, P, Result]) Do(ctx context.Context, r P) (Result, error) {
	return o.Start(r)(ctx)
}

// Start begins the operation. Operations on one queue take effect in the order in which they are started, provided that
// they are awaited in that order.
func (o *Operation[T, P, Result]) Start(r P) Wait[Result] {
	s := o.service
	ref := r.Ref()
	began := time.Now()
	if err := o.authorize(r); err != nil {
		return func(context.Context) (none Result, _ error) { return none, err }
	}
	wait := o.Dispatch(r)
	meter := s.Guard.Meter(&ref.Caller)
	if meter == nil {
		return wait
	}
	meter.Worked(time.Since(began))
	if o.produced != nil {
		meter.Produced(o.produced(r))
	}
	return func(ctx context.Context) (Result, error) { return metered(ctx, meter, wait, pollOf(r)) }
}

// Dispatch is Start for a front that has authorized the request and applies quotas itself.
func (o *Operation[T, P, Result]) Dispatch(r P) Wait[Result] {
	if o.relay == nil {
		return o.onBroker(r)
	}
	poll := *pollOf(r)
	if relay := o.relay(r); relay != nil {
		return func(ctx context.Context) (Result, error) { return o.follow(ctx, relay, r, poll) }
	}
	wait := o.onBroker(r)
	if poll.Suspend <= 0 {
		return wait
	}
	return func(ctx context.Context) (Result, error) { // a move may begin and end during the poll
		deadline := time.Now().Add(poll.Suspend)
		result, err := wait(ctx)
		if route.OutcomeOf(err) != route.Misdirected {
			return result, err
		}
		relay := o.relay(r)
		if relay == nil {
			return result, err
		}
		poll.Suspend = time.Until(deadline)
		return o.follow(ctx, relay, r, poll)
	}
}

// onBroker begins the operation on the leader of its broker.
func (o *Operation[T, P, Result]) onBroker(r P) Wait[Result] {
	s, ref := o.service, r.Ref()
	if leader, remote := s.Router.RemoteLeader(ref.Caller.Endpoint, ref.Broker); remote && s.Calls.Clustered() {
		return func(ctx context.Context) (Result, error) { return o.forward(ctx, leader, r) }
	}
	return o.start(r)
}

// follow runs the operation where its partition is stored.
func (o *Operation[T, P, Result]) follow(
	ctx context.Context, relay *route.Relay, r P, poll route.Poll,
) (result Result, err error) {
	s := o.service
	relay.Run(ctx, poll, func(node image.NodeID, suspend time.Duration) route.Outcome {
		attempt := P(new(*r))
		if o.detach != nil {
			o.detach(attempt)
		}
		attempt.Ref().Topic = s.Router.Resolve(s.Image(), r.Ref().Topic.Name)
		pollOf(attempt).Suspend = suspend
		if node == s.ID() {
			result, err = o.start(attempt)(ctx)
		} else {
			result, err = o.forward(ctx, node, attempt)
		}
		if err == nil && o.empty != nil && o.empty(&result) {
			return route.NoMessages
		}
		return route.OutcomeOf(err)
	})
	return result, err
}

// metered awaits a result, and delays it if the caller has exceeded a quota.
func metered[Result any](
	ctx context.Context, meter *access.Meter, wait Wait[Result], poll *route.Poll,
) (result Result, err error) {
	meter.Run(ctx, func(ctx context.Context) { result, err = wait(ctx) })
	meter.Delay(ctx, poll.Draining)
	return result, err
}

func (o *Operation[T, P, Result]) authorize(r P) error {
	if !o.service.Guard.Enabled() {
		return nil
	}
	return o.service.Guard.Authorize(&r.Ref().Caller, o.needs(r)...)
}

func (o *Operation[T, P, Result]) forward(ctx context.Context, leader image.NodeID, r P) (Result, error) {
	o.service.Forwarded.Inc()
	ctx, cancel := context.WithTimeout(ctx, ForwardTimeout)
	defer cancel()
	result, err := o.method.CallNode(ctx, leader, r)
	if errors.Is(err, rpc.ErrLegacyNode) && o.Legacy != nil {
		result, err = o.Legacy(ctx, leader, r)
	}
	return result, ForwardError(leader, err)
}

// ForwardError explains the failure to reach a leader. It returns the leader's own errors, and nil, unchanged.
func ForwardError(leader image.NodeID, err error) error {
	if _, own := err.(*fault.Error); own || err == nil {
		return err
	}
	return fmt.Errorf("cannot forward to node %d, which leads this broker; refresh routes: %w", leader, err)
}

// serve runs an operation that another node has forwarded. It authorizes the operation again, because the leader may
// have more information. It never forwards, so requests cannot circulate.
func (o *Operation[T, P, Result]) serve(ctx context.Context, _ rpc.Origin, r *T) (none Result, err error) {
	ref := P(r).Ref()
	poll := pollOf(r)
	ref.Topic = o.service.Router.Resolve(o.service.Image(), ref.Topic.Name)
	poll.Suspend = min(poll.Suspend, route.ForwardedPoll)
	if err := o.authorize(r); err != nil {
		return none, err
	}
	wait := func(ctx context.Context) (Result, error) { return o.start(r)(ctx) }
	return metered(ctx, o.service.Guard.Meter(&ref.Caller), wait, poll)
}

func pollOf(request any) *route.Poll {
	if r, ok := request.(interface{ Polling() *route.Poll }); ok {
		return r.Polling()
	}
	return &route.Poll{}
}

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
}

// Wait returns the result of an operation that has been started.
type Wait[Result any] func(context.Context) (Result, error)

// ForwardTimeout limits the wait for a leader's response. Clients time out after three seconds or more.
const ForwardTimeout = 3 * time.Second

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
	s, ref, began := o.service, r.Ref(), time.Now()
	if err := o.authorize(r); err != nil {
		return func(context.Context) (none Result, _ error) { return none, err }
	}
	var wait Wait[Result]
	if leader, remote := s.RemoteLeader(ref.Caller.Endpoint, ref.Broker); remote && s.Calls.Clustered() {
		wait = func(ctx context.Context) (Result, error) { return o.forward(ctx, leader, r) }
	} else {
		wait = o.start(r)
	}
	meter := s.Guard.Meter(&ref.Caller)
	if meter == nil {
		return wait
	}
	if meter.Worked(time.Since(began)); o.produced != nil {
		meter.Produced(o.produced(r))
	}
	return func(ctx context.Context) (Result, error) { return metered(ctx, meter, wait, pollOf(r)) }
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
	ref, poll := P(r).Ref(), pollOf(r)
	if err := o.service.AwaitMetadata(ctx, ref.Metadata); err != nil {
		return none, err
	}
	ref.Topic = o.service.Resolve(o.service.Image(), ref.Topic.Name)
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

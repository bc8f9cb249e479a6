package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/hostport"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// attemptTimeout limits one attempt of a request. It exceeds pollWait.
const attemptTimeout = 15 * time.Second

// RouteOptions configures OpenRoute.
type RouteOptions struct {
	// Dial connects to the cluster. fallback holds the addresses of other nodes, for when the bootstrap node has
	// failed.
	Dial         func(ctx context.Context, fallback []string) (*client.Client, error)
	Create       bool          // auto-create a missing topic
	RetryTimeout time.Duration // how long a failing request is retried
}

// TopicRoute sends requests to the leaders of a topic's partitions, and follows leader changes. It is safe for
// concurrent use.
type TopicRoute struct {
	RouteOptions
	topic string

	refreshing sync.Mutex // held during a refresh; guards refreshed
	refreshed  time.Time

	mu     sync.Mutex // guards what follows
	client *client.Client
	queues []client.Queue
}

// partitionID identifies a partition. The broker is set only where partition numbers are not unique: in Apache
// RocketMQ.
type partitionID struct {
	number int32
	broker string
}

// OpenRoute connects and looks up a topic.
func OpenRoute(ctx context.Context, topic string, o RouteOptions) (*TopicRoute, error) {
	c, err := o.Dial(ctx, nil)
	if err != nil {
		return nil, err
	}
	r := &TopicRoute{RouteOptions: o, topic: topic, client: c}
	for began := time.Now(); ; {
		if r.queues, err = r.lookup(ctx, c); err == nil {
			return r, nil
		}
		_, unreachable := errors.AsType[*net.OpError](err) // a broker on the route
		transient := unreachable || errors.Is(err, ErrUnavailable) || hasResponseCode(err, remoting.ServiceNotAvailable)
		if !transient || time.Since(began) >= o.RetryTimeout || !pause(ctx) {
			_ = c.Close() // the lookup error takes precedence
			return nil, err
		}
	}
}

// pause waits before a retry. It returns false if ctx is done.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(retryPause):
		return true
	case <-ctx.Done():
		return false
	}
}

// Close closes the connections.
func (r *TopicRoute) Close() { _ = r.Client().Close() } // every request has been answered or abandoned

// Client returns the current client.
func (r *TopicRoute) Client() *client.Client {
	c, _ := r.current()
	return c
}

// Queues returns the queues that had a leader at the last lookup. There is at least one.
func (r *TopicRoute) Queues() []client.Queue {
	_, queues := r.current()
	return queues
}

func (r *TopicRoute) current() (*client.Client, []client.Queue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.client, r.queues
}

// partitions lists all partitions, including those without a leader. Those with a leader come first, in route order.
func (r *TopicRoute) partitions() []partitionID {
	queues := r.Queues()
	all, seen := make([]partitionID, len(queues)), map[int32]bool{}
	for i, q := range queues {
		all[i].number = q.Partition
		if seen[q.Partition] {
			all[i].broker = q.Broker
		}
		seen[q.Partition] = true
	}
	for n := int32(0); len(all) < len(queues)+queues[0].Offline; n++ {
		if !seen[n] {
			all = append(all, partitionID{number: n})
		}
	}
	return all
}

func (r *TopicRoute) lookup(ctx context.Context, c *client.Client) (queues []client.Queue, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if r.Create {
		queues, err = c.QueuesFor(ctx, r.topic)
	} else {
		queues, err = c.Queues(ctx, r.topic)
	}
	if err == nil && len(queues) == 0 {
		err = fmt.Errorf("%w: no partition of topic %q has a leader", ErrUnavailable, r.topic)
	}
	return queues, err
}

// refresh looks up the topic again, and reconnects if the bootstrap node is gone. After a failure the route is
// unchanged.
func (r *TopicRoute) refresh(ctx context.Context) {
	r.refreshing.Lock()
	defer r.refreshing.Unlock()
	if time.Since(r.refreshed) < retryPause {
		return
	}
	defer func() { r.refreshed = time.Now() }()
	c, before := r.current()
	limited, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	queues, err := c.Queues(limited, r.topic)
	if _, rejected := errors.AsType[*client.ResponseError](err); err != nil && !rejected && ctx.Err() == nil {
		fallback := hostport.List(before[0].Nodes)
		for _, q := range before {
			fallback = append(fallback, q.Address())
		}
		next, err := r.Dial(ctx, slices.Compact(fallback))
		if err != nil {
			return
		}
		_ = c.Close() // it has failed
		c = next
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.client = c
	if len(queues) > 0 {
		r.queues = queues
	}
}

// request is one attempt of a request to the leader of a partition.
type request func(ctx context.Context, c *client.Client, q client.Queue) error

func (r *TopicRoute) attempt(ctx context.Context, p partitionID, do request) error {
	c, queues := r.current()
	at := slices.IndexFunc(queues, func(q client.Queue) bool {
		return q.Partition == p.number && (p.broker == "" || q.Broker == p.broker)
	})
	if at < 0 {
		return fmt.Errorf("%w: partition %d of topic %q has no leader", ErrUnavailable, p.number, r.topic)
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return do(ctx, c, queues[at])
}

// retry repeats a request until it succeeds, is rejected, or has failed for RetryTimeout.
func (r *TopicRoute) retry(ctx context.Context, p partitionID, do request) error {
	for began := time.Now(); ; r.refresh(ctx) {
		err := r.attempt(ctx, p, do)
		if err == nil || isRejection(err) || ctx.Err() != nil {
			return err
		}
		if time.Since(began) >= r.RetryTimeout {
			return fmt.Errorf("%w (retried for %v)", err, r.RetryTimeout)
		}
		if !pause(ctx) {
			return err
		}
	}
}

// isRejection reports whether a broker has rejected a request without executing it, and would do so again.
func isRejection(err error) bool {
	_, responded := errors.AsType[*client.ResponseError](err)
	return responded && !hasResponseCode(err, remoting.SystemError, remoting.SystemBusy, remoting.ServiceNotAvailable,
		remoting.FlowControl)
}

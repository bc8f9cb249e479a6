package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/fault"
)

// Limits of one request. A larger operation is sent alone.
const (
	maxRequestOps   = 4096
	maxRequestBytes = 1 << 20
)

// OpTimeout is how long an operation is retried, for example during an election. Close has no timeout, because the
// session would otherwise stay connected.
const OpTimeout = 20 * time.Second

// Call is a submitted operation.
type Call struct {
	Op
	// Broken, if not nil, is shared by the calls of a stream. It is set when one of them fails in a way that the
	// client retries, and fails the later ones, which would leave a gap.
	Broken *atomic.Bool
	// Done, if not nil, receives the result. It must not block.
	Done func(*Result)

	deadline  time.Time
	uncertain bool
}

func (c *Call) finish(r *Result) {
	if c.Done != nil {
		c.Done(r)
	}
}

func (c *Call) fail(cause error) {
	if c.Broken != nil {
		c.Broken.Store(true)
	}
	c.finish(&Result{Status: Failed, Kind: fault.Unavailable, Text: cause.Error(), Uncertain: c.uncertain})
}

// link sends this node's operations to one shard's leader. One request is in flight at a time, which keeps the order
// across retries, and batches the operations that arrive in the meantime.
type link struct {
	cluster *Cluster
	shard   image.ShardID

	mu       sync.Mutex // guards queue, sending and diverted
	queue    []*Call
	sending  bool
	diverted uint64 // the metadata version of the last divert

	term, sequence uint64 // owned by the sending goroutine
}

// Submit queues an operation for a shard. It does not block, and never calls Done itself unless the cluster is closed.
func (c *Cluster) Submit(shard image.ShardID, call *Call) {
	call.deadline = time.Now().Add(OpTimeout)
	switch img := c.svc.Image(); {
	case call.Kind == Publish && img.HasMoves():
		c.diverting.Lock()
		defer c.diverting.Unlock()
		c.linkForPublish(shard, call.Queue).enqueue(call)
		return
	case call.Since == 0 && call.shardWide():
		call.Since = img.Version()
	}
	c.linkTo(shard).enqueue(call)
}

func (c *Cluster) linkTo(shard image.ShardID) *link {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.links[shard]
	if l == nil {
		l = &link{cluster: c, shard: shard}
		c.links[shard] = l
	}
	return l
}

func (l *link) enqueue(call *Call) {
	c := l.cluster
	l.mu.Lock()
	l.queue = append(l.queue, call)
	idle := !l.sending
	l.sending = true
	l.mu.Unlock()
	if idle && !c.Go(l.run) {
		go l.run(c.ctx) // only fails the calls; the caller may hold a lock that Done needs
	}
}

// Begin submits an operation, and returns the function that waits for its result.
func (c *Cluster) Begin(shard image.ShardID, op Op) func(context.Context) Result {
	done := make(chan Result, 1)
	c.Submit(shard, &Call{Op: op, Done: func(r *Result) { done <- *r }})
	return func(ctx context.Context) Result {
		select {
		case r := <-done:
			return r
		case <-ctx.Done():
			return Result{Status: Failed, Kind: fault.Unavailable, Text: context.Cause(ctx).Error(), Uncertain: true}
		}
	}
}

// ShardOf returns the shard that stores a client's session.
func (c *Cluster) ShardOf(client string) image.ShardID { return c.svc.Image().Slot(client) }

var (
	errStopping = errors.New("the node is shutting down")
	errBroken   = errors.New("an earlier operation of the connection failed")
	errNotReady = errors.New("the partition or the session's shard is not available")
)

func (l *link) run(ctx context.Context) {
	for {
		l.divert()
		calls := l.take()
		if len(calls) == 0 {
			return
		}
		if ctx.Err() != nil {
			for _, c := range calls {
				c.fail(errStopping)
			}
			continue
		}
		again, cause := l.send(ctx, calls)
		again = slices.DeleteFunc(again, l.redirect)
		if len(again) > 0 {
			l.requeue(again, cause)
			if cause != nil {
				Sleep(ctx, RetryDelay)
			}
		}
	}
}

// redirect passes a call to another link if its session has moved to another shard.
func (l *link) redirect(call *Call) bool {
	client, ok := call.session()
	if !ok {
		return false
	}
	shard := l.cluster.ShardOf(client)
	if shard != l.shard {
		l.cluster.linkTo(shard).enqueue(call)
	}
	return shard != l.shard
}

// take removes the calls of the next request from the queue. If there are none, the link becomes idle.
func (l *link) take() []*Call {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, bytes := 0, 0
	for ; n < len(l.queue) && n < maxRequestOps; n++ {
		bytes += l.queue[n].size()
		if bytes > maxRequestBytes && n > 0 {
			break
		}
	}
	calls := l.queue[:n:n]
	l.queue, l.sending = l.queue[n:], n > 0
	if len(l.queue) == 0 {
		l.queue = nil
	}
	return calls
}

// requeue puts calls back at the head of the queue. After a failure, it also fails all calls that have timed out.
func (l *link) requeue(calls []*Call, cause error) {
	var expired []*Call
	now := time.Now()
	l.mu.Lock()
	l.queue = slices.DeleteFunc(append(calls, l.queue...), func(c *Call) bool {
		if cause == nil || c.Kind == Close || now.Before(c.deadline) {
			return false
		}
		expired = append(expired, c)
		return true
	})
	l.mu.Unlock()
	for _, c := range expired {
		c.fail(cause)
	}
}

// send makes one request, and returns the calls to repeat. cause is nil if they can be repeated immediately.
func (l *link) send(ctx context.Context, calls []*Call) (again []*Call, cause error) {
	c := l.cluster
	l.sequence++
	r := &request{
		Term: l.term, Process: c.process, Sequence: l.sequence, Metadata: c.svc.Image().Version(),
		Ops: make([]Op, 0, len(calls)),
	}
	calls = slices.DeleteFunc(calls, func(call *Call) bool {
		if call.Broken != nil && call.Broken.Load() {
			call.fail(errBroken)
			return true
		}
		r.Ops = append(r.Ops, call.Op)
		return false
	})
	resp, err := callLeader(ctx, c, c.applyCalls, l.shard, r)
	if err == nil && resp.Term != r.Term {
		l.term = resp.Term
		return calls, nil
	}
	if err == nil && len(resp.Results) != len(calls) {
		err = rocketcore.ErrUnknownOutcome
	}
	for i, call := range calls {
		result := &Result{Status: retry}
		switch {
		case err == nil:
			result = &resp.Results[i]
		case c.svc.Image().Retired(l.shard) && call.Kind != Publish && call.Kind < Claim:
			result = &Result{Pages: make([]Page, len(call.Scans))} // it was sent to all shards, and this one was empty
		case mayHaveRun(err):
			result.Status = uncertain
		}
		call.uncertain = call.uncertain || result.Status == uncertain
		switch {
		case result.Status == uncertain && call.AtMostOnce:
			call.finish(&Result{})
		case result.Status == uncertain || result.Status == retry:
			again = append(again, call)
		case result.Status == Failed && result.Kind == fault.Unavailable:
			call.fail(result.Err())
		default:
			result.Uncertain = call.uncertain
			c.follow(call, result)
		}
	}
	if err == nil {
		err = errNotReady
	}
	return again, err
}

// mayHaveRun reports whether a failed call may have reached the leader's round. serveApply returns Unavailable only
// before that.
func mayHaveRun(err error) bool {
	if e, remote := err.(*fault.Error); remote {
		return e.Kind != fault.Unavailable
	}
	return errors.Is(err, rocketcore.ErrUnknownOutcome) || errors.Is(err, context.Canceled) ||
		errors.Is(err, context.DeadlineExceeded)
}

package route

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// A partition keeps its RocketMQ address when it moves, so clients keep sending to the leader of its home shard. That
// node relays each request to the leader of the shard that stores the partition. The holder never passes a request on:
// it rejects one that it cannot serve, and the relay tries again with newer metadata.

const (
	// RelayLimit is how long a relay retries a request that no node accepts. Clients time out after three seconds.
	RelayLimit = 2 * time.Second
	// The pause between attempts doubles from firstRelayPause to longestRelayPause.
	firstRelayPause, longestRelayPause = 2 * time.Millisecond, 100 * time.Millisecond
	// pollRound is the time in which a poll for any queue of a broker visits all nodes that store one.
	pollRound = 400 * time.Millisecond
	// maxRelayedPolls limits the long polls that this node holds open on another, where they occupy request slots of
	// the peer connection. Further polls wait here and ask again every idlePollPause.
	maxRelayedPolls = 96
	idlePollPause   = 250 * time.Millisecond
)

// Relay directs the requests for an address to the nodes that store its partitions.
type Relay struct {
	// IncludeHome adds the leader of the home shard, for a pop that also reads the group's retry topic there.
	IncludeHome bool

	router  *Router
	topic   image.UUID
	home    image.ShardID
	queueID int32 // negative: any readable queue
}

// RelayOf returns the relay for a reference to a partition that is away from its home, is moving or has just moved, and
// nil for any other. It makes the reference name its broker, which other nodes cannot always derive from the endpoint.
func (r *Router) RelayOf(ref *QueueRef) *Relay {
	if ref.Topic.Topic == nil {
		return nil
	}
	img := r.Image()
	t, ok := img.TopicByID(ref.Topic.Topic.ID)
	if !ok || t.MoveEpoch == 0 || !img.KeepsAddresses() {
		return nil
	}
	home, err := r.Shard(img, ref.Caller.Endpoint, ref.Broker)
	if err != nil {
		return nil
	}
	if !slices.ContainsFunc(partitionsAt(t, home, ref.QueueID), func(p int32) bool { return needsRelay(t, p) }) {
		return nil
	}
	ref.Broker, ref.Caller.Shard = home.Name, home.ID
	return &Relay{router: r, topic: t.ID, home: home.ID, queueID: ref.QueueID}
}

func partitionsAt(t *image.Topic, home *image.Shard, queueID int32) []int32 {
	switch on := t.OnBroker(home.ID); {
	case queueID < 0:
		return on[:ShapeOf(t, home).Read]
	case int(queueID) < len(on):
		return on[queueID : queueID+1]
	}
	return nil
}

func needsRelay(t *image.Topic, partition int32) bool {
	_, moving := t.MoveOf(partition)
	return moving || t.Queues[partition].Away ||
		slices.ContainsFunc(t.Departures, func(d image.Departure) bool { return d.Partition == partition })
}

// nodes returns the current leaders of the partitions. This node stands in for one that is unavailable, and reports the
// error.
func (l *Relay) nodes() []image.NodeID {
	r, img := l.router, l.router.Image()
	t, exists := img.TopicByID(l.topic)
	home, known := img.Shard(l.home)
	if !exists || !known {
		return []image.NodeID{r.ID()}
	}
	var nodes []image.NodeID
	for _, partition := range partitionsAt(t, home, l.queueID) {
		holder, _ := img.Shard(t.Queues[partition].Shard)
		nodes = append(nodes, r.liveLeader(img, holder))
	}
	if l.IncludeHome || len(nodes) == 0 {
		nodes = append(nodes, r.liveLeader(img, home))
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (r *Router) liveLeader(img *image.Image, s *image.Shard) image.NodeID {
	if node, ok := img.Node(LeaderOf(s)); ok && !node.Fenced && r.Calls.Clustered() {
		return node.ID
	}
	return r.ID()
}

// Outcome is the result of one attempt of a relayed request.
type Outcome uint8

// The outcomes.
const (
	Completed   Outcome = iota
	NoMessages          // a poll has found nothing
	Misdirected         // the node does not serve the partition at the moment, and the request had no effect
)

// OutcomeOf classifies an attempt by its error.
func OutcomeOf(err error) Outcome {
	if fault.KindOf(err) == fault.NotLeader {
		return Misdirected
	}
	return Completed
}

// Attempt sends a request to a node, which may be this one. A poll may wait there for the given time.
type Attempt func(node image.NodeID, suspend time.Duration) Outcome

// Run makes attempts until one completes, the poll ends, or they have been misdirected for RelayLimit. The result of
// the last attempt is that of the request.
func (l *Relay) Run(ctx context.Context, poll Poll, attempt Attempt) {
	deadline := time.Now().Add(poll.Suspend)
	first := rand.IntN(1 << 16)
	var retries backoff
	for turn := 0; ; turn++ {
		nodes := l.nodes()
		visitedAll := turn >= len(nodes)-1
		suspend := max(time.Until(deadline), 0)
		if !visitedAll {
			suspend = 0
		} else if len(nodes) > 1 {
			suspend = min(suspend, pollRound/time.Duration(len(nodes)))
		}
		began := time.Now()
		switch l.router.attemptOn(nodes[(first+turn)%len(nodes)], suspend, attempt) {
		case Completed:
			return
		case Misdirected:
			if visitedAll && !retries.wait(ctx, poll.Draining) {
				return
			}
		case NoMessages:
			retries = backoff{}
			rest := min(suspend, idlePollPause) - time.Since(began) // if the node did not wait
			if !sleep(ctx, rest, poll.Draining) || visitedAll && !time.Now().Before(deadline) {
				return
			}
		}
	}
}

// attemptOn limits the number of polls that wait on another node, and the time after which a poll notices that the
// nodes have changed.
func (r *Router) attemptOn(node image.NodeID, suspend time.Duration, attempt Attempt) Outcome {
	suspend = min(suspend, ForwardedPoll)
	if node == r.ID() || suspend == 0 {
		return attempt(node, suspend)
	}
	counter, _ := r.polls.LoadOrStore(node, new(atomic.Int32))
	open := counter.(*atomic.Int32)
	if open.Add(1) > maxRelayedPolls {
		open.Add(-1)
		return attempt(node, 0)
	}
	defer open.Add(-1)
	return attempt(node, suspend)
}

// backoff paces the attempts of a request. The zero value is ready to use.
type backoff struct {
	began time.Time
	pause time.Duration
}

// wait pauses before the next attempt. It returns false if the request must fail instead.
func (b *backoff) wait(ctx context.Context, draining <-chan struct{}) bool {
	if b.pause == 0 {
		b.began = time.Now()
	}
	b.pause = min(max(2*b.pause, firstRelayPause), longestRelayPause)
	return time.Since(b.began) < RelayLimit && sleep(ctx, b.pause, draining)
}

// sleep waits for a duration. It returns false if ctx is done or draining is closed, even if it need not wait.
func sleep(ctx context.Context, d time.Duration, draining <-chan struct{}) bool {
	select {
	case <-draining:
		return false
	default:
	}
	if d <= 0 {
		return ctx.Err() == nil
	}
	defer worktime.Pause(ctx).Resume()
	select {
	case <-time.After(d):
		return true
	case <-draining:
	case <-ctx.Done():
	}
	return false
}

// Retry repeats a call while it is misdirected, for up to RelayLimit.
func Retry(ctx context.Context, call func() error) error {
	var retries backoff
	for {
		if err := call(); OutcomeOf(err) != Misdirected || !retries.wait(ctx, nil) {
			return err
		}
	}
}

// CallLeader calls a method on the leader of a shard, which may be this node.
func CallLeader[Request, Response any](
	ctx context.Context, r *Router, m *rpc.Method[Request, Response], s *image.Shard, request *Request,
) (Response, error) {
	node := r.liveLeader(r.Image(), s)
	if node != r.ID() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, ForwardTimeout)
		defer cancel()
	}
	return m.CallNode(ctx, node, request)
}

// ForwardTimeout limits the wait for another node's response. Clients time out after three seconds or more.
const ForwardTimeout = 3 * time.Second

// QueueMethod is a call that runs on the leader of the shard that stores a queue.
type QueueMethod[Request, Response any] struct {
	router *Router
	method *rpc.Method[queueCall[Request], Response]
}

type queueCall[Request any] struct {
	Queue   message.Queue
	Request Request
}

// ProvideOnQueue registers a QueueMethod. It does not authorize.
func ProvideOnQueue[Request, Response any](
	r *Router, name string, handle func(ctx context.Context, at *Queue, request Request) (Response, error),
) *QueueMethod[Request, Response] {
	serve := func(ctx context.Context, _ rpc.Origin, c *queueCall[Request]) (response Response, err error) {
		img := r.Image()
		at, ok := Locate(img, c.Queue)
		if !ok {
			return response, rocketcore.ErrUnknownQueue
		}
		if at, err = r.WithStore(img, at); err != nil {
			return response, err
		}
		response, err = handle(ctx, &at, c.Request)
		return response, at.Explain(err)
	}
	return &QueueMethod[Request, Response]{r, rpc.Provide(r.Calls, name, serve)}
}

// Call runs the method for a queue, and follows a handover.
func (m *QueueMethod[Request, Response]) Call(
	ctx context.Context, q message.Queue, request Request,
) (response Response, err error) {
	err = Retry(ctx, func() (err error) {
		at, ok := Locate(m.router.Image(), q)
		if !ok {
			return rocketcore.ErrUnknownQueue
		}
		response, err = CallLeader(ctx, m.router, m.method, at.Shard, &queueCall[Request]{q, request})
		return err
	})
	return response, err
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/leader"
	"github.com/duolog/duolog/service/rpc"
)

// host runs a leader for each coordinator epoch in which this node leads a shard.
type host struct {
	leader       atomic.Pointer[shardLeader] // nil on a follower
	requested    chan struct{}               // closed by the first request for the shard
	firstRequest sync.Once
}

// shardLeader decides all changes of a shard's MQTT state in one epoch. Its goroutine owns the fields that have no
// lock. The tables in memory are an index of the stored records, and are reloaded after a failed write.
type shardLeader struct {
	*Cluster
	shard    image.ShardID
	store    *rocketcore.Store
	slots    *rocketcore.SlotView
	term     uint64          // the coordinator epoch
	ctx      context.Context // ends with the epoch
	requests chan *envelope
	helpers  sync.WaitGroup

	sequences map[uint64]uint64 // the latest request of each process
	epochs    uint64            // issued in this term
	fences    fences

	sessions map[string]*entry
	retained retainedIndex
	owned    map[string]Owner // the records that end with a session of any shard, by key
	members  map[string]int   // by shared subscription
	wills    willQueue
	sweeping bool

	completedMoves uint64 // when the records were indexed; see rocketcore.Moves.Active
	startsMerged   bool

	eventsMu sync.Mutex
	events   []func(*round) // guarded by eventsMu
	posted   notify.Signal

	sessionCount, retainedCount, retainedBytes atomic.Int64
}

// envelope is a request on its way through a round.
type envelope struct {
	*request
	checked checkedOwners
	results []Result
	done    chan struct{}
}

// lead returns when ctx is done or the shard's slots have changed. A slot change does not interrupt a round, whose
// publishes would become uncertain.
func (h *host) lead(ctx context.Context, c *Cluster, term leader.Term) {
	ctx, cancel := context.WithCancel(ctx)
	slots := term.Store.Slots().View()
	l := &shardLeader{
		Cluster: c, shard: term.Shard, store: term.Store, slots: slots, term: slots.Epoch(term.Number), ctx: ctx,
		requests: make(chan *envelope), sequences: map[uint64]uint64{}, posted: notify.NewSignal(),
	}
	removeWriter := c.svc.Moves.Writers.Add(l.store, l.awaitRound)
	defer removeWriter()
	h.leader.Store(l)
	defer h.leader.CompareAndSwap(l, nil) // the leader of a newer replica may have taken its place
	defer l.helpers.Wait()
	defer cancel()
	defer l.stopTimers()
	for settle := l.store.Barrier; ; {
		err := settle(ctx)
		if err == nil {
			err = l.load()
		}
		if err == nil && l.store.Slots().View() == slots {
			err = l.serve()
		}
		if l.store.Slots().View() != slots || !Sleep(ctx, time.Second) {
			return
		}
		c.svc.Log.Warn("failed to store MQTT state; reloading it", "shard", l.shard, "err", err)
		// An empty change follows all earlier proposals, whose outcome may have been unknown.
		settle = func(ctx context.Context) error { return l.store.Records().Write(ctx, rocketcore.NewChange(l.term)) }
	}
}

func (l *shardLeader) load() error {
	l.stopTimers()
	_, l.completedMoves = l.store.Moves().Active()
	l.startsMerged = false
	l.sessions, l.retained = map[string]*entry{}, retainedIndex{}
	l.owned, l.members = map[string]Owner{}, map[string]int{}
	return l.store.Records().Each(records.MQTT, func(key string, value []byte) error {
		if err := errors.Join(l.loadSession(key, value), l.loadRetained(key, value), l.loadOwned(key)); err != nil {
			l.svc.Log.Error("invalid MQTT record ignored", "shard", l.shard, "key", fault.Clip(key), "err", err)
		}
		return nil
	})
}

// serve runs rounds until the epoch ends or a write fails.
func (l *shardLeader) serve() error {
	l.post(func(r *round) {
		for _, e := range l.sessions {
			r.advance(e)
		}
	})
	var live map[Connection]bool
	changed, moved := notify.Closed, l.store.Moves().Changed()
	for {
		r := &round{shardLeader: l}
		select {
		case <-l.ctx.Done():
			return l.ctx.Err()
		case <-l.slots.Replaced():
			return rocketcore.ErrSlotMoved
		case e := <-l.requests:
			r.envelopes = append(r.envelopes, e)
		case <-l.posted:
		case <-moved:
			moved = l.store.Moves().Changed()
		case <-changed:
			img := l.svc.Image()
			changed = l.svc.Changed(img.Version())
			live = r.disconnectOrphans(img, live)
		}
		for more := true; more; {
			select {
			case e := <-l.requests:
				r.envelopes = append(r.envelopes, e)
			default:
				more = false
			}
		}
		if err := r.run(); err != nil {
			return err
		}
		l.sessionCount.Store(int64(len(l.sessions)))
		l.retainedCount.Store(int64(l.retained.count))
		l.retainedBytes.Store(l.retained.bytes)
		l.scheduleSweep()
	}
}

// post runs an event in the next round. It may be called on any goroutine.
func (l *shardLeader) post(event func(*round)) {
	l.eventsMu.Lock()
	l.events = append(l.events, event)
	l.eventsMu.Unlock()
	l.posted.Notify()
}

func (l *shardLeader) takeEvents() (events []func(*round)) {
	l.eventsMu.Lock()
	defer l.eventsMu.Unlock()
	events, l.events = l.events, nil
	return events
}

// serveApply passes a link's request to the shard's leader on this node.
func (c *Cluster) serveApply(ctx context.Context, from rpc.Origin, r *request) (response, error) {
	l, err := c.leaderOf(from.Shard)
	if err != nil {
		return response{}, err
	}
	if r.Term != l.term {
		return response{Term: l.term}, nil
	}
	if err := c.svc.Router.AwaitMetadata(ctx, r.Metadata); err != nil {
		return response{}, err
	}
	e := &envelope{request: r, checked: l.checkOwners(ctx, r.Ops), done: make(chan struct{})}
	select {
	case l.requests <- e:
	case <-l.ctx.Done():
		return response{}, fault.New(fault.Unavailable, "node %d no longer leads shard %d", c.svc.ID(), l.shard)
	case <-ctx.Done():
		return response{}, fault.New(fault.Unavailable, "the leader of shard %d is busy", l.shard)
	}
	select {
	case <-e.done:
		return response{l.term, e.results}, nil
	case <-ctx.Done():
		return response{}, fmt.Errorf("%w: %w", rocketcore.ErrUnknownOutcome, ctx.Err())
	}
}

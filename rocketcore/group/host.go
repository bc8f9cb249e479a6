package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/message"
)

// Config says whose groups a Host coordinates.
type Config struct {
	Keeper  Keeper
	Options Options
	// Nodes serve RocketMQ's clients, which take part in the groups, too. nil: there are none.
	Nodes Nodes
	// Topic names a topic as Kafka clients know it, if they can; false if there is none with this id.
	Topic func(message.TopicID) (string, bool)
	// Topics are all topics as they are now. nil: consumer groups find none.
	Topics func() Topics
	// Setting returns what is set on a group, "" if nothing is. nil: nothing is set on any.
	Setting func(group, name string) string
	Now     func() time.Time // default time.Now
	Logger  *slog.Logger
	Metrics *metrics.Registry // may be nil
}

// Host coordinates the groups of one shard while this node leads it. It gives a Machine what it lacks: a clock, a store,
// and goroutines that wait for both. All methods may be called from any goroutine.
//
// What the machine decides is stored in the order in which it was decided, many decisions with one write; answers wait as
// long as the machine says. When a write fails or leadership ends, the machine is thrown away: who waits is told to look
// for the coordinator again, and what is stored is what counts.
type Host struct {
	cfg      Config
	log      *slog.Logger
	counters counters
	ctx      context.Context
	stop     context.CancelFunc
	tasks    sync.WaitGroup
	reload   notify.Signal // groups that could not be loaded shall be now
	rearm    notify.Signal // the next deadline may have moved
	queued   notify.Signal // there is something to store

	mu      sync.Mutex // guards what follows; never held during a wait
	opts    Options
	leading *leadership // nil while this node does not lead the shard, or has not loaded its groups
}

// leadership is the time for which this node decides with one machine: from the moment at which the groups are loaded to the one at which the machine is
// thrown away. Guarded by Host.mu, but for ctx.
type leadership struct {
	term    uint64
	machine *Machine
	clients *gathered
	ctx     context.Context // ends with it
	end     context.CancelCauseFunc

	calls     map[Call]waiting
	lastCall  Call
	held      []Reply // wait for a Write that is not durable yet
	durable   uint64  // Writes up to this number are durable
	queue     []item  // to be stored
	storing   bool    // the items before queue are on their way
	uncertain map[string]int

	pending map[string]map[int64]*pendingOffsets // by group and producer
	checks  map[int64][]*TransactionCheck        // by producer
	locks   *LockTables
}

// reloadInterval is the time until a Host tries again to load groups; requests make it try at once.
const reloadInterval = time.Second

// Open starts a Host. It loads the groups as soon as this node leads the shard.
func Open(cfg Config) (*Host, error) {
	cfg.Options = cfg.Options.WithDefaults()
	if err := cfg.Options.Validate(); err != nil {
		return nil, fmt.Errorf("group coordinator: %w", err)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Nodes == nil {
		cfg.Nodes = noNodes{}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	h := &Host{
		cfg: cfg, opts: cfg.Options, log: cfg.Logger, counters: newCounters(cfg.Metrics), reload: notify.NewSignal(),
		rearm: notify.NewSignal(), queued: notify.NewSignal(),
	}
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.tasks.Go(func() { cfg.Keeper.Lead(h.ctx, h.coordinate) })
	h.tasks.Go(h.storeAll)
	return h, nil
}

// Close stops the Host. Requests that wait are told that this node is not the coordinator.
func (h *Host) Close() {
	h.stop()
	h.tasks.Wait()
}

// Configure changes the options of a Host that runs. Members that are there stay, and what waits goes on waiting as long as it
// was told to.
func (h *Host) Configure(o Options) {
	h.mu.Lock()
	h.opts = o.WithDefaults()
	if h.leading != nil {
		h.leading.machine.opts = h.opts
	}
	h.mu.Unlock()
	h.rearm.Notify()
}

// options are what the Host goes by now.
func (h *Host) options() Options {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.opts
}

// Keeper is the shard that keeps the groups.
func (h *Host) Keeper() Keeper { return h.cfg.Keeper }

// soon is the shortest wait for a deadline. Timers that are due when they are set are run by whoever looks at them, and two of
// these at one moment of a test's own time bring the race detector down (go1.26).
const soon = time.Nanosecond

// coordinate decides for the groups until ctx ends, which is when this node's leadership of the shard does. Groups whose machine was thrown
// away before are loaded anew.
func (h *Host) coordinate(ctx context.Context, term uint64) {
	clients := gather(ctx, h.cfg.Nodes, h.cfg.Now, h.tasks.Go)
	for ctx.Err() == nil {
		l, err := h.load(ctx, term, clients)
		if err == nil {
			h.fire(ctx, l)
			continue
		}
		if ctx.Err() == nil {
			h.log.Warn("groups could not be loaded", "err", err)
		}
		select {
		case <-ctx.Done():
		case <-h.reload:
		case <-time.After(reloadInterval):
		}
	}
}

// fire fires the deadlines of a machine until that is thrown away, at the latest when ctx ends.
func (h *Host) fire(ctx context.Context, l *leadership) {
	defer h.finish(l, ErrNotCoordinator)
	deadline := time.NewTimer(soon)
	defer deadline.Stop()
	interval := h.options().RetentionInterval
	retention := time.NewTicker(interval)
	defer retention.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.ctx.Done():
			return
		case <-h.rearm:
			if now := h.options().RetentionInterval; now != interval {
				interval = now
				retention.Reset(interval)
			}
		case <-deadline.C:
			h.tick()
		case <-retention.C:
			h.retain()
		}
		if next, ok := h.next(); ok {
			deadline.Reset(max(next.Sub(h.cfg.Now()), soon))
		} else {
			deadline.Stop()
		}
	}
}

// next is the machine's next deadline.
func (h *Host) next() (time.Time, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.leading == nil {
		return time.Time{}, false
	}
	return h.leading.machine.Next()
}

func (h *Host) tick() {
	h.decide(func(l *leadership) Effects { return l.machine.Tick(h.cfg.Now()) })
}

// loadTimeout bounds the wait for what was committed before this leadership.
const loadTimeout = 10 * time.Second

// load makes a machine from what is stored.
func (h *Host) load(ctx context.Context, term uint64, clients *gathered) (*leadership, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	if err := h.cfg.Keeper.Barrier(ctx); err != nil {
		return nil, err
	}
	l := &leadership{term: term, machine: New(h.options()), clients: clients, calls: map[Call]waiting{}, uncertain: map[string]int{},
		pending: map[string]map[int64]*pendingOffsets{}, checks: map[int64][]*TransactionCheck{}, locks: NewLockTables()}
	now := h.cfg.Now()
	err := h.cfg.Keeper.Records(func(name string, record []byte) error {
		if err := l.machine.Load(now, name, record); err != nil {
			h.log.Error("the record of a group can't be read; its members will join anew", "err", err)
		}
		return nil
	})
	if err == nil {
		err = h.cfg.Keeper.Pending(func(name string, producerID int64, record []byte) error {
			p, err := decodePending(producerID, record)
			if err != nil {
				h.log.Error("offsets of a transaction can't be read and are lost", "group", clip(name), "producer", producerID, "err", err)
				return nil
			}
			l.setPending(name, p)
			return nil
		})
	}
	if err == nil {
		err = h.cfg.Keeper.Members(func(name, member string, record []byte) error {
			if err := l.machine.LoadMember(now, name, member, record); err != nil {
				h.log.Error("the record of a member can't be read; it will join anew", "err", err)
			}
			return nil
		})
	}
	if err == nil {
		err = h.cfg.Keeper.Locks(func(name string, record []byte) error {
			if err := l.locks.Load(name, record); err != nil {
				h.log.Error("queue locks can't be read; another member may take a queue early", "group", clip(name), "err", err)
			}
			return nil
		})
	}
	if err == nil {
		err = ctx.Err() // another node leads by now
	}
	if err != nil {
		return nil, err
	}
	h.counters.loads.Inc()
	h.log.Info("coordinating groups", "groups", l.machine.Len(), "term", term)
	l.ctx, l.end = context.WithCancelCause(h.ctx)
	h.mu.Lock()
	l.machine.opts, h.leading = h.opts, l // they may have changed meanwhile; from here on the machine needs mu
	h.mu.Unlock()
	h.decide(func(l *leadership) Effects { return l.machine.Settle(now) })
	return l, nil
}

// finish throws the machine away and tells who waits why.
func (h *Host) finish(l *leadership, why error) {
	h.mu.Lock()
	if h.leading != l {
		h.mu.Unlock()
		return
	}
	h.leading = nil
	l.end(why)
	h.mu.Unlock()
	for _, c := range l.calls {
		c.fail(why)
	}
	for _, i := range l.queue {
		i.done(why)
	}
	if !errors.Is(why, ErrNotCoordinator) {
		h.log.Warn("groups are loaded anew", "err", why)
	}
}

// Leads says that this node coordinates the shard's groups now.
func (h *Host) Leads() bool { return h.with(func(*leadership) {}) == nil }

// absent says why there is no machine: this node does not lead, or has not loaded yet.
func (h *Host) absent() error {
	h.reload.Notify()
	if _, leads := h.cfg.Keeper.Leadership(); leads && h.ctx.Err() == nil {
		return ErrLoading
	}
	return ErrNotCoordinator
}

// decide lets the machine decide, and sees to what follows. It returns an error if there is no machine.
func (h *Host) decide(decide func(l *leadership) Effects) error {
	h.mu.Lock()
	l := h.leading
	if l == nil {
		h.mu.Unlock()
		return h.absent()
	}
	effects := decide(l)
	for _, w := range effects.Writes {
		l.queue = append(l.queue, itemOf(w))
	}
	for _, r := range effects.Replies {
		if r.After <= l.durable {
			l.reply(r)
		} else {
			l.held = append(l.held, r)
		}
	}
	more := len(l.queue) > 0 && !l.storing
	h.mu.Unlock()
	if more {
		h.queued.Notify()
	}
	h.rearm.Notify()
	h.counters.count(&effects)
	for _, n := range effects.Notes {
		h.log.Info("group "+n.Text, "group", clip(n.Group))
	}
	return nil
}

// reply answers a call. Channels of answers have room for it.
func (l *leadership) reply(r Reply) {
	c := l.calls[r.Call]
	delete(l.calls, r.Call)
	c.answer(r.Body)
}

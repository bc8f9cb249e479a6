package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/reload"
	"github.com/duolog/duolog/rocketcore/message"
)

// Config configures a Host.
type Config struct {
	Storage Storage
	Options Options
	// Nodes provides the RocketMQ clients, which are group members too. nil: there are none.
	Nodes Nodes
	// Topic returns a topic's name, preferring its Kafka name, or false if the id is unknown.
	Topic func(message.TopicID) (string, bool)
	// Topics returns the current topics. nil: consumer groups see no topics.
	Topics func() Topics
	// Setting returns a group's config override, or "" if it has none. nil: no group has overrides.
	Setting func(group, name string) string
	// Holds reports whether a group belongs to this coordinator. nil: all do.
	Holds   func(group string) bool
	Now     func() time.Time // default time.Now
	Logger  *slog.Logger
	Metrics *metrics.Registry // may be nil
}

// Host coordinates the groups of one shard while this node leads it. It runs a Machine with a clock, storage, and
// goroutines that wait for both. All methods are safe for concurrent use.
//
// The machine's decisions are stored in order, batched into few writes, and each reply waits for the write that the
// machine names. When a write fails or leadership ends, the machine is discarded: waiting requests get an error that
// makes clients find the coordinator again, and the stored state is authoritative.
type Host struct {
	cfg      Config
	log      *slog.Logger
	counters counters
	ctx      context.Context
	stop     context.CancelFunc
	tasks    sync.WaitGroup
	reload   *reload.Loop
	rearm    notify.Signal // the next deadline may have changed
	queued   notify.Signal // there are items to store

	mu      sync.Mutex // guards the fields below; never held while waiting
	opts    Options
	leading *leadership // nil unless this node leads the shard and has loaded its groups
}

// leadership is the lifetime of one machine, from loading the groups until the machine is discarded. Except for ctx, it
// is guarded by Host.mu.
type leadership struct {
	term    uint64
	machine *Machine
	clients *clientCollector
	ctx     context.Context // canceled when the machine is discarded
	end     context.CancelCauseFunc

	calls     map[Call]pendingCall
	lastCall  Call
	held      []Reply // replies that wait for a Write to become durable
	durable   uint64  // Writes up to this number are durable
	queue     []item  // items to store
	storing   bool    // a write of earlier items is in flight
	uncertain map[string]int

	pending map[string]map[int64]*pendingOffsets // by group and producer
	checks  map[int64][]*TransactionCheck        // by producer
	locks   *LockTables
	claims  claims
}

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
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	h := &Host{
		cfg: cfg, opts: cfg.Options, log: cfg.Logger, counters: newCounters(cfg.Metrics),
		reload: reload.New(func(err error) { cfg.Logger.Warn("cannot load groups", "err", err) }),
		rearm:  notify.NewSignal(), queued: notify.NewSignal(),
	}
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.tasks.Go(func() { cfg.Storage.Lead(h.ctx, h.coordinate) })
	h.tasks.Go(h.storeAll)
	return h, nil
}

// Close stops the Host. Waiting requests fail with ErrNotCoordinator.
func (h *Host) Close() {
	h.stop()
	h.tasks.Wait()
}

// Configure changes the options of a running Host. Existing members and running timers are not affected.
func (h *Host) Configure(o Options) {
	h.mu.Lock()
	h.opts = o.WithDefaults()
	if h.leading != nil {
		h.leading.machine.opts = h.opts
	}
	h.mu.Unlock()
	h.rearm.Notify()
}

// options returns the current options.
func (h *Host) options() Options {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.opts
}

// Storage returns the shard that stores the groups.
func (h *Host) Storage() Storage { return h.cfg.Storage }

// minTimerWait is the shortest timer duration. A timer that is already due when set runs on any goroutine that inspects
// it, and two of those at the same synctest instant crash the race detector (go1.26).
const minTimerWait = time.Nanosecond

// coordinate runs the groups until ctx is done, which happens when this node loses the shard's leadership. It reloads
// the groups whenever the machine is discarded.
func (h *Host) coordinate(ctx context.Context, term uint64) {
	clients := gather(ctx, h.cfg.Nodes, h.cfg.Now, h.tasks.Go)
	h.reload.Run(ctx, func() (serve func(), err error) {
		l, err := h.load(ctx, term, clients)
		return func() { h.fire(ctx, l) }, err
	})
}

// fire runs a machine's timers until the machine is discarded or ctx is done.
func (h *Host) fire(ctx context.Context, l *leadership) {
	defer h.finish(l, ErrNotCoordinator)
	deadline := time.NewTimer(minTimerWait)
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
			deadline.Reset(max(next.Sub(h.cfg.Now()), minTimerWait))
		} else {
			deadline.Stop()
		}
	}
}

// next returns the machine's next deadline.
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

// load builds a machine from the stored records.
func (h *Host) load(ctx context.Context, term uint64, clients *clientCollector) (*leadership, error) {
	ctx, cancel := context.WithTimeout(ctx, reload.Timeout)
	defer cancel()
	if err := h.cfg.Storage.Barrier(ctx); err != nil {
		return nil, err
	}
	l := &leadership{term: term, machine: New(h.options()), clients: clients, calls: map[Call]pendingCall{},
		uncertain: map[string]int{},
		pending:   map[string]map[int64]*pendingOffsets{}, checks: map[int64][]*TransactionCheck{},
		locks: NewLockTables()}
	now := h.cfg.Now()
	err := h.cfg.Storage.Records(func(name string, record []byte) error {
		if err := l.machine.Load(now, name, record); err != nil {
			h.log.Error("cannot decode group record; members will rejoin", "err", err)
		}
		return nil
	})
	if err == nil {
		err = h.cfg.Storage.Pending(func(name string, producerID int64, record []byte) error {
			p, err := decodePending(producerID, record)
			if err != nil {
				h.log.Error("cannot decode pending transactional offsets; discarding them", "group", clip(name),
					"producer", producerID, "err", err)
				return nil
			}
			l.setPending(name, p)
			return nil
		})
	}
	if err == nil {
		err = h.cfg.Storage.Members(func(name, member string, record []byte) error {
			if err := l.machine.LoadMember(now, name, member, record); err != nil {
				h.log.Error("cannot decode group member record; member will rejoin", "err", err)
			}
			return nil
		})
	}
	if err == nil {
		err = h.cfg.Storage.Locks(func(name string, record []byte) error {
			if err := l.locks.Load(name, record); err != nil {
				h.log.Error("cannot decode queue locks; another member may acquire a queue early", "group", clip(name),
					"err", err)
			}
			return nil
		})
	}
	if err == nil {
		err = ctx.Err() // leadership may have been lost meanwhile
	}
	if err != nil {
		return nil, err
	}
	h.counters.loads.Inc()
	h.log.Info("group coordinator loaded", "groups", l.machine.Len(), "term", term)
	l.ctx, l.end = context.WithCancelCause(h.ctx)
	h.mu.Lock()
	l.machine.opts, h.leading = h.opts, l // the options may have changed meanwhile; from here on, mu guards the machine
	h.mu.Unlock()
	h.decide(func(l *leadership) Effects { return l.machine.RebalanceOversized(now) })
	return l, nil
}

// finish discards the machine and fails all waiting calls with cause.
func (h *Host) finish(l *leadership, cause error) {
	h.mu.Lock()
	if h.leading != l {
		h.mu.Unlock()
		return
	}
	h.leading = nil
	l.end(cause)
	h.mu.Unlock()
	for _, c := range l.calls {
		c.fail(cause)
	}
	for _, i := range l.queue {
		i.done(cause)
	}
	if !errors.Is(cause, ErrNotCoordinator) {
		h.log.Warn("reloading groups after failure", "err", cause)
	}
}

// absent returns the reason why there is no machine: this node is not the leader, or is still loading.
func (h *Host) absent() error {
	h.reload.Retry()
	if _, leads := h.cfg.Storage.Leadership(); leads && h.ctx.Err() == nil {
		return ErrLoading
	}
	return ErrNotCoordinator
}

// decide runs a decision on the machine and processes its effects. It returns an error if there is no machine.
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

// reply completes a call. It never blocks, because result channels are buffered.
func (l *leadership) reply(r Reply) {
	c := l.calls[r.Call]
	delete(l.calls, r.Call)
	c.resolve(r.Body)
}

package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/rocketcore/internal/reload"
)

// Config configures a Host.
type Config struct {
	Storage Storage
	Options Options
	// NewProducerID allocates an unused producer id.
	NewProducerID func(context.Context) (int64, error)
	// SendMarkers ends a transaction in the members of e. It returns the members that could not be reached, and the
	// error.
	SendMarkers func(ctx context.Context, coordinatorEpoch int32, e *End) (left []Member, err error)
	Now         func() time.Time // default time.Now
	Logger      *slog.Logger
	Metrics     *metrics.Registry // may be nil
}

// Host coordinates the transactions of one shard while this node leads it. It runs a Machine with a clock, storage, and
// goroutines that wait for both. All methods are safe for concurrent use.
//
// When a write fails or leadership ends, the machine is discarded: waiting requests get an error that makes clients
// find the coordinator again, and the stored state is authoritative.
type Host struct {
	cfg      Config
	log      *slog.Logger
	counters counters
	ctx      context.Context
	stop     context.CancelFunc
	tasks    sync.WaitGroup
	reload   *reload.Loop

	mu      sync.Mutex // guards the fields below; never held while waiting
	opts    Options
	leading *leadership // nil unless this node leads the shard and has loaded its transactions
}

// leadership is the lifetime of one machine. Except for term, ctx and the signals, it is guarded by Host.mu.
type leadership struct {
	term    uint64
	machine *Machine
	ctx     context.Context // canceled when the machine is discarded
	end     context.CancelCauseFunc
	tasks   sync.WaitGroup
	begun   notify.Signal // the number of ongoing transactions has become non-zero

	storing  []inflightWrites             // writes not yet known to be durable, in order
	stored   uint64                       // Writes up to this number are durable
	complete map[string]*notify.Broadcast // waiters for completion, by transactional id
}

// inflightWrites is a batch of in-flight Writes, of which last has the highest number.
type inflightWrites struct {
	last uint64
	PendingWrite
}

// Open starts a Host. It loads the transactions as soon as this node leads the shard.
func Open(cfg Config) (*Host, error) {
	cfg.Options = cfg.Options.WithDefaults()
	if err := cfg.Options.Validate(); err != nil {
		return nil, fmt.Errorf("transaction coordinator: %w", err)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	h := &Host{
		cfg: cfg, opts: cfg.Options, log: cfg.Logger, counters: newCounters(cfg.Metrics),
		reload: reload.New(func(err error) { cfg.Logger.Warn("cannot load transactions", "err", err) }),
	}
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.tasks.Go(func() { cfg.Storage.Lead(h.ctx, h.coordinate) })
	return h, nil
}

// Close stops the Host. Waiting requests fail with ErrNotCoordinator.
func (h *Host) Close() {
	h.stop()
	h.tasks.Wait()
}

// Configure changes the options of a running Host. Ongoing transactions keep their timeouts.
func (h *Host) Configure(o Options) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.opts = o.WithDefaults()
	if h.leading != nil {
		h.leading.machine.opts = h.opts
	}
}

// coordinate runs the transactions until ctx is done, which happens when this node loses the shard's leadership. It
// reloads the machine whenever that is discarded.
func (h *Host) coordinate(ctx context.Context, term uint64) {
	h.reload.Run(ctx, func() (serve func(), err error) {
		l, ends, err := h.load(ctx, term)
		return func() { h.lead(l, ends) }, err
	})
}

// load builds a machine from the stored records. It also returns the decisions whose markers may not have been written
// yet.
func (h *Host) load(ctx context.Context, term uint64) (*leadership, []End, error) {
	waiting, cancel := context.WithTimeout(ctx, reload.Timeout)
	defer cancel()
	if err := h.cfg.Storage.Barrier(waiting); err != nil {
		return nil, nil, err
	}
	h.mu.Lock()
	opts := h.opts
	h.mu.Unlock()
	l := &leadership{
		term: term, machine: New(opts), begun: notify.NewSignal(), complete: map[string]*notify.Broadcast{},
	}
	var ends []End
	err := h.cfg.Storage.Records(func(id string, record []byte) error {
		effects, err := l.machine.Load(id, record)
		ends = append(ends, effects.Ends...)
		return err
	})
	if err == nil {
		err = ctx.Err() // leadership may have been lost meanwhile
	}
	if err != nil {
		return nil, nil, err
	}
	if n := l.machine.Len(); n > 0 {
		h.log.Info("transaction coordinator loaded", "ids", n, "ongoing", l.machine.Ongoing(), "ending", len(ends),
			"term", term)
	}
	h.counters.loads.Inc()
	l.ctx, l.end = context.WithCancelCause(ctx)
	h.mu.Lock()
	l.machine.opts, h.leading = h.opts, l // the options may have changed meanwhile
	h.mu.Unlock()
	return l, ends, nil
}

// lead runs a machine's background tasks until the machine is discarded.
func (h *Host) lead(l *leadership, ends []End) {
	l.tasks.Go(func() { h.watch(l) })
	for i := range ends {
		l.tasks.Go(func() { h.sendMarkers(l, &ends[i], nil) })
	}
	<-l.ctx.Done()
	h.finish(l, ErrNotCoordinator)
	l.tasks.Wait()
}

// finish discards the machine. Waiting requests fail with cause.
func (h *Host) finish(l *leadership, cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.discard(l, cause)
}

// discard is finish for callers that hold Host.mu.
func (h *Host) discard(l *leadership, cause error) {
	if h.leading != l {
		return
	}
	h.leading = nil
	l.end(cause)
	if !errors.Is(cause, ErrNotCoordinator) {
		h.log.Warn("reloading transactions after failure", "err", cause)
	}
}

const (
	// timeoutInterval is the period of the check for timed-out transactions, while any is ongoing.
	timeoutInterval = time.Second
	// expiryInterval is the period of the check for idle transactional ids.
	expiryInterval = time.Hour
)

// watch aborts timed-out transactions and expires idle transactional ids.
func (h *Host) watch(l *leadership) {
	timeouts, expiry := time.NewTicker(timeoutInterval), time.NewTicker(expiryInterval)
	defer timeouts.Stop()
	defer expiry.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-l.begun:
			timeouts.Reset(timeoutInterval)
		case <-timeouts.C:
			_ = h.decide(func(l *leadership) Effects {
				effects, late := l.machine.Timeouts(h.cfg.Now())
				for _, id := range late {
					h.log.Warn("transaction timed out, aborting", "transactional_id", fmt.Sprintf("%.100q", id))
				}
				h.counters.late.Add(float64(len(late)))
				if l.machine.Ongoing() == 0 {
					timeouts.Stop()
				}
				return effects
			})
		case <-expiry.C:
			_ = h.decide(func(l *leadership) Effects { return l.machine.Expire(h.cfg.Now()) })
		}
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
func (h *Host) decide(decide func(*leadership) Effects) error {
	_, _, err := h.decided(decide)
	return err
}

// decided is like decide, but also returns the number of the Write that the caller must await with durable.
func (h *Host) decided(decide func(*leadership) Effects) (l *leadership, after uint64, err error) {
	l, effects, err := h.decideNow(decide)
	if err != nil {
		return nil, 0, err
	}
	for i := range effects.Ends {
		e := &effects.Ends[i]
		// before any wait for the decision, so that one sync makes both durable
		settled := h.cfg.Storage.EndLocally(l.term, e)
		go func() {
			defer l.tasks.Done()
			h.sendMarkers(l, e, settled)
		}()
	}
	return l, effects.After, nil
}

func (h *Host) decideNow(decide func(*leadership) Effects) (*leadership, Effects, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.leading
	if l == nil {
		return nil, Effects{}, h.absent()
	}
	before := l.machine.Ongoing()
	effects := decide(l)
	if effects.Evicted > 0 {
		h.counters.evicted.Add(float64(effects.Evicted))
	}
	if before == 0 && l.machine.Ongoing() > 0 {
		l.begun.Notify()
	}
	if err := l.store(h.cfg.Storage, effects.Writes); err != nil {
		err = storeError(err)
		h.discard(l, err)
		return nil, Effects{}, err
	}
	l.tasks.Add(len(effects.Ends)) // safe: Wait is not called while l is the current leadership
	return l, effects, nil
}

// maxStoreBytes limits the size of one command. A single record may exceed it.
const maxStoreBytes = 4 << 20

// store proposes writes to the shard. The caller holds Host.mu, so that they are stored in decision order.
func (l *leadership) store(k Storage, writes []Write) error {
	for len(writes) > 0 {
		n, bytes := 0, 0
		for n < len(writes) && (n == 0 || bytes+len(writes[n].ID)+len(writes[n].Record) <= maxStoreBytes) {
			bytes += len(writes[n].ID) + len(writes[n].Record)
			n++
		}
		s, err := k.Store(l.term, writes[:n])
		if err != nil {
			return err
		}
		l.storing = append(l.storing, inflightWrites{writes[n-1].Number, s})
		writes = writes[n:]
	}
	return nil
}

// storeError wraps the error of a failed write.
func storeError(err error) error {
	if errors.Is(err, ErrNotCoordinator) {
		return err
	}
	return fmt.Errorf("%w: store transaction state: %w", ErrUnavailable, err)
}

// durable waits until a Write, and with it all earlier ones, is durable. If the write fails, the machine is discarded.
func (h *Host) durable(ctx context.Context, l *leadership, write uint64) error {
	s := h.awaited(l, write)
	if s.PendingWrite == nil {
		return nil
	}
	defer worktime.Pause(ctx).Resume()
	select {
	case <-s.Done():
	case <-l.ctx.Done():
		if cause := context.Cause(l.ctx); errors.Is(cause, ErrUnavailable) {
			return cause
		}
		return ErrNotCoordinator
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := s.Err(); err != nil {
		err = storeError(err)
		h.finish(l, err)
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	l.stored = max(l.stored, s.last)
	l.storing = slices.Delete(l.storing, 0, l.from(s.last+1))
	return nil
}

// awaited returns the in-flight batch that contains a Write, or the zero value if the Write is known to be durable.
func (h *Host) awaited(l *leadership, write uint64) inflightWrites {
	h.mu.Lock()
	defer h.mu.Unlock()
	if write <= l.stored {
		return inflightWrites{}
	}
	return l.storing[l.from(write)]
}

// from returns the index of the first batch in l.storing that contains write or a later Write.
func (l *leadership) from(write uint64) int {
	return sort.Search(len(l.storing), func(i int) bool { return l.storing[i].last >= write })
}

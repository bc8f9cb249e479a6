package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/raftlib"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Log is one replica of a replicated log. The host owns the raft library, the writer owns the tail of the segments, and
// the applier owns the state machine. Each has its goroutines, and others write checkpoints and repair corruption. All
// methods may be called from any goroutine.
type Log struct {
	cfg    Config
	opt    Options
	logger *slog.Logger

	files atomic.Pointer[files]
	inbox *inbox

	host    *host
	writer  *writer
	applier *applier

	counters counters
	times    latencies
	snaps    snapshots
	space    spaceState
	suspects suspects
	faults   injectedFaults

	view    atomic.Pointer[view] // read by Status and the read path
	applied atomic.Uint64
	stalled atomic.Bool // as of the host's last tick
	waiters applyWaiters

	leaderChanged notify.Broadcast
	switching     chanMutex     // see HoldGeneration
	inline        chanMutex     // held during an inline round
	replacement   chan struct{} // see ReplacementReady

	segmentBytes atomic.Int64 // current Options.SegmentBytes
	noReadAhead  atomic.Bool  // current Options.NoReadAhead
	noDirect     atomic.Bool  // current Options.NoDirect
	pullRate     atomic.Int64 // current Options.SnapshotBytesPerSecond
	configuring  chanMutex    // serializes Configure

	// filesNeed is set by Open if a checkpoint was corrupt: the state machine's files may reflect entries up to this
	// index.
	filesNeed uint64

	fork    atomic.Pointer[Fork]
	failure atomic.Pointer[error]
	stop    context.CancelCauseFunc
	ctx     context.Context
	tasks   sync.WaitGroup
	closing sync.Once
	closed  error
}

// view is an immutable snapshot of the host's raft state.
type view struct {
	term       uint64
	leader     uint64
	role       raft.StateType
	commit     uint64
	conf       *raftpb.ConfState
	alarm      string
	leaderless time.Time // when the leader was lost; zero while there is a leader
}

// Open opens or creates a replica, restores the state machine from the newest checkpoint and starts the log. A single
// voter has elected itself and applied its whole log when Open returns; other replicas find their leader later.
//
// Errors: ErrWrongLog if the directory belongs to another log or replica, ErrUnclean if a replica with peers may have
// lost acknowledged entries, and an error for which IsCorrupt holds if stored data is corrupt (see Repair).
func Open(cfg Config) (*Log, error) {
	l, err := prepare(cfg)
	if err != nil {
		return nil, err
	}
	if cfg.Opening != nil {
		cfg.Opening.BeginReplay(l.Applied, l.Last)
	}
	l.start()
	if l.loneVoter() {
		if err := l.awaitSelf(); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	return l, nil
}

// prepare does the part of Open that needs no goroutines.
func prepare(cfg Config) (*Log, error) {
	cfg.Options = cfg.Options.WithDefaults()
	if err := cfg.Options.Validate(); err != nil {
		return nil, fmt.Errorf("log %s: %w", cfg.Dir, err)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Replica == 0 {
		return nil, fmt.Errorf("log %s: invalid replica id 0", cfg.Dir)
	}
	if cfg.Options.BootID == "" {
		cfg.Options.BootID = segment.HostBootID(cfg.FS)
	}
	l := &Log{
		cfg: cfg, opt: cfg.Options, configuring: newChanMutex(), switching: newChanMutex(), inline: newChanMutex(),
		logger: cfg.Logger.With("log_uid", cfg.UID.String()[:8], "replica", uint64(cfg.Replica)),
	}
	l.segmentBytes.Store(l.opt.SegmentBytes)
	l.noReadAhead.Store(l.opt.NoReadAhead)
	l.noDirect.Store(l.opt.NoDirect)
	l.pullRate.Store(l.opt.SnapshotBytesPerSecond)
	l.suspects.wake, l.replacement = notify.NewSignal(), make(chan struct{})
	l.inbox = newInbox(l.opt.OverlapBytes)
	l.times = newLatencies(cfg.Metrics)
	l.counters.direct = cfg.Metrics.Counter("duolog_log_direct_bytes_total",
		"Bytes written with direct I/O, bypassing the page cache.")
	l.counters.inline = cfg.Metrics.Counter("duolog_log_inline_rounds_total",
		"Write rounds that a request ran on its own goroutine, because the log was idle and has no other replicas.")
	l.counters.hugePages = cfg.Metrics.Counter("duolog_log_huge_page_bytes_total",
		"Bytes read from disk into huge pages for lagging readers.")
	l.ctx, l.stop = context.WithCancelCause(context.Background())
	if err := l.openFiles(); err != nil {
		return nil, fmt.Errorf("log %s: %w", cfg.Dir, err)
	}
	if err := l.openState(); err != nil {
		return nil, errors.Join(fmt.Errorf("log %s: %w", cfg.Dir, err), l.seg().Close())
	}
	return l, nil
}

// openState restores the state machine and initializes the state of each goroutine.
func (l *Log) openState() error {
	newest := l.ckpt().Newest()
	conf, err := confOf(newest)
	if err != nil {
		return err
	}
	if err := l.cfg.Machine.Restore(restoredCheckpoint{newest}); err != nil {
		return fmt.Errorf("checkpoint %d: %w", newest.Index, err)
	}
	if got := l.cfg.Machine.Hash(); newest.Index > layout.Genesis && got != newest.Hash {
		return fmt.Errorf("checkpoint %d restored to state hash %016x, expected %016x: %w",
			newest.Index, got, newest.Hash, ErrDiverged)
	}
	l.applied.Store(newest.Index)
	l.applier = newApplier(l, newest, conf)
	l.writer = newWriter(l)
	h, err := newHost(l, newest, conf)
	if err != nil {
		return err
	}
	l.host = h
	return nil
}

// restoredCheckpoint is the Checkpoint passed to the state machine.
type restoredCheckpoint struct{ *checkpoint.Snapshot }

func (r restoredCheckpoint) Index() Index { return Index(r.Snapshot.Index) }

func (l *Log) start() {
	l.dataSpace().AddLogs(1)
	context.AfterFunc(l.ctx, func() { l.dataSpace().AddLogs(-1) })
	for _, task := range []func(){l.host.run, l.writer.run, l.applier.run, l.watchCorruption} {
		l.tasks.Go(task)
	}
}

// loneVoter reports whether this replica is the only member it knows of.
func (l *Log) loneVoter() bool {
	return raftlib.SoleVoter(l.view.Load().conf, l.cfg.Replica)
}

// awaitSelf waits until a single voter is the leader and has applied its log.
func (l *Log) awaitSelf() error {
	ctx, cancel := context.WithTimeout(l.ctx, 10*time.Minute)
	defer cancel()
	return l.ReadIndex(ctx)
}

// fail stops the replica permanently because its disk or state cannot be trusted. It is safe to call from any
// goroutine. Errors caused by closing the replica are ignored.
func (l *Log) fail(err error) {
	if l.ctx.Err() != nil && errors.Is(err, ErrClosed) {
		return
	}
	err = fmt.Errorf("%w: %w", ErrFailed, err)
	if l.failure.CompareAndSwap(nil, &err) {
		l.logger.Error("replica stopped after a failure", "err", err)
		l.stop(err)
		l.inbox.wake.Notify()
	}
}

// Failed returns the failure that stopped the replica, or nil.
func (l *Log) Failed() error {
	if p := l.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// Stopped returns a channel that is closed when the replica stops, by Close or by a failure.
func (l *Log) Stopped() <-chan struct{} { return l.ctx.Done() }

// Close stops the replica, syncs its log and marks it clean. Proposals that were not appended get ErrClosed; those
// appended but not applied get ErrUnknownOutcome.
func (l *Log) Close() error {
	l.closing.Do(func() {
		l.halt()
		l.installReplacement()
		// applied entries are stored locally; a higher index might refer to entries that are not
		l.seg().SetCommit(l.applied.Load())
		l.closed = l.seg().Close()
		l.files.Load().close()
		if err := l.Failed(); err != nil {
			l.closed = nil // already reported by fail; the files are in a recoverable state
		}
	})
	return l.closed
}

// Crash abandons the replica as a process kill would: nothing more is written, synced or marked. Only simulations use
// it.
func (l *Log) Crash() {
	l.halt()
	l.files.Load().abandon()
}

// halt stops the log's goroutines and waits for them.
func (l *Log) halt() {
	l.stop(ErrClosed)
	l.inbox.wake.Notify()
	l.tasks.Wait()
	l.inline.lock() // waits for an inline round; later ones find every stage stopped
	l.inline.unlock()
	l.applier.awaitCheckpoint()
}

package rocketcore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/recovery"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/read"
	"github.com/duolog/duolog/rocketcore/internal/reclaim"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Config describes the shard replica to open.
type Config struct {
	FS vfs.FS
	// Dir is the shard's directory: the log's files, and the index of closed segments in "index". It is created if
	// missing.
	Dir string
	// UID, Replica and Bootstrap are passed to the log; see raftlog.Config.
	UID       raftlog.UID
	Replica   raftlog.ReplicaID
	Bootstrap []raftlog.ReplicaID
	Transport raftlog.Transport // nil for a single voter
	Forward   Forward           // nil for a single voter
	Options   Options
	// Retention returns a queue's retention policy. It is called often and must be fast. If nil, all records are
	// retained.
	Retention func(message.Queue) RetentionPolicy
	// Cleaner is the compaction pool shared by the shards of a node. If nil, the store creates its own with default
	// options.
	Cleaner *Cleaner
	Tier    TierConfig
	// MergePacks reports whether all replicas support packs that span several segments, which older nodes do not. nil
	// means true.
	MergePacks func() bool
	// NumberChanges reports whether all replicas support checkpoints with change numbers (GroupChange). nil means true.
	NumberChanges func() bool
	// Disk, if set, is called before every append and returns a *DiskFullError while ordinary writes must stop. It must
	// be fast.
	Disk    func() error
	Metrics *metrics.Registry // may be nil
	// LogMetrics receives the log's metrics: a view of the same registry with a label for the shard. It may be nil.
	LogMetrics     *metrics.Registry
	Opening        *recovery.Tracker // reports the progress of Open; may be nil
	Logger         *slog.Logger      // may be nil
	InjectedFaults InjectedFaults
}

// Store is one replica of a shard: its commitlog and the state derived from it. All methods are safe for concurrent
// use.
type Store struct {
	cfg           Config
	options       Options
	limits        atomic.Pointer[Limits]
	limitsChanged notify.Signal // notifies housekeepingLoop of new limits
	logger        *slog.Logger
	machine       *machine
	log           *raftlog.Log
	reader        logReader // the log, for reads and index rebuilds
	reads         *read.Reader
	counters      *counters
	keys          *keyindex.Index
	reclaimer     *reclaim.Reclaimer
	eraser        *reclaim.Eraser

	commitLog *commitLog
	admission *admission
	retention *retention

	queues       *Queues
	leases       *Leases
	timers       *Timers
	halfMessages *HalfMessages
	transactions *Transactions
	offsets      *Offsets
	records      *Records
	slots        *Slots
	moves        *Moves
	mirrors      *Mirrors
	stats        *Stats
	decoder      *Decoder
	tiers        *Tiers
	// These are nil until the log is open.
	space     *Space
	search    *Search
	compactor *Compactor

	ctx   context.Context
	stop  context.CancelCauseFunc
	tasks sync.WaitGroup
	once  sync.Once
	err   error // of Close
}

// Open opens or creates a replica. When it returns, the checkpoint is restored and the log's tail is applied up to the
// last entry known to be committed. A single voter is already the leader.
func Open(cfg Config) (*Store, error) {
	cfg.Options = cfg.Options.WithDefaults()
	if err := cfg.Options.Validate(); err != nil {
		return nil, fmt.Errorf("shard %s: %w", cfg.Dir, err)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := newStore(cfg)
	if err := s.open(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// newStore returns a store that is not started yet.
func newStore(cfg Config) *Store {
	s := &Store{cfg: cfg, options: cfg.Options, logger: cfg.Logger, limitsChanged: notify.NewSignal()}
	s.limits.Store(cfg.Options.limits())
	s.counters = newCounters(cfg.Metrics)
	s.machine = newMachine(s.counters, &cfg)
	s.decoder = read.NewDecoder(cfg.Options.DecodeCacheBytes, cfg.Options.DecodeBytes, cfg.Metrics, cfg.Logger)
	s.reads = s.newReader()
	s.ctx, s.stop = context.WithCancelCause(context.Background())
	s.newSubjects()
	return s
}

// newSubjects creates the parts of the store that do not need an open log.
func (s *Store) newSubjects() {
	m, options := s.machine, &s.options
	log := &commitLog{ctx: s.ctx, options: options, forward: s.cfg.Forward, slowed: s.counters.slowed}
	s.commitLog = log
	s.admission = &admission{
		log: log, limits: &s.limits, commandBytes: options.Log.CommandBytes, disk: options.Log.Space,
		checkDisk: s.cfg.Disk, policy: s.cfg.Retention,
	}
	s.queues = &Queues{machine: m, log: log, reads: s.reads, producerExpiry: options.ProducerExpiry}
	s.tiers = s.newTiers()
	m.uploads = s.tiers.NewFeed()
	s.retention = &retention{
		machine: m, log: log, reads: s.reads, policy: s.cfg.Retention, discardRemote: s.tiers.DiscardRemote,
		trimmed: s.counters.retained, wake: notify.NewSignal(),
	}
	s.stats = &Stats{machine: m}
	s.leases = &Leases{machine: m, log: log, admission: s.admission, reads: s.reads, decoder: s.decoder}
	s.timers = &Timers{
		machine: m, log: log, reads: s.reads, options: options, logger: s.logger, lateness: s.counters.lateness,
		ctx: s.ctx, tasks: &s.tasks,
	}
	s.timers.init()
	s.halfMessages = &HalfMessages{
		machine: m, log: log, admission: s.admission, reads: s.reads, stats: s.stats, limits: &s.limits,
	}
	deferred := newDeferredCommits()
	s.offsets = &Offsets{
		machine: m, log: log, admission: s.admission, options: options, limits: &s.limits, logger: s.logger,
		deferred: deferred,
	}
	s.records = &Records{machine: m, log: log, admission: s.admission, options: options, deferred: deferred}
	s.slots = &Slots{machine: m, log: log, admission: s.admission, options: options}
	s.transactions = &Transactions{machine: m, log: log, slots: s.slots}
	s.moves = &Moves{machine: m, log: log, admission: s.admission}
	s.mirrors = &Mirrors{machine: m, log: log, admission: s.admission}
}

func (s *Store) open() error {
	var err error
	if err = s.openIndex(); err != nil {
		return err
	}
	s.log, err = raftlog.Open(raftlog.Config{
		FS: s.cfg.FS, Dir: s.cfg.Dir, UID: s.cfg.UID, Replica: s.cfg.Replica, Bootstrap: s.cfg.Bootstrap,
		Machine: s.machine, Transport: s.cfg.Transport, Options: s.options.Log, Logger: s.cfg.Logger,
		Metrics: s.cfg.LogMetrics, Opening: s.cfg.Opening,
	})
	if err != nil {
		return err
	}
	s.commitLog.raft = s.log
	if err := s.attach(s.log); err != nil {
		return err
	}
	if err := s.dropStaleKeys(); err != nil {
		return err
	}
	if err := s.machine.reconcile(); err != nil {
		return err
	}
	if err := s.openKeys(); err != nil {
		return err
	}
	s.search = read.NewSearch(s.reads, s.keys, fromLog)
	s.reclaimer = reclaim.New(reclaim.Config{
		Log: s.log, Index: s.machine.index, Keys: s.keys, State: func() *state.State {
			return s.machine.state
		}, Feed: &s.machine.space,
		Guard: s.machine.mu.RLocker(), Prune: s.machine.prune, Metrics: s.cfg.Metrics, Merge: s.cfg.MergePacks,
		Keeps: s.retention.keeps,
		Space: s.options.Log.Space,
	})
	s.space = &Space{
		machine: s.machine, log: s.commitLog, retention: s.retention, reclaimer: s.reclaimer, disk: s.options.Log.Space,
		hurry: func() {
			s.tiers.Hurry()
			s.compactor.Hurry()
		},
	}
	s.eraser = reclaim.NewEraser(s.reclaimer, reclaim.EraserConfig{
		Delay: s.options.EraseDelay, Dead: s.space.deadBytes, DeadInClosed: s.space.Dropped, Logger: s.logger,
	})
	s.compactor = s.newCompactor()
	if err := s.compactor.DropFiles(); err != nil {
		return err
	}
	s.task(s.housekeepingLoop)
	s.task(func() { s.compactor.Run(s.ctx) })
	s.task(func() { s.keys.Follow(s.ctx) })
	s.task(func() { s.offsets.flushLoop(s.ctx) })
	if s.cfg.Tier.Tier != nil {
		s.task(func() { s.Lead(s.ctx, s.tiers.RunUploads) })
		s.task(func() { s.tiers.RunChecks(s.ctx) })
	}
	if s.options.EraseDelay > 0 {
		s.task(func() { s.eraser.Run(s.ctx) })
	}
	s.task(func() { s.Lead(s.ctx, s.timers.run) })
	return nil
}

func (s *Store) openIndex() error {
	err := s.cfg.FS.MkdirAll(s.cfg.Dir)
	if err == nil {
		err = s.cfg.FS.SyncDir(path.Dir(s.cfg.Dir))
	}
	if err != nil {
		return err
	}
	s.machine.index, err = index.Open(index.Config{
		FS: s.cfg.FS, Dir: path.Join(s.cfg.Dir, "index"), UID: s.cfg.UID,
		CacheBytes: s.options.IndexCacheBytes, Files: s.options.IndexFiles, Logger: s.cfg.Logger,
		Rebuild: func(seg index.Segment, until uint64) (*index.Memory, error) {
			return s.machine.rebuild(s.reader, seg, until)
		},
	})
	return err
}

// attach connects the state machine to its log.
func (s *Store) attach(log logReader) error {
	s.reader = log
	s.reads.Attach(s.machine.index, log)
	s.machine.mu.Lock()
	defer s.machine.mu.Unlock()
	s.machine.log = log
	s.machine.space.Wanted, s.machine.scheduled = notify.NewSignal(), s.timers.scheduled
	return s.machine.openFiles()
}

// reconcile synchronizes the index with the log's segments.
func (m *machine) reconcile() error {
	m.mu.RLock()
	covered := m.covered
	applied := m.state.Applied
	log := m.log
	m.mu.RUnlock()
	var segments []index.Segment
	for _, g := range log.Segments() {
		segments = append(segments, index.Segment{
			Sequence: g.Sequence, First: uint64(g.First), Last: uint64(g.Last),
			// A replica with peers keeps applying its log while it opens; SegmentClosed reports the remaining segments.
			Closed: g.Closed && uint64(g.Last) <= applied,
		})
	}
	if err := m.index.BelongTo(log.Files().Path("")); err != nil {
		return err
	}
	return m.index.Reconcile(segments, covered)
}

func (s *Store) task(run func()) {
	s.tasks.Go(run)
}

// Close stops the replica. In-flight appends fail with ErrClosed or ErrUnknownOutcome, and waiters are woken.
func (s *Store) Close() error {
	s.once.Do(func() {
		s.stop(ErrClosed)
		s.tasks.Wait()
		if s.log != nil {
			s.err = s.log.Close()
		}
		s.machine.close()
		if s.keys != nil {
			s.keys.Close()
		}
		if s.machine.index != nil {
			s.err = errors.Join(s.err, s.machine.index.Close())
		}
	})
	return s.err
}

// Log returns the shard's log, for status, membership and leadership. The store still owns it.
func (s *Store) Log() *raftlog.Log { return s.log }

// Barrier waits until this replica has applied all entries committed before the call. It requires a leader.
func (s *Store) Barrier(ctx context.Context) error { return s.commitLog.barrier(ctx) }

// Now returns the shard's clock in Unix milliseconds, against which due times are compared. It never decreases, and
// follows the wall clocks of the majority.
func (s *Store) Now() int64 { return s.commitLog.now() }

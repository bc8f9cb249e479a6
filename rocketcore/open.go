package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/reclaim"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Config says which shard to open.
type Config struct {
	FS vfs.FS
	// Dir holds the shard: what the log puts there, and the index of closed segments in "index". Made if it is missing.
	Dir string
	// UID, Replica and Bootstrap are the log's; see raftlog.Config.
	UID       raftlog.UID
	Replica   raftlog.ReplicaID
	Bootstrap []raftlog.ReplicaID
	Transport raftlog.Transport // nil for a lone voter
	Forward   Forward           // nil for a lone voter
	Options   Options
	// Retention answers for how long a queue keeps its records. It is called often and must be fast; nil keeps everything.
	Retention func(message.Queue) RetentionPolicy
	// Cleaner is shared by the shards of a node, to compact queues; nil: the store has one of its own, with defaults.
	Cleaner *Cleaner
	// MergePacks says whether the shard's replicas may get packs of several segments; nil: they may. Nodes of earlier releases don't know them.
	MergePacks func() bool
	// NumberChanges says the same of checkpoints with the numbers of changes (GroupChange).
	NumberChanges func() bool
	// Disk, if set, is asked before every append and returns a *DiskFullError while ordinary writes must stop. It must be fast.
	Disk    func() error
	Metrics *metrics.Registry // may be nil
	// LogMetrics is where the shard's log counts: a view of the same registry with a label that names it. May be nil.
	LogMetrics     *metrics.Registry
	Opening        *raftlog.Opening // tells how far Open is; may be nil
	Logger         *slog.Logger     // may be nil
	InjectedFaults InjectedFaults
}

// Store is one replica of a shard: its commitlog, and what follows from it. All methods are safe for concurrent use.
type Store struct {
	cfg       Config
	options   Options
	limits    atomic.Pointer[Limits]
	relimited notify.Signal // keepHouse shall look at limits
	retainNow notify.Signal // keepHouse shall run retention
	logger    *slog.Logger
	machine   *machine
	log       *raftlog.Log
	reader    logReader // the log, as reads and rebuilds see it
	readers   chan struct{}
	decoded   *decodeCache
	decoding  *semaphore.Weighted // bytes
	// decodingLarge is held by who walks a batch that decoded can't keep.
	decodingLarge chan struct{}
	counters      *counters
	deliveries    deliveries
	appendTimes   appendTimes
	deferred      deferredCommits
	acquiring     acquisitions
	lendable      leaseWatches
	holders       holderNames
	timers        timers
	compaction    compaction
	keys          *keyindex.Index
	reclaimer     *reclaim.Reclaimer
	retaining     sync.Mutex // held during a round of retention

	ctx   context.Context
	stop  context.CancelCauseFunc
	tasks sync.WaitGroup
	once  sync.Once
	err   error // of Close
}

// Open opens a replica, or makes it. When it returns, everything that a checkpoint and the log's tail say is applied as far
// as this replica knows it to be committed; a lone voter leads.
func Open(cfg Config) (*Store, error) {
	cfg.Options = cfg.Options.WithDefaults()
	if err := cfg.Options.Validate(); err != nil {
		return nil, fmt.Errorf("shard %s: %w", cfg.Dir, err)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := newStore(cfg)
	if err := s.open(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// newStore makes a store that does nothing yet.
func newStore(cfg Config) *Store {
	s := &Store{
		cfg: cfg, options: cfg.Options, logger: cfg.Logger, readers: make(chan struct{}, cfg.Options.Readers),
		decoded: newDecodeCache(cfg.Options.DecodeCacheBytes), decoding: semaphore.NewWeighted(cfg.Options.DecodeBytes),
		decodingLarge: make(chan struct{}, 1), relimited: notify.NewSignal(), retainNow: notify.NewSignal(),
	}
	s.limits.Store(cfg.Options.limits())
	s.counters = newCounters(cfg.Metrics)
	s.machine = newMachine(s.counters, &cfg)
	s.deferred.init()
	s.timers.init(cfg.Options.TimerWheel)
	s.compaction.init(cfg.Cleaner)
	s.ctx, s.stop = context.WithCancelCause(context.Background())
	return s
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
	s.reclaimer = reclaim.New(reclaim.Config{
		Log: s.log, Index: s.machine.index, Keys: s.keys, State: func() *state.State { return s.machine.state }, Feed: &s.machine.space,
		Guard: s.machine.mu.RLocker(), Prune: s.machine.prune, Metrics: s.cfg.Metrics, Merge: s.cfg.MergePacks, Keeps: s.keeps,
		Space: s.space(),
	})
	if err := s.dropFiles(); err != nil {
		return err
	}
	s.task(s.keepHouse)
	s.task(s.keepCompact)
	s.task(func() { s.keys.Follow(s.ctx) })
	s.task(s.flushDeferred)
	s.task(func() { s.Lead(s.ctx, s.runTimers) })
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

// attach tells the machine where its log can be read.
func (s *Store) attach(log logReader) error {
	s.reader = log
	s.machine.mu.Lock()
	defer s.machine.mu.Unlock()
	s.machine.log = log
	s.machine.space.Wanted, s.machine.scheduled = notify.NewSignal(), s.timers.scheduled
	return s.machine.openFiles()
}

// reconcile tells the index which segments the log has.
func (m *machine) reconcile() error {
	m.mu.RLock()
	covered, applied, log := m.covered, m.state.Applied, m.log
	m.mu.RUnlock()
	var segments []index.Segment
	for _, g := range log.Segments() {
		segments = append(segments, index.Segment{
			Sequence: g.Sequence, First: uint64(g.First), Last: uint64(g.Last),
			// A replica with peers goes on applying what its log has while it opens: SegmentClosed tells of the rest.
			Closed: g.Closed && uint64(g.Last) <= applied,
		})
	}
	if err := m.index.BelongTo(log.Files().Path("")); err != nil {
		return err
	}
	return m.index.Reconcile(segments, covered)
}

func (s *Store) task(run func()) {
	s.tasks.Add(1)
	go func() {
		defer s.tasks.Done()
		run()
	}()
}

// Close stops the replica. Appends that are under way fail with ErrClosed or ErrUnknownOutcome; waiters are woken.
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

// Log is the shard's log, for status, membership and leadership. The store stays its owner.
func (s *Store) Log() *raftlog.Log { return s.log }

// Barrier returns when everything that was committed anywhere at the time of the call is applied here. It needs a leader.
func (s *Store) Barrier(ctx context.Context) error { return fromLog(s.log.ReadIndex(ctx)) }

// Now is the shard's clock, in ms since 1970: due times are compared with it. It never falls, and it follows the wall clocks of
// the majority.
func (s *Store) Now() int64 { return s.log.LogTime() }

// LogBytes is what the shard's log takes on disk.
func (s *Store) LogBytes() int64 {
	var sum int64
	for _, g := range s.reader.Segments() {
		sum += g.Bytes
	}
	return sum
}

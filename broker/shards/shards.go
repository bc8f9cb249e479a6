package shards

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/fitness"
	"github.com/duolog/duolog/broker/health"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/integrity"
	"github.com/duolog/duolog/raftlog/recovery"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/leader"
)

// Config is a Set's access to its node.
type Config struct {
	Options   *config.Options        // as at startup
	Current   func() *config.Options // with the dynamic settings
	Metadata  *kraft.Node
	Dirs      *logdirs.Set
	Peers     *peers.Network // nil without a controller listener
	Fitness   *fitness.Monitor
	Health    *health.State
	Integrity *integrity.Tracker
	Metrics   *metrics.Registry
	Tiering   Tiering

	// OpenPorts binds and registers the ports of the replicas that have none yet.
	OpenPorts func(context.Context) error
	// Counted is called with the number of open replicas whenever they change.
	Counted func(replicas int)
	Run     func(task func(context.Context)) // starts a goroutine that the node cancels and waits for when it stops
	Fail    func(error)                      // fails the node
}

// Tiering connects shards to the node's object store.
type Tiering interface {
	// ShardConfig returns the configuration with which a replica is opened.
	ShardConfig(image.ShardID) rocketcore.TierConfig
	// LeaderTasks returns the tasks that run while a replica leads its shard.
	LeaderTasks(image.ShardID, *rocketcore.Store) []func(context.Context)
}

// Set holds this node's shard replicas. It is safe for concurrent use after Start.
type Set struct {
	ctx       context.Context // ends when the node stops
	opts      *config.Options
	now       func() *config.Options
	meta      *kraft.Node
	dirs      *logdirs.Set
	peers     *peers.Network
	fitness   *fitness.Monitor
	health    *health.State
	integrity *integrity.Tracker
	metrics   *metrics.Registry
	tiering   Tiering
	log       *slog.Logger
	openPorts func(context.Context) error
	counted   func(replicas int)
	run       func(task func(context.Context))
	fail      func(error)

	assign  *assigner
	cleaner *rocketcore.Cleaner // shared by all shards

	opening *recovery.Tracker      // of the last shard opened; owned by the opening goroutine
	stored  map[image.ShardID]bool // shards that may have a directory here; by the same
	started bool                   // the initial shards are open; owned by the opening goroutine

	leaders *leader.Runtime // runs the tasks of the shards that this node leads
	again   notify.Signal   // wakes follow
	load    loadMeter

	leaderChanged notify.Signal // a local replica saw a new leader
	observed      atomic.Pointer[observedImage]

	outage atomic.Pointer[outage] // nil while all partitions accept writes

	mu     sync.Mutex // guards updates of open, and the fields below
	open   atomic.Pointer[map[image.ShardID]*rocketcore.Store]
	losses map[image.ShardID]loss
	// repairing are the shards that are closed for a repair.
	repairing map[image.ShardID]bool

	closing sync.Mutex // serializes closeOffline

	renewed atomic.Int64 // number of recreated replicas
}

// New returns a Set without open replicas, for a node that stops when ctx is done.
func New(ctx context.Context, c Config) *Set {
	s := &Set{
		ctx: ctx, opts: c.Options, now: c.Current, meta: c.Metadata, dirs: c.Dirs, peers: c.Peers, fitness: c.Fitness,
		health: c.Health, integrity: c.Integrity, metrics: c.Metrics, tiering: c.Tiering, log: c.Options.Logger,
		openPorts: c.OpenPorts, counted: c.Counted, run: c.Run, fail: c.Fail,
		again: notify.NewSignal(), leaderChanged: notify.NewSignal(),
		losses: map[image.ShardID]loss{},
	}
	s.open.Store(&map[image.ShardID]*rocketcore.Store{})
	s.stored = map[image.ShardID]bool{}
	s.repairing = map[image.ShardID]bool{}
	s.leaders = leader.New(s)
	s.assign = newAssigner(s)
	s.cleaner = rocketcore.NewCleaner(s.now().CleanerOptions())
	s.metrics.CounterFunc("duolog_replicas_renewed_total",
		"Replicas on this node that lost data or diverged and were recreated from the other replicas.", func() float64 {
			return float64(s.renewed.Load())
		})
	return s
}

func (s *Set) id() image.NodeID { return image.NodeID(s.opts.NodeID) }

// Leaders returns the runtime for the tasks of the shards that this node leads.
func (s *Set) Leaders() *leader.Runtime { return s.leaders }

// Store returns the local replica of a shard, if there is one.
func (s *Set) Store(id image.ShardID) (*rocketcore.Store, bool) {
	store, ok := s.Stores()[id]
	return store, ok
}

// Stores returns the open replicas. The map is immutable.
func (s *Set) Stores() map[image.ShardID]*rocketcore.Store { return *s.open.Load() }

// IDs returns the shards with an open replica, in ascending order.
func (s *Set) IDs() []image.ShardID { return slices.Sorted(maps.Keys(s.Stores())) }

// Dir returns the directory with the files of a shard's local replica.
func (s *Set) Dir(id image.ShardID) string { return s.dirs.Of(id).ShardDir(id) }

// Start opens the shards and their queues, and waits until this node's replicas are up to date.
func (s *Set) Start(ctx context.Context) error {
	if s.peers != nil {
		s.peers.Mesh().Handle(peers.ServiceShard, s.handleForward)
	}
	for _, d := range s.dirs.All() { // catching up may need space
		s.run(func(ctx context.Context) { d.Disk.Relieve(ctx, s.relieve) })
	}
	s.metrics.Rows(s.reportDirs)
	s.metrics.Rows(s.reportUsage)
	img := s.meta.Image()
	stored, err := s.dirs.Scan(img)
	if err != nil {
		return err
	}
	for _, id := range stored {
		s.stored[id] = true
	}
	if err := s.dropSurplus(img); err != nil { // first, because opening needs free space
		return err
	}
	if err := s.openAll(img); err != nil {
		return err
	}
	if err := s.openPorts(ctx); err != nil {
		return err
	}
	s.health.SetPhase("catching up with the shard leaders")
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	s.started = true
	if err := s.reportAll(ctx); err != nil {
		return err
	}
	_, err = s.assign.reconcile(ctx, img)
	return err
}

// Maintain starts the tasks that follow the image, lead shards, and watch for outages and failed directories.
func (s *Set) Maintain() {
	s.run(s.follow)
	s.run(func(ctx context.Context) { s.leaders.Run(ctx, s.lead) })
	s.run(s.watchOutage)
	for _, d := range s.dirs.All()[1:] {
		s.run(func(ctx context.Context) { s.watchDir(ctx, d) })
	}
}

// WatchLeaders starts the tasks that compare the local replicas with their leaders. The node must have peers.
func (s *Set) WatchLeaders() {
	s.run(s.observe)
	s.run(s.discardDiverged)
}

// nodeOf returns the node that hosts a shard's replica.
func (s *Set) nodeOf(id image.ShardID, replica raftlog.ReplicaID) image.NodeID {
	if shard, ok := s.meta.Image().Shard(id); ok {
		for _, r := range slices.Concat(shard.Replicas, shard.Retiring) {
			if r.ID == uint64(replica) {
				return r.Node
			}
		}
	}
	return image.NoNode
}

// remove removes a shard from the open set.
func (s *Set) remove(id image.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := maps.Clone(s.Stores())
	delete(next, id)
	s.open.Store(&next)
	s.counted(len(next))
	s.leaders.ReplicasChanged()
}

func (s *Set) add(id image.ShardID, store *rocketcore.Store) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := map[image.ShardID]*rocketcore.Store{id: store}
	maps.Copy(next, s.Stores())
	s.open.Store(&next)
	s.counted(len(next))
	s.leaders.ReplicasChanged()
}

// assignInterval is the polling interval while another node has queues to open.
const assignInterval = 20 * time.Millisecond

// follow keeps the shards in sync with the image until ctx is done.
func (s *Set) follow(ctx context.Context) {
	for {
		img := s.meta.Image()
		changed := s.meta.Changed(img.Version())
		inSync := false
		err := s.openAll(img)
		if err == nil {
			err = s.openPorts(ctx)
		}
		if err == nil {
			inSync, err = s.assign.reconcile(ctx, img)
		}
		again := time.NewTimer(assignInterval)
		switch {
		case err != nil && ctx.Err() == nil:
			s.log.Warn("failed to apply metadata to shards; retrying", "err", err)
			again.Reset(time.Second)
		case inSync:
			again.Stop()
		}
		select {
		case <-ctx.Done():
			again.Stop()
			return
		case <-changed:
			again.Stop()
		case <-s.again:
			again.Stop()
		case <-again.C:
		}
	}
}

// Configure applies changed options to the cleaner and the open replicas.
func (s *Set) Configure(o *config.Options) error {
	s.cleaner.Configure(o.CleanerOptions())
	var errs []error
	for _, store := range s.Stores() {
		errs = append(errs, store.SetLimits(o.ShardLimits()))
	}
	return errors.Join(errs...)
}

// Close closes the replicas. The goroutines of Config.Run must already have ended.
func (s *Set) Close() error {
	var errs []error
	for id, store := range s.Stores() {
		if err := store.Close(); err != nil {
			errs = append(errs, fmt.Errorf("shard %d: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

// catchUpTimeout is how long startup waits for shards that have no leader.
const catchUpTimeout = 10 * time.Second

// catchUp waits until every local replica has applied the entries committed before the call. Leaderless shards delay
// startup by at most catchUpTimeout, so that the other shards can be served.
func (s *Set) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	var waiting sync.WaitGroup
	var mu sync.Mutex
	var failed error
	for id, store := range s.Stores() {
		waiting.Go(func() {
			err := awaitLeader(ctx, store)
			open, _ := s.Store(id)
			if reason := store.Log().Failed(); s.canRecreate(reason) || s.canRepair(reason) || open != store ||
				reason != nil && s.dirs.FailsWith(s.dirs.Of(id), reason) {
				return // handled by follow
			}
			if err != nil && ctx.Err() != nil {
				// A large copy takes longer. If the shard has no leader, watchOutage reports that.
				s.log.Info("starting before a replica has caught up", "shard", id)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("shard %d: %w", id, err))
			}
		})
	}
	waiting.Wait()
	return failed
}

// awaitLeader waits until a replica has applied the entries committed before the call, even across periods without a
// leader.
func awaitLeader(ctx context.Context, store *rocketcore.Store) error {
	for {
		err := store.Barrier(ctx)
		if !errors.Is(err, rocketcore.ErrNotLeader) {
			return err
		}
		if err := store.Log().AwaitLeader(ctx); err != nil {
			return err
		}
	}
}

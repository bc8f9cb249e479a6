package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/recovery"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/leader"
)

// shards holds this node's shard replicas and keeps them in sync with the image: it opens the shards assigned to this
// node, opens the queues of their topics, and deletes the queues of deleted topics.
type shards struct {
	b       *Broker
	assign  *assigner
	cleaner *rocketcore.Cleaner // shared by all shards

	opening *recovery.Tracker      // of the last shard opened; owned by the opening goroutine
	stored  map[image.ShardID]bool // shards that may have a directory here; by the same
	started bool                   // the initial shards are open; owned by the opening goroutine

	leaders *leader.Runtime // runs the tasks of the shards that this node leads
	again   notify.Signal   // wakes follow
	load    loadMeter

	leaderChanged notify.Signal // a local replica saw a new leader
	observed      current[observedImage]

	outage current[outage] // nil while all partitions accept writes

	mu     sync.Mutex // guards updates of open, and the fields below
	open   current[map[image.ShardID]*rocketcore.Store]
	losses map[image.ShardID]loss
	// repairing are the shards that are closed for a repair.
	repairing map[image.ShardID]bool

	closing sync.Mutex // serializes closeOffline

	renewed atomic.Int64 // number of recreated replicas
}

func newShards(b *Broker) *shards {
	s := &shards{
		b: b, leaders: leader.New(node{b}), again: notify.NewSignal(), leaderChanged: notify.NewSignal(),
		losses: map[image.ShardID]loss{},
	}
	s.open.Store(&map[image.ShardID]*rocketcore.Store{})
	s.stored = map[image.ShardID]bool{}
	s.repairing = map[image.ShardID]bool{}
	s.assign = newAssigner(s)
	s.cleaner = rocketcore.NewCleaner(b.now().CleanerOptions())
	b.metrics.CounterFunc("duolog_replicas_renewed_total",
		"Replicas on this node that lost data or diverged and were recreated from the other replicas.", func() float64 {
			return float64(s.renewed.Load())
		})
	return s
}

// store returns the local replica of a shard, if there is one.
func (s *shards) store(id image.ShardID) (*rocketcore.Store, bool) {
	store, ok := (*s.open.Load())[id]
	return store, ok
}

// Stores returns the open replicas. The map is immutable.
func (s *shards) Stores() map[image.ShardID]*rocketcore.Store { return *s.open.Load() }

// IDs returns the shards with an open replica, in ascending order.
func (s *shards) IDs() []image.ShardID { return slices.Sorted(maps.Keys(*s.open.Load())) }

// openAll opens every shard that the image assigns to this node.
func (s *shards) openAll(img *image.Image) error {
	for shard := range img.Shards() {
		replica, kept := shard.KeptOn(s.b.id())
		if store, isOpen := s.store(shard.ID); isOpen && kept &&
			store.Log().Status().Replica != raftlog.ReplicaID(replica.ID) {
			if err := s.drop(shard); err != nil {
				// the old replica retired, and a new one was assigned before this node noticed
				return err
			}
		} else if !kept || isOpen || s.isRepairing(shard.ID) {
			continue
		}
		s.stored[shard.ID] = true
		if cause := s.b.dirs.Missing(shard.ID, replica); cause != nil {
			s.rebuildInBackground(shard, replica, cause)
			continue
		}
		open := s.openOne
		if reason := s.lost(shard.ID, replica); reason != nil {
			open = func(shard *image.Shard, replica image.Replica) error { return s.recreate(shard, replica, reason) }
		}
		if err := open(shard, replica); err != nil {
			return fmt.Errorf("shard %s: %w", shard.Name, err)
		}
	}
	return s.dropSurplus(img)
}

// dropSurplus deletes the replicas, open or not, that their shards no longer have on this node. A replica that was
// removed while the node was down is never opened.
func (s *shards) dropSurplus(img *image.Image) error {
	if err := s.dropRetired(img); err != nil {
		return err
	}
	for shard := range img.Shards() {
		_, assigned := shard.ReplicaOn(s.b.id())
		if assigned || shard.Settled != shard.Version || !s.stored[shard.ID] || s.isRepairing(shard.ID) {
			continue
		}
		if err := s.drop(shard); err != nil {
			return err
		}
	}
	return nil
}

// dropRetired deletes the replicas of retired shards.
func (s *shards) dropRetired(img *image.Image) error {
	for r := range img.Retirements() {
		if !img.Retired(r.Shard) || !s.stored[r.Shard] || s.isRepairing(r.Shard) {
			continue
		}
		if err := s.drop(&image.Shard{ID: r.Shard, Name: r.Name, UID: r.UID}); err != nil {
			return err
		}
	}
	return nil
}

// drop closes this node's replica of a shard, if it is open, and deletes its data.
func (s *shards) drop(shard *image.Shard) (err error) {
	s.b.log.Info("deleting a replica that its shard no longer has", "shard", shard.Name)
	if store, isOpen := s.store(shard.ID); isOpen {
		s.remove(shard.ID)
		if s.b.peers != nil {
			s.b.peers.Detach(raftlog.UID(shard.UID))
		}
		err = store.Close()
	}
	dir := s.dir(shard.ID)
	if err := errors.Join(err, s.b.dirs.Remove(shard.ID)); err != nil {
		return fmt.Errorf("shard %s: %w", shard.Name, err)
	}
	delete(s.stored, shard.ID)
	s.b.integrity.Forget(dir)
	return nil
}

func (s *shards) dir(id image.ShardID) string { return s.b.dirs.Of(id).ShardDir(id) }

// start opens the shards and their queues, and waits until this node's replicas are up to date.
func (s *shards) start(ctx context.Context, img *image.Image) error {
	stored, err := s.b.dirs.Scan(img)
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
	if err := s.b.listeners.OpenShardPorts(ctx); err != nil {
		return err
	}
	s.b.health.SetPhase("catching up with the shard leaders")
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

// openOne opens a shard.
func (s *shards) openOne(shard *image.Shard, replica image.Replica) error {
	var initial []raftlog.ReplicaID
	for id := uint64(1); id <= shard.Founders; id++ {
		initial = append(initial, raftlog.ReplicaID(id))
	}
	if replica.ID > shard.Founders {
		initial = nil // a later replica learns the membership from the others
	}
	s.opening = &recovery.Tracker{}
	if !s.started {
		s.b.health.SetRecovering(shard.Name, s.opening.Progress)
	}
	dir := s.b.dirs.Place(shard.ID)
	c := rocketcore.Config{
		FS: s.b.opts.FS, Dir: dir.ShardDir(shard.ID),
		UID: raftlog.UID(shard.UID), Replica: raftlog.ReplicaID(replica.ID), Bootstrap: initial,
		Options: s.b.now().StoreOptions(), Disk: dir.Disk.Full, Cleaner: s.cleaner,
		Retention:     func(q message.Queue) rocketcore.RetentionPolicy { return s.retention(shard.ID, q) },
		MergePacks:    func() bool { return controller.MergedPacks(s.b.meta.Image()) },
		NumberChanges: func() bool { return controller.NumberedChanges(s.b.meta.Image()) },
		Metrics:       s.b.metrics, LogMetrics: s.b.metrics.Labeled("log", shard.Name),
		Logger:  s.b.log.With("shard", shard.Name),
		Tier:    s.b.remote.ShardConfig(shard.ID),
		Opening: s.opening, InjectedFaults: s.b.opts.Faults.Store,
	}
	c.Options.Log.Integrity = s.b.integrity
	c.Options.Log.Space = dir.Disk.Monitor
	c.Options.Log.Activity, c.Options.Log.Unfit = &dir.Activity, s.b.fitness.AvoidsElections(dir)
	if s.b.peers != nil {
		c.Transport = s.b.peers.Transport(c.UID, func(id raftlog.ReplicaID) image.NodeID {
			return s.nodeOf(shard.ID, id)
		})
		c.Forward = s.forward(shard.ID)
	}
	store, err := rocketcore.Open(c)
	if errors.Is(err, raftlog.ErrReplaced) { // the node stopped before it deleted the old replica
		if err = s.b.opts.FS.RemoveAll(c.Dir); err == nil {
			store, err = rocketcore.Open(c)
		}
	}
	if err == nil {
		if err = s.b.dirs.Opened(shard.ID, replica.ID, dir); err != nil {
			return errors.Join(err, store.Close())
		}
	} else if s.b.dirs.FailsWith(dir, err) {
		s.closeOffline()
		s.again.Notify()
		return nil
	}
	if s.canRecreate(err) {
		return s.recreate(shard, replica, err)
	}
	if s.canRepair(err) {
		s.repairInBackground(shard, replica, err)
		return nil
	}
	if err != nil {
		return s.b.integrity.Advise(err)
	}
	if s.b.peers != nil {
		s.b.peers.Attach(c.UID, store.Log())
	}
	s.add(shard.ID, store)
	if err := store.SetLimits(s.b.now().ShardLimits()); err != nil { // the limits may have changed in the meantime
		return err
	}
	stats.RegisterLogStatus(s.b.metrics, shard.Name, store.Log().Status)
	stats.RegisterLogCounters(s.b.metrics, shard.Name, store.Log().Metrics)
	s.b.run(func(ctx context.Context) { s.watch(ctx, shard, store) })
	if s.b.peers != nil {
		s.b.run(func(ctx context.Context) { s.watchLeaders(ctx, store.Log()) })
	}
	return nil
}

// nodeOf returns the node that hosts a shard's replica.
func (s *shards) nodeOf(id image.ShardID, replica raftlog.ReplicaID) image.NodeID {
	if shard, ok := s.b.meta.Image().Shard(id); ok {
		for _, r := range slices.Concat(shard.Replicas, shard.Retiring) {
			if r.ID == uint64(replica) {
				return r.Node
			}
		}
	}
	return image.NoNode
}

// remove removes a shard from the open set.
func (s *shards) remove(id image.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := maps.Clone(*s.open.Load())
	delete(next, id)
	s.open.Store(&next)
	s.b.listeners.Limits().SetShards(len(next))
	s.leaders.ReplicasChanged()
}

func (s *shards) add(id image.ShardID, store *rocketcore.Store) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := map[image.ShardID]*rocketcore.Store{id: store}
	maps.Copy(next, *s.open.Load())
	s.open.Store(&next)
	s.b.listeners.Limits().SetShards(len(next))
	s.leaders.ReplicasChanged()
}

// assignInterval is the polling interval while another node has queues to open.
const assignInterval = 20 * time.Millisecond

// follow keeps the shards in sync with the image until ctx is done.
func (s *shards) follow(ctx context.Context) {
	for {
		img := s.b.meta.Image()
		changed := s.b.meta.Changed(img.Version())
		inSync := false
		err := s.openAll(img)
		if err == nil {
			err = s.b.listeners.OpenShardPorts(ctx)
		}
		if err == nil {
			inSync, err = s.assign.reconcile(ctx, img)
		}
		again := time.NewTimer(assignInterval)
		switch {
		case err != nil && ctx.Err() == nil:
			s.b.log.Warn("failed to apply metadata to shards; retrying", "err", err)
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

// retention returns a queue's retention policy from the image.
func (s *shards) retention(id image.ShardID, q message.Queue) rocketcore.RetentionPolicy {
	img := s.b.meta.Image()
	topic, ok := img.TopicByID(image.UUID(q.Topic))
	if !ok || !belongs(img, id, q) {
		return rocketcore.RetentionPolicy{} // the queue is about to be deleted, or follows the source of its move
	}
	policy := s.b.now().TopicPolicy(img, topic)
	if _, moving := topic.MoveOf(q.Number); moving {
		policy.Compact = nil // otherwise the copy would have to start again
		policy.Tier.Moving = true
	}
	return policy
}

// Configure applies changed options to the cleaner and the open replicas.
func (s *shards) Configure(o *config.Options) error {
	s.cleaner.Configure(o.CleanerOptions())
	var errs []error
	for _, store := range *s.open.Load() {
		errs = append(errs, store.SetLimits(o.ShardLimits()))
	}
	return errors.Join(errs...)
}

func (s *shards) close() error {
	var errs []error
	for id, store := range *s.open.Load() {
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
func (s *shards) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	var waiting sync.WaitGroup
	var mu sync.Mutex
	var failed error
	for id, store := range *s.open.Load() {
		waiting.Go(func() {
			err := awaitLeader(ctx, store)
			open, _ := s.store(id)
			if reason := store.Log().Failed(); s.canRecreate(reason) || s.canRepair(reason) || open != store ||
				reason != nil && s.b.dirs.FailsWith(s.b.dirs.Of(id), reason) {
				return // handled by follow
			}
			if err != nil && ctx.Err() != nil {
				// A large copy takes longer. If the shard has no leader, watchOutage reports that.
				s.b.log.Info("starting before a replica has caught up", "shard", id)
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

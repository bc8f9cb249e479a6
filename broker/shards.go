package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// aroundMessage is what may stand around a batch in a command of a shard's log, or in a frame.
const aroundMessage = 1 << 20

// maxMessageBytes is the largest batch that can be stored: a shard's index has 26 bits for the length of a command.
const maxMessageBytes = 1<<26 - 1 - aroundMessage

// messageRoom is the largest message for which a node makes room at its start, so that topics may have larger ones than others, and
// message.max.bytes can be raised while it runs, as far as that costs little.
func (o *Options) messageRoom() int {
	if o.room > 0 {
		return o.room
	}
	affordable := min(maxMessageBytes, o.MemoryBytes/32-aroundMessage)
	return max(o.MaxMessageBytes, int(affordable))
}

// commandBytes is the largest command of a shard's log: the largest batch with what stands around it.
func (o *Options) commandBytes() int { return o.messageRoom() + aroundMessage }

// shards are the replicas of shards that live on this node, kept in step with the image: a shard that the image gives to
// this node is opened, the queues of its topics are opened in it, those of deleted topics are deleted.
type shards struct {
	b       *Broker
	assign  *assigner
	cleaner *rocketcore.Cleaner // of all of them

	opening *raftlog.Opening       // of the shard that was opened last; by the goroutine that opens
	stored  map[image.ShardID]bool // shards that may have a directory here; by the same
	started bool                   // the shards of the start are open; by the same

	ready chan struct{} // closed when the start is done: from then on this node does what leaders do
	again notify.Signal // follow shall look at once

	leaderChanged notify.Signal // of one of the replicas here
	observed      current[observedImage]

	outage current[outage] // nil while all partitions take writes

	mu     sync.Mutex // guards changes of open, and the rest
	open   current[map[image.ShardID]*rocketcore.Store]
	losses map[image.ShardID]loss
	// repairing are the shards that are closed for a repair.
	repairing map[image.ShardID]bool

	reliefWarned time.Time // of the last warning about reclaiming; by the goroutine that relieves the disk

	renewed atomic.Int64 // replicas that have begun anew
}

func newShards(b *Broker) *shards {
	s := &shards{b: b, ready: make(chan struct{}), again: notify.NewSignal(), leaderChanged: notify.NewSignal(), losses: map[image.ShardID]loss{}}
	s.open.Store(&map[image.ShardID]*rocketcore.Store{})
	s.stored = map[image.ShardID]bool{}
	s.repairing = map[image.ShardID]bool{}
	s.assign = newAssigner(s)
	s.cleaner = rocketcore.NewCleaner(b.cleanerOptions(b.now()))
	b.metrics.CounterFunc("duolog_replicas_renewed_total", "Replicas of this node that could not go on with what they had and began anew, "+
		"with a copy of the others'.", func() float64 { return float64(s.renewed.Load()) })
	return s
}

func (b *Broker) cleanerOptions(o *Options) rocketcore.CleanerOptions {
	c := allowance(b.opts.MemoryBytes).cleaner(o.Cleaner)
	c.IdleProcessors = b.opts.IdleProcessors
	return c
}

// store finds the replica of a shard, if this node has one.
func (s *shards) store(id image.ShardID) (*rocketcore.Store, bool) {
	store, ok := (*s.open.Load())[id]
	return store, ok
}

// openAll opens every shard that the image gives to this node.
func (s *shards) openAll(img *image.Image) error {
	for shard := range img.Shards() {
		replica, kept := shard.KeptOn(s.b.id())
		if store, isOpen := s.store(shard.ID); isOpen && kept && store.Log().Status().Replica != raftlog.ReplicaID(replica.ID) {
			if err := s.drop(shard); err != nil { // it has retired, and a new one is wanted here before that was noticed
				return err
			}
		} else if !kept || isOpen || s.isRepairing(shard.ID) {
			continue
		}
		s.stored[shard.ID] = true
		open := s.openOne
		if why := s.lost(shard.ID, replica); why != nil {
			open = func(shard *image.Shard, replica image.Replica) error { return s.renew(shard, replica, why) }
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

// drop closes this node's replica of a shard, if it is open, and deletes its data.
func (s *shards) drop(shard *image.Shard) (err error) {
	s.b.log.Info("deleting a replica that its shard no longer has", "shard", shard.Name)
	if store, isOpen := s.store(shard.ID); isOpen {
		s.remove(shard.ID)
		if s.b.peers != nil {
			s.b.peers.detach(raftlog.UID(shard.UID))
		}
		err = store.Close()
	}
	if err := errors.Join(err, s.b.opts.FS.RemoveAll(s.dir(shard.ID))); err != nil {
		return fmt.Errorf("shard %s: %w", shard.Name, err)
	}
	delete(s.stored, shard.ID)
	s.b.integrity.Forget(s.dir(shard.ID))
	return nil
}

// findStored records the shards that have a directory on this node.
func (s *shards) findStored() error {
	names, err := s.b.opts.FS.List(path.Join(s.b.opts.DataDir, kraft.ShardsDir))
	for _, name := range names {
		if id, err := strconv.ParseInt(name, 10, 32); err == nil {
			s.stored[image.ShardID(id)] = true
		}
	}
	return err
}

func (s *shards) dir(id image.ShardID) string {
	return path.Join(s.b.opts.DataDir, kraft.ShardsDir, strconv.Itoa(int(id)))
}

// makeHome makes the directory that holds the shards, and its name durable: each shard sees to its own name in it only.
func (s *shards) makeHome() error {
	return errors.Join(s.b.opts.FS.MkdirAll(path.Join(s.b.opts.DataDir, kraft.ShardsDir)), s.b.opts.FS.SyncDir(s.b.opts.DataDir))
}

// start opens the shards and their queues, and waits until this node's replicas are up to date.
func (s *shards) start(ctx context.Context, img *image.Image) error {
	if err := s.makeHome(); err != nil {
		return err
	}
	if err := s.findStored(); err != nil {
		return err
	}
	if err := s.dropSurplus(img); err != nil { // first, because opening needs free space
		return err
	}
	if err := s.openAll(img); err != nil {
		return err
	}
	if err := s.b.openShardListeners(ctx); err != nil {
		return err
	}
	s.b.health.say("catching up with the leaders of the shards")
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	s.started = true
	if err := s.reportAll(ctx); err != nil {
		return err
	}
	_, err := s.assign.reconcile(ctx, img)
	return err
}

// openOne opens a shard.
func (s *shards) openOne(shard *image.Shard, replica image.Replica) error {
	var founders []raftlog.ReplicaID
	for id := uint64(1); id <= shard.Founders; id++ {
		founders = append(founders, raftlog.ReplicaID(id))
	}
	if replica.ID > shard.Founders {
		founders = nil // it came later, and learns from the others
	}
	s.opening = &raftlog.Opening{}
	if !s.started {
		s.b.health.recovers(shard.Name, s.opening.Recovery)
	}
	config := rocketcore.Config{
		FS: s.b.opts.FS, Dir: s.dir(shard.ID),
		UID: raftlog.UID(shard.UID), Replica: raftlog.ReplicaID(replica.ID), Bootstrap: founders,
		Options: s.b.now().store(), Retention: s.retention, Disk: s.b.disk.full, Cleaner: s.cleaner,
		MergePacks:    func() bool { return controller.MergedPacks(s.b.meta.Image()) },
		NumberChanges: func() bool { return controller.NumberedChanges(s.b.meta.Image()) },
		Metrics:       s.b.metrics, LogMetrics: s.b.metrics.Labeled("log", shard.Name), Logger: s.b.log.With("shard", shard.Name),
		Opening: s.opening, InjectedFaults: s.b.opts.InjectedFaults,
	}
	config.Options.Log.Integrity = s.b.integrity
	config.Options.Log.Space = s.b.disk.monitor
	if s.b.peers != nil {
		config.Transport = s.b.peers.Transport(config.UID, func(id raftlog.ReplicaID) image.NodeID { return s.home(shard.ID, id) })
		config.Forward = s.forward(shard.ID)
	}
	store, err := rocketcore.Open(config)
	if errors.Is(err, raftlog.ErrReplaced) { // the node stopped before it could delete what it had
		if err = s.b.opts.FS.RemoveAll(config.Dir); err == nil {
			store, err = rocketcore.Open(config)
		}
	}
	if s.canRenew(err) {
		return s.renew(shard, replica, err)
	}
	if s.canRepair(err) {
		s.repairInBackground(shard, replica, err)
		return nil
	}
	if err != nil {
		return s.b.integrity.Advise(err)
	}
	if s.b.peers != nil {
		s.b.peers.Attach(config.UID, store.Log())
	}
	s.add(shard.ID, store)
	if err := store.SetLimits(s.b.now().limits()); err != nil { // they may have changed meanwhile
		return err
	}
	showStatus(s.b.metrics, shard.Name, store.Log().Status)
	showCounts(s.b.metrics, shard.Name, store.Log().Metrics)
	s.b.run(func(ctx context.Context) { s.watch(ctx, shard, store) })
	s.b.run(func(ctx context.Context) { s.leadOne(ctx, shard.ID, store) })
	if s.b.peers != nil {
		s.b.run(func(ctx context.Context) { s.noteLeaders(ctx, store.Log()) })
	}
	return nil
}

// home is the node of a shard's replica.
func (s *shards) home(id image.ShardID, replica raftlog.ReplicaID) image.NodeID {
	if shard, ok := s.b.meta.Image().Shard(id); ok {
		for _, r := range slices.Concat(shard.Replicas, shard.Retiring) {
			if r.ID == uint64(replica) {
				return r.Node
			}
		}
	}
	return image.NoNode
}

// remove takes a shard out of those that are open.
func (s *shards) remove(id image.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := maps.Clone(*s.open.Load())
	delete(next, id)
	s.open.Store(&next)
}

func (s *shards) add(id image.ShardID, store *rocketcore.Store) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := map[image.ShardID]*rocketcore.Store{id: store}
	for other, open := range *s.open.Load() {
		next[other] = open
	}
	s.open.Store(&next)
}

// assignInterval is the time between two looks at queues that another node has to open.
const assignInterval = 20 * time.Millisecond

// follow keeps the shards in step with the image until ctx ends.
func (s *shards) follow(ctx context.Context) {
	for {
		img := s.b.meta.Image()
		changed := s.b.meta.Changed(img.Version())
		inStep, err := false, s.openAll(img)
		if err == nil {
			err = s.b.openShardListeners(ctx)
		}
		if err == nil {
			inStep, err = s.assign.reconcile(ctx, img)
		}
		again := time.NewTimer(assignInterval)
		switch {
		case err != nil && ctx.Err() == nil:
			s.b.log.Warn("the shards are not in step with the metadata yet", "err", err)
			again.Reset(time.Second)
		case inStep:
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

// retention answers from the image how long a queue keeps its records.
func (s *shards) retention(q message.Queue) rocketcore.RetentionPolicy {
	img := s.b.meta.Image()
	topic, ok := img.TopicByID(image.UUID(q.Topic))
	if !ok {
		return rocketcore.RetentionPolicy{} // its deletion is on the way
	}
	policy := retentionPolicy(topic.Settings(s.b.now().topicDefaults()))
	if !controller.Compacts(img) { // a node that does not know compacted queues may get a copy
		policy.Compact = nil
	}
	return policy
}

func retentionPolicy(settings image.Settings) rocketcore.RetentionPolicy {
	policy := rocketcore.RetentionPolicy{SegmentBytes: settings.SegmentBytes, SegmentAge: retentionTime(settings.SegmentMs)}
	if c := &settings.Compaction; settings.Compact {
		policy.Compact = &rocketcore.CompactionPolicy{
			MinLag: retentionTime(c.MinLagMs), MaxLag: retentionTime(c.MaxLagMs), DeleteRetention: retentionTime(c.DeleteRetentionMs),
			MinDirtyRatio: c.DirtyRatio,
		}
	}
	if settings.KeepAll {
		return policy
	}
	policy.MaxBytes, policy.KeepNothing = max(settings.RetentionBytes, 0), settings.RetentionBytes == 0
	if settings.RetentionMs >= 0 {
		policy.MaxAge = max(retentionTime(settings.RetentionMs), time.Millisecond)
	}
	return policy
}

func retentionTime(ms int64) time.Duration {
	return time.Duration(min(ms, maxRetentionMs)) * time.Millisecond
}

// maxRetentionMs is what a time.Duration can hold, some 290 years.
const maxRetentionMs = (1<<63 - 1) / int64(time.Millisecond)

// store says how shards keep what they are given.
func (o *Options) store() rocketcore.Options {
	s := rocketcore.Options{}.With(o.limits())
	s.Log.CommandBytes, s.ProducerExpiry = o.commandBytes(), o.ProducerExpiry
	s.Log.Now, s.Log.HashInterval = o.Now, o.HashInterval
	allowance(o.MemoryBytes).store(&s)
	return s
}

// topicDefaults are the settings of topics that do not have their own.
func (o Options) topicDefaults() image.Settings {
	s := image.DefaultSettings()
	s.RetentionMs = -1
	if o.RetentionTime >= 0 {
		s.RetentionMs = o.RetentionTime.Milliseconds()
	}
	s.KeepAll, s.RetentionBytes = o.KeepAll, o.RetentionBytes
	s.Compact, s.Compaction = o.Compact, o.Compaction
	s.SegmentBytes, s.SegmentMs = o.SegmentBytes, o.SegmentMs
	s.MaxMessageBytes = int32(o.MaxMessageBytes)
	s.Compression, s.Levels = o.Compression, o.CompressionLevels
	s.LogAppendTime, s.TimestampBeforeMaxMs, s.TimestampAfterMaxMs = o.LogAppendTime, o.TimestampBeforeMs, o.TimestampAfterMs
	return s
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

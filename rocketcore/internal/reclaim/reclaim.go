// Package reclaim frees the disk space of data in a shard's log that is no longer needed. Leading segments without live
// data are deleted. Leading segments with little live data are deleted after that data is copied into packs.
//
//	r := reclaim.New(cfg)
//	err := r.Free()       // when the Feed reports that a segment may be free
//	err = r.Pack(ctx)     // periodically
//	err = r.Erase(ctx, t) // rarely, to remove all dead data; an Eraser schedules this
//
// The shard's state and index determine the live data: records that queues retain (see start), delayed batches,
// undecided transactional messages, and the bytes of delivered batches that a queue still retains. Each replica
// reclaims space independently. Positions stay valid.
package reclaim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Config holds the shard's components. All fields except Merge, Keeps, Space and Metrics are required.
type Config struct {
	Log   *raftlog.Log
	Index *index.Set
	Keys  *keyindex.Index
	// State and Feed are read while Guard is held.
	State func() *state.State
	Feed  *Feed
	Guard sync.Locker
	// Merge reports whether all nodes that may receive a snapshot of this log support packs that span several segments.
	// nil means true.
	Merge func() bool
	// Keeps returns a queue's retention time and size; 0 or less means unlimited. If nil, no queue has a limit.
	Keeps func(message.Queue) (age time.Duration, bytes int64)
	// Prune drops state that is needed only for entries below entry.
	Prune func(entry uint64)
	// Space bounds the size of packs.
	Space *diskspace.Monitor

	Metrics *metrics.Registry
}

// Feed carries notifications of freed space from apply. It is guarded by the lock under which entries are applied.
type Feed struct {
	Wanted notify.Signal // a segment may be free; nil until there is a listener
	freed  int64         // total bytes freed; triggers rescans of segments
}

// Freed reports that bytes of batches are no longer needed, and whether a whole segment may be free.
func (f *Feed) Freed(bytes int64, segment bool) {
	f.freed += bytes
	if segment {
		f.Wanted.Notify()
	}
}

// Total returns the sum of the bytes that were freed since the shard was opened.
func (f *Feed) Total() int64 { return f.freed }

// Reclaimer frees the space of one shard.
//
// One live batch, the probe, proves that a segment is still needed. Only when the probe is no longer live is the
// segment's sidecar searched for another, and only if there is none is the next segment considered. A round therefore
// costs nothing while there is nothing to free, regardless of the number of queues and segments.
type Reclaimer struct {
	cfg                Config
	packs, packedBytes metrics.Counter

	// The remaining fields are guarded by Log.HoldGeneration, and are valid for this generation only.
	generation int
	queues     map[uint64]message.Queue // by ID; loaded on first use in each round
	dead       uint64                   // segments below it have no live data
	segment    uint64                   // the probe's segment; 0 if there is no probe
	probe      probe
	// referred maps each segment with a sidecar to the lowest log index that its references point to.
	referred map[uint64]uint64

	// Inputs for packing decisions.
	estimates   map[uint64]liveEstimate
	rescanShare int64 // of this round

	inspections map[uint64]inspection // by segment
}

// New returns a Reclaimer for a shard.
func New(cfg Config) *Reclaimer {
	return &Reclaimer{
		cfg: cfg, referred: map[uint64]uint64{}, estimates: map[uint64]liveEstimate{},
		inspections: map[uint64]inspection{},
		packs: cfg.Metrics.Counter("duolog_core_packs_total",
			"Packs written or rewritten with the live data of segments."),
		packedBytes: cfg.Metrics.Counter("duolog_core_packed_bytes_total",
			"Bytes of batches that were copied into packs."),
	}
}

// begin starts a round and returns the function that ends it.
func (r *Reclaimer) begin() (end func()) {
	generation, release := r.cfg.Log.HoldGeneration()
	if generation != r.generation {
		r.generation = generation
		r.dead = 0
		r.segment = 0
		clear(r.referred)
		clear(r.estimates)
		clear(r.inspections)
	}
	r.rescanShare = rescanShare
	return func() {
		r.queues = nil
		release()
	}
}

// start returns the first offset of a queue that the log must retain.
func start(q *state.Queue) int64 { return int64(q.Logged()) }

// queueOf finds a queue by ID, and returns false if it was deleted.
func (r *Reclaimer) queueOf(id uint64) (message.Queue, bool) {
	if r.queues == nil {
		r.cfg.Guard.Lock()
		r.queues = r.cfg.State().Queues.ByID()
		r.cfg.Guard.Unlock()
	}
	k, ok := r.queues[id]
	return k, ok
}

// startOf returns the first retained offset of a run's queue, or math.MaxInt64 if the queue was deleted.
func (r *Reclaimer) startOf(run index.Run) int64 {
	k, known := r.queueOf(run.Queue)
	r.cfg.Guard.Lock()
	defer r.cfg.Guard.Unlock()
	if q := r.cfg.State().Queues.Get(k); known && q != nil && q.ID == run.Queue {
		return start(q)
	}
	return math.MaxInt64
}

// probe is a live batch that pins its segment.
type probe struct {
	key message.Queue
	id  uint64
	end int64
	// delayed is set for a delayed batch, which pins the segment until it is delivered.
	delayed state.HiddenKey
	// prepared is set for a transactional message, which pins the segment until it is decided.
	prepared message.Position
}

// lives reports whether a probe is still retained, delayed or undecided.
func (r *Reclaimer) lives(p probe) bool {
	r.cfg.Guard.Lock()
	defer r.cfg.Guard.Unlock()
	shard := r.cfg.State()
	if p.prepared != 0 {
		_, waits := shard.Prepared.Get(p.prepared)
		return waits
	}
	q := shard.Queues.Get(p.key)
	if q == nil || q.ID != p.id {
		return false
	}
	if p.delayed != (state.HiddenKey{}) {
		return shard.Scheduled.Waits(p.delayed)
	}
	return start(q) < p.end
}

// Free drops the log's leading segments that have no live data.
func (r *Reclaimer) Free() error {
	defer r.begin()()
	if r.segment != 0 && r.lives(r.probe) {
		return r.compact()
	}
	r.segment = 0
	first := r.logSegments()[0].Sequence
	for _, g := range r.cfg.Index.Segments() {
		if g.Sequence < max(r.dead, first) {
			continue
		}
		if !g.Closed || !r.cfg.Index.Durable(g.Sequence) {
			break
		}
		p, ok, err := r.probeRuns(g.Sequence)
		if err == nil && !ok {
			p, ok, err = r.probeHidden(g)
		}
		if err != nil {
			return fmt.Errorf("find live data in segment %d: %w", g.Sequence, err)
		}
		if ok {
			r.segment, r.probe = g.Sequence, p
			break
		}
		r.dead = g.Sequence + 1
	}
	return r.compact()
}

// eachRun visits the runs of a segment until visit returns false.
func (r *Reclaimer) eachRun(sequence uint64, visit func(index.Run) bool) error {
	leaves, err := r.cfg.Index.Leaf(sequence)
	for i, more := 0, true; i < len(leaves) && more && err == nil; i++ {
		err = leaves[i].Runs(func(run index.Run) bool {
			more = visit(run)
			return more
		})
	}
	return err
}

func (r *Reclaimer) probeRuns(sequence uint64) (p probe, ok bool, err error) {
	err = r.eachRun(sequence, func(run index.Run) bool {
		if k, known := r.queueOf(run.Queue); known {
			p = probe{key: k, id: run.Queue, end: run.End}
			ok = r.lives(p)
		}
		return !ok
	})
	return p, ok, err
}

// compact drops dead segments from the log, as far as its checkpoints allow, and then their derived data.
func (r *Reclaimer) compact() error {
	segments := r.logSegments()
	for _, g := range segments {
		if g.Sequence < r.dead {
			continue
		}
		if g.Sequence > segments[0].Sequence {
			if err := r.cfg.Log.Compact(g.First); err != nil {
				return fmt.Errorf("drop segments before entry %d: %w", g.First, err)
			}
		}
		break
	}
	return r.forget()
}

// logSegments returns the log's segments, excluding packed ones.
func (r *Reclaimer) logSegments() []raftlog.SegmentInfo {
	return slices.DeleteFunc(r.cfg.Log.Segments(), func(g raftlog.SegmentInfo) bool { return g.Packed })
}

// forget drops the indexes and state of deleted segments.
func (r *Reclaimer) forget() error {
	segments := r.cfg.Log.Segments()
	if len(segments) == 0 {
		return nil
	}
	packed := map[uint64]bool{}
	first := segments[0].Sequence
	for _, g := range segments {
		first = g.Sequence
		if !g.Packed {
			break
		}
		packed[g.Sequence] = true
	}
	r.cfg.Index.Drop(first, packed)
	gone := func(n uint64) bool { return n < first && !packed[n] }
	maps.DeleteFunc(r.referred, func(n, _ uint64) bool { return gone(n) })
	maps.DeleteFunc(r.estimates, func(n uint64, _ liveEstimate) bool { return gone(n) })
	maps.DeleteFunc(r.inspections, func(n uint64, _ inspection) bool { return gone(n) })
	r.cfg.Prune(uint64(segments[0].First))
	return r.cfg.Keys.Drop(first, packed)
}

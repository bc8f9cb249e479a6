// Package reclaim gives back the disk space of what a shard's log holds in vain. Segments at the log's beginning in which nothing is kept
// go; where hardly anything is, that is left in packs, and the segments go.
//
//	r := reclaim.New(cfg)
//	err := r.Free()       // when the Feed says that a segment may have become free
//	err = r.Pack(ctx)     // now and then
//
// What is needed of the log follows from the shard's state and its index: what queues keep (see start), what waits for its time or its
// producer, and what was delivered from there to a queue that keeps it. Each replica does this for itself. Positions stay valid.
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

// Config names the shard's parts. All fields but Merge, Keeps, Space and Metrics are needed.
type Config struct {
	Log   *raftlog.Log
	Index *index.Set
	Keys  *keyindex.Index
	// State and Feed are read while Guard is held.
	State func() *state.State
	Feed  *Feed
	Guard sync.Locker
	// Merge says whether all who may get a snapshot of this log know packs of several segments; nil: they do.
	Merge func() bool
	// Keeps says for how long a queue keeps its records, and how many bytes of them; 0 or less: no bound. Nil: no queue has one.
	Keeps func(message.Queue) (age time.Duration, bytes int64)
	// Prune forgets what was only needed for entries below one.
	Prune func(entry uint64)
	// Space bounds the size of packs.
	Space *diskspace.Monitor

	Metrics *metrics.Registry
}

// Feed is how apply tells what has become free. It is guarded by the lock under which entries are applied.
type Feed struct {
	Wanted notify.Signal // a segment may have become free; nil while nobody listens
	freed  int64         // bytes of batches, ever: a hint when to look for segments that are hardly needed
}

// Freed says that so many bytes of batches are not needed any more, and whether a whole segment may be free.
func (f *Feed) Freed(bytes int64, segment bool) {
	if f.freed += bytes; segment {
		f.Wanted.Notify()
	}
}

// Reclaimer works on one shard.
//
// To know that something of a segment is kept, one live batch will do: the probe. Only when that one is not needed any more is another one
// looked for, in the sidecar of the same segment, and only when none is found does the next segment come in question. So a round costs
// nothing while nothing is to be gained, whatever the number of queues and segments.
type Reclaimer struct {
	cfg                Config
	packs, packedBytes metrics.Counter

	// The remaining fields are guarded by Log.HoldGeneration, and are valid for this generation only.
	generation int
	queues     map[uint64]message.Queue // by their numbers, as this round has found them; nil: not looked for yet
	dead       uint64                   // segments below it hold nothing that is kept
	segment    uint64                   // of the probe, 0: none
	probe      probe
	// referred is the first entry of the log that a later segment's references name, of those that have a sidecar.
	referred map[uint64]uint64

	// What packs are decided by.
	surveys     map[uint64]survey
	surveyShare int64 // of this round
}

// New returns a Reclaimer that has not looked at anything yet.
func New(cfg Config) *Reclaimer {
	return &Reclaimer{
		cfg: cfg, referred: map[uint64]uint64{}, surveys: map[uint64]survey{},
		packs:       cfg.Metrics.Counter("duolog_core_packs_total", "Packs that were made of what is needed of segments, and made anew."),
		packedBytes: cfg.Metrics.Counter("duolog_core_packed_bytes_total", "Bytes of batches that were copied into packs."),
	}
}

// begin begins a round, which ends with the function that it returns.
func (r *Reclaimer) begin() (end func()) {
	generation, release := r.cfg.Log.HoldGeneration()
	if generation != r.generation {
		r.generation, r.dead, r.segment = generation, 0, 0
		clear(r.referred)
		clear(r.surveys)
	}
	r.surveyShare = surveyShare
	return func() {
		r.queues = nil
		release()
	}
}

// start is the first offset of a queue that is needed of the log.
func start(q *state.Queue) int64 { return int64(q.Logged()) }

// queueOf finds a queue by its number; false if it is gone.
func (r *Reclaimer) queueOf(id uint64) (message.Queue, bool) {
	if r.queues == nil {
		r.cfg.Guard.Lock()
		r.queues = r.cfg.State().Queues.ByID()
		r.cfg.Guard.Unlock()
	}
	k, ok := r.queues[id]
	return k, ok
}

// startOf is the first offset that is kept of a run's queue; beyond every offset if the queue is gone.
func (r *Reclaimer) startOf(run index.Run) int64 {
	k, known := r.queueOf(run.Queue)
	r.cfg.Guard.Lock()
	defer r.cfg.Guard.Unlock()
	if q := r.cfg.State().Queues.Get(k); known && q != nil && q.ID == run.Queue {
		return start(q)
	}
	return math.MaxInt64
}

// probe is a batch that keeps its segment.
type probe struct {
	key message.Queue
	id  uint64
	end int64
	// delayed is set of a batch that waits for its time: the segment is kept until then.
	delayed state.HiddenKey
	// prepared is set of a transactional message: the segment is kept until it is decided.
	prepared message.Position
}

// lives says that a run of a queue still has a record that is kept, or that a batch still waits.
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

// Free drops the log's first segments, as far as nothing in them is kept.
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
			return fmt.Errorf("look for what segment %d keeps: %w", g.Sequence, err)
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

// compact drops what is dead from the log, as far as its checkpoints allow, and then from what follows from it.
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

// logSegments are the segments that the log has, without those of which packs are left.
func (r *Reclaimer) logSegments() []raftlog.SegmentInfo {
	return slices.DeleteFunc(r.cfg.Log.Segments(), func(g raftlog.SegmentInfo) bool { return g.Packed })
}

// forget drops what follows from segments that are gone.
func (r *Reclaimer) forget() error {
	segments := r.cfg.Log.Segments()
	if len(segments) == 0 {
		return nil
	}
	packed := map[uint64]bool{}
	first := segments[0].Sequence
	for _, g := range segments {
		if first = g.Sequence; !g.Packed {
			break
		}
		packed[g.Sequence] = true
	}
	r.cfg.Index.Drop(first, packed)
	gone := func(n uint64) bool { return n < first && !packed[n] }
	maps.DeleteFunc(r.referred, func(n, _ uint64) bool { return gone(n) })
	maps.DeleteFunc(r.surveys, func(n uint64, _ survey) bool { return gone(n) })
	r.cfg.Prune(uint64(segments[0].First))
	return r.cfg.Keys.Drop(first, packed)
}

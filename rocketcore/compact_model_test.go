package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// table is a compacted queue on three replicas, with a model of everything written to it.
type table struct {
	t          *testing.T
	rng        *rand.Rand
	net        *network
	disks      map[raftlog.ReplicaID]*vfs.Fault
	members    []raftlog.ReplicaID
	clock      *skipClock
	queue      message.Queue
	other      message.Queue // an uncompacted queue in the same shard
	policy     RetentionPolicy
	written    []version
	start      int
	gone       map[raftlog.ReplicaID]int // records removed, by replica
	violations []string                  // violations found

	// The lowest values ever configured.
	lag, retention time.Duration
}

// version is one record.
type version struct {
	field string // in the syntax of versions
	key   string
	time  int64 // log time
}

func (v *version) isTombstone() bool { return strings.HasSuffix(v.field, "-") }

// TestCompactionModel runs random histories of writes, deletions, policy changes, clock jumps, restarts, power losses
// and leader changes, while each replica compacts at random times. Reading any replica from the start must always yield
// the same state as a map, and include every record that compaction must retain.
func TestCompactionModel(t *testing.T) {
	gone := 0
	all := runSeeds(t, 8, func(t *testing.T, seed uint64) {
		bubble.Test(t, func(t *testing.T) {
			w := newTable(t, seed, InjectedFaults{})
			gone += w.run(250)
			for _, description := range w.violations {
				t.Error(description)
			}
		})
	})
	if all && gone < 1000 {
		t.Errorf("compaction took only %d records", gone)
	}
}

// TestCompactionModelDetectsFaults injects compaction faults and expects the model to detect them.
func TestCompactionModelDetectsFaults(t *testing.T) {
	for _, c := range []struct {
		reason string
		breaks InjectedFaults
	}{{" early", InjectedFaults{EarlyTombstones: true}}, {", the newest of ", InjectedFaults{ForgetNewest: true}}} {
		noticed := false
		for seed := uint64(0); seed < 20 && !noticed; seed++ {
			bubble.Test(t, func(t *testing.T) {
				w := newTable(t, seed, c.breaks)
				w.run(100)
				noticed = slices.ContainsFunc(w.violations, func(description string) bool {
					return strings.Contains(description, c.reason)
				})
			})
		}
		if !noticed {
			t.Errorf("%+v was not noticed", c.breaks)
		}
	}
}

func (w *table) violated(format string, args ...any) {
	w.violations = append(w.violations, fmt.Sprintf(format, args...))
}

func newTable(t *testing.T, seed uint64, breaks InjectedFaults) *table {
	w := &table{
		t: t, rng: rand.New(rand.NewPCG(seed, 17)), clock: &skipClock{}, queue: testQueue(1, 0), other: testQueue(1, 1),
		disks: map[raftlog.ReplicaID]*vfs.Fault{}, members: []raftlog.ReplicaID{1, 2, 3},
		gone: map[raftlog.ReplicaID]int{},
	}
	w.setPolicy()
	w.lag, w.retention = w.policy.Compact.MinLag, w.policy.Compact.DeleteRetention
	w.net = &network{stores: map[raftlog.ReplicaID]*Store{}, change: func(cfg *Config) {
		cfg.Options.Log.Now, cfg.InjectedFaults = w.clock.now, breaks
		cfg.Options.Log.SegmentBytes, cfg.Options.Log.CheckpointBytes = 64<<10, 24<<10
		cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: -1, Memory: 1})
		cfg.Retention = func(q message.Queue) RetentionPolicy {
			if q == w.queue {
				return w.policy
			}
			return RetentionPolicy{MaxBytes: 10 << 10}
		}
	}}
	for _, id := range w.members {
		w.disks[id] = vfs.NewFault(seed + uint64(id))
		w.net.openOn(t, w.disks[id], id, w.members)
	}
	if err := w.net.leader(t).Queues().Open(context.Background(), []message.Queue{w.queue, w.other}); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *table) setPolicy() {
	some := func(of ...time.Duration) time.Duration { return of[w.rng.IntN(len(of))] }
	w.policy = RetentionPolicy{
		SegmentBytes: []int64{0, 500, 5000}[w.rng.IntN(3)], SegmentAge: some(time.Second, time.Minute),
		Compact: &CompactionPolicy{
			MinLag: some(0, 0, time.Second, time.Minute), MaxLag: some(0, time.Minute),
			DeleteRetention: some(0, time.Second, time.Hour),
			MinDirtyRatio:   []float64{0, 0.3, 0.9}[w.rng.IntN(3)],
		},
	}
	w.lag, w.retention = min(w.lag, w.policy.Compact.MinLag), min(w.retention, w.policy.Compact.DeleteRetention)
}

func (w *table) run(steps int) (gone int) {
	defer func() {
		for _, s := range w.net.stores {
			_ = s.Close()
		}
		w.net.wires.Wait()
	}()
	for range steps {
		w.step()
		if len(w.violations) > 0 {
			return 0
		}
	}
	for _, id := range w.members {
		w.check(w.net.stores[id])
		gone += w.gone[id]
	}
	return gone
}

func (w *table) step() {
	ctx := context.Background()
	id := w.members[w.rng.IntN(len(w.members))]
	s := w.net.stores[id]
	switch n := w.rng.IntN(100); {
	case n < 50:
		w.write()
	case n < 70:
		if err := s.Compactor().Compact(ctx); err != nil {
			w.t.Errorf("replica %d: %v", id, err)
		}
	case n < 80:
		w.check(s)
	case n < 84:
		w.setPolicy()
	case n < 90:
		w.clock.step([]time.Duration{time.Second, time.Minute, time.Hour}[w.rng.IntN(3)])
	case n < 93:
		if err := errors.Join(s.Log().Checkpoint(), s.machine.index.Settle(ctx), s.Space().Retain(ctx)); err != nil {
			w.t.Errorf("replica %d: %v", id, err)
		}
		s.packAll(w.t)
	case n < 94:
		w.trim()
	default:
		w.restart(id, s)
	}
}

// write stores one batch in the compacted queue and one in the other queue.
func (w *table) write() {
	var all []version
	var fields []string
	for range 1 + w.rng.IntN(8) {
		v := version{key: fmt.Sprint("k", w.rng.IntN(30))}
		v.field = v.key + "-"
		if w.rng.IntN(4) > 0 {
			v.field = fmt.Sprintf("%s=%d", v.key, len(w.written)+len(all))
		}
		all, fields = append(all, v), append(fields, v.field)
	}
	at := w.append(Append{Queue: w.queue, Batch: versions(1000, fields...)})
	if at.BaseOffset != message.Offset(len(w.written)) {
		w.t.Fatalf("stored at %d, want %d", at.BaseOffset, len(w.written))
	}
	for i := range all {
		all[i].time = at.Time
	}
	w.written = append(w.written, all...)
	w.append(Append{Queue: w.other, Batch: batchOf(1, strings.Repeat("x", 2000))})
}

func (w *table) append(a Append) Appended {
	for {
		at, err := w.net.leader(w.t).Append(a).Wait(context.Background())
		if err == nil {
			return at
		}
		if !errors.Is(err, ErrNotLeader) {
			w.t.Fatal(err)
		}
	}
}

func (w *table) trim() {
	to := w.start + w.rng.IntN(len(w.written)-w.start+1)/4
	if _, err := w.net.leader(w.t).Queues().Trim(context.Background(), w.queue, message.Offset(to)); err != nil {
		w.t.Fatal(err)
	}
	w.start = to
}

// restart stops a replica, cleanly or by power loss, and reopens it after the others may have advanced.
func (w *table) restart(id raftlog.ReplicaID, s *Store) {
	w.net.mu.Lock()
	delete(w.net.stores, id)
	w.net.mu.Unlock()
	if w.rng.IntN(2) == 0 {
		w.disks[id].Crash()
		_ = s.Close() // the disk has failed
		w.disks[id] = w.disks[id].Reboot(vfs.RandomLoss(w.rng.Uint64()))
	} else if err := s.Close(); err != nil {
		w.t.Fatal(err)
	}
	for range w.rng.IntN(40) * w.rng.IntN(2) {
		w.write()
	}
	w.net.openOn(w.t, w.disks[id], id, w.members)
}

// check reads a replica from its start.
func (w *table) check(s *Store) {
	w.t.Helper()
	synctest.Wait() // otherwise the replica could apply a trim between Bounds and the read
	b, err := s.Bounds(w.queue)
	if errors.Is(err, ErrUnknownQueue) {
		return // the replica has only begun to catch up
	}
	if err != nil {
		w.t.Fatal(err)
	}
	now := w.clock.now().UnixMilli()
	have := map[message.Offset]string{}
	last := map[string]string{}
	for _, line := range readVersions(w.t, s, w.queue, b.Start,
		ReadOptions{MaxBytes: 1 + w.rng.IntN(2000), MinOne: true}) {
		var offset message.Offset
		offsetText, field, _ := strings.Cut(line, ":")
		if _, err := fmt.Sscan(offsetText, &offset); err == nil && offset >= b.End {
			break // the replica has applied more since
		} else if err != nil || have[offset] != "" || w.written[offset].field != field {
			w.violated("replica %d has %q", s.cfg.Replica, line)
			return
		}
		have[offset], last[w.written[offset].key] = field, field
	}
	newest := map[string]bool{}
	for offset := b.End - 1; offset >= b.Start; offset-- {
		v := &w.written[offset]
		switch _, kept := have[offset]; {
		case !newest[v.key] && v.isTombstone():
			if !kept && now < v.time+w.retention.Milliseconds() {
				w.violated("replica %d lost the tombstone %s at offset %d early", s.cfg.Replica, v.field, offset)
			}
			if l := last[v.key]; l != "" && l != v.field {
				w.violated("replica %d has %s, which was deleted at offset %d", s.cfg.Replica, l, offset)
			}
		case !newest[v.key] && !kept:
			w.violated("replica %d lost %s at offset %d, the newest of %d to %d", s.cfg.Replica, v.field, offset,
				b.Start, b.End)
		case !kept && now < v.time+w.lag.Milliseconds():
			w.violated("replica %d lost %s at offset %d, which is young", s.cfg.Replica, v.field, offset)
		case !kept:
			w.gone[s.cfg.Replica]++
		}
		newest[v.key] = true
	}
}

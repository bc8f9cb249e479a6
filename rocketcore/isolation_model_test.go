package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// transactionModel runs transactional producers over two queues, one ordinary and one compacted, on three replicas. It
// tracks every record written and its outcome.
type transactionModel struct {
	t         *testing.T
	rng       *rand.Rand
	net       *network
	disks     map[raftlog.ReplicaID]*vfs.Fault
	clock     *skipClock
	queues    []message.Queue
	written   map[message.Queue][]modelEntry // by offset
	start     map[message.Queue]message.Offset
	producers []*transactor
	outcomes  [3]int // open, committed and aborted transactions seen by readers
}

// transactor is a transactional producer. Some bump their epoch with each transaction.
type transactor struct {
	id        int64
	bumps     bool
	epoch     int16
	sequence  map[message.Queue]int32
	open      *modelTransaction // nil if there is none
	checkedAt uint64            // applied index at the last verification
}

// modelTransaction is a transaction with its first and last offset in each queue.
type modelTransaction struct {
	producer    int64
	aborted     bool
	first, last map[message.Queue]message.Offset
}

// openAt reports whether the transaction is open on a replica that has applied a queue up to an offset.
func (x *modelTransaction) openAt(q message.Queue, end message.Offset) bool {
	first, has := x.first[q]
	last, ended := x.last[q]
	return has && first < end && (!ended || last >= end)
}

// modelEntry is a record or a control batch.
type modelEntry struct {
	key, value string
	at         message.Position
	of         *modelTransaction // nil if not transactional
	control    bool
}

// TestTransactionModel runs random histories of committed, aborted and open transactions, with late batches, repeated
// ends, restarts, power losses, lost index files, leader changes, packs, trims and compaction. A reader of any replica
// must see exactly the committed records.
func TestTransactionModel(t *testing.T) {
	var sum [3]int
	all := runSeeds(t, 12, func(t *testing.T, seed uint64) {
		bubble.Test(t, func(t *testing.T) {
			for i, n := range newTransactionModel(t, seed).run(250) {
				sum[i] += n
			}
		})
	})
	if all && slices.Min(sum[:]) < 100 {
		t.Errorf("readers met only %d transactions that were open, committed and aborted", sum)
	}
}

func newTransactionModel(t *testing.T, seed uint64) *transactionModel {
	w := &transactionModel{
		t: t, rng: rand.New(rand.NewPCG(seed, 23)), clock: &skipClock{},
		queues: []message.Queue{testQueue(1, 0), testQueue(2, 0)},
		disks:  map[raftlog.ReplicaID]*vfs.Fault{}, written: map[message.Queue][]modelEntry{},
		start: map[message.Queue]message.Offset{},
	}
	for id := range int64(4) {
		w.producers = append(w.producers, &transactor{id: id, bumps: id%2 == 0, sequence: map[message.Queue]int32{}})
	}
	w.net = &network{stores: map[raftlog.ReplicaID]*Store{}, change: func(cfg *Config) {
		cfg.Options.Log.Now = w.clock.now
		cfg.Options.Log.SegmentBytes, cfg.Options.Log.CheckpointBytes = 64<<10, 16<<10
		cfg.Cleaner = NewCleaner(CleanerOptions{Backoff: -1, Memory: 1})
		cfg.Retention = func(q message.Queue) RetentionPolicy {
			if q == w.queues[1] {
				return RetentionPolicy{
					SegmentBytes: 500, SegmentAge: time.Minute, Compact: &CompactionPolicy{DeleteRetention: time.Hour},
				}
			}
			return RetentionPolicy{}
		}
	}}
	for id := range raftlog.ReplicaID(3) {
		w.disks[id+1] = vfs.NewFault(seed + uint64(id))
		w.net.openOn(t, w.disks[id+1], id+1, []raftlog.ReplicaID{1, 2, 3})
	}
	if err := w.net.leader(t).Queues().Open(context.Background(), w.queues); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *transactionModel) run(steps int) [3]int {
	defer func() {
		for _, s := range w.net.stores {
			_ = s.Close()
		}
		w.net.wires.Wait()
	}()
	for range steps {
		w.step()
		if w.t.Failed() {
			return w.outcomes
		}
	}
	for id := range raftlog.ReplicaID(3) {
		w.check(w.net.stores[id+1])
	}
	return w.outcomes
}

func (w *transactionModel) step() {
	id := raftlog.ReplicaID(1 + w.rng.IntN(3))
	s, p := w.net.stores[id], w.producers[w.rng.IntN(len(w.producers))]
	switch n := w.rng.IntN(100); {
	case n < 45:
		w.write(p)
	case n < 65:
		w.end(p)
	case n < 70:
		w.late(p)
	case n < 80:
		w.check(s)
	case n < 85:
		if err := s.Compactor().Compact(context.Background()); err != nil {
			w.t.Errorf("replica %d: %v", id, err)
		}
	case n < 88:
		if err := errors.Join(s.Log().Checkpoint(), s.machine.index.Settle(context.Background()),
			s.Space().Retain(context.Background())); err != nil {
			w.t.Errorf("replica %d: %v", id, err)
		}
		s.packAll(w.t)
	case n < 90:
		w.clock.step(time.Minute)
	case n < 92:
		w.trim()
	default:
		w.restart(id, s)
	}
}

// lead runs do on the leader, and retries on the next leader if leadership changes.
func (w *transactionModel) lead(do func(*Store) error) {
	w.t.Helper()
	for {
		err := do(w.net.leader(w.t))
		if err == nil {
			return
		}
		if !errors.Is(err, ErrNotLeader) {
			w.t.Fatal(err)
		}
	}
}

// batch builds a producer's next batch.
func (w *transactionModel) batch(p *transactor, q message.Queue) ([]modelEntry, message.Batch) {
	var entries []modelEntry
	var records []message.Record
	for range 1 + w.rng.IntN(3) {
		e := modelEntry{
			key: fmt.Sprint("k", w.rng.IntN(20)), value: fmt.Sprint(len(w.written[q])+len(entries), " of ", p.id),
		}
		entries = append(entries, e)
		records = append(records, message.Record{
			Timestamp: 1000, Key: []byte(e.key),
			Value: fmt.Append(nil, e.value, " ", string(make([]byte, w.rng.IntN(300)))),
		})
	}
	return entries, message.Build(records, message.BuildOptions{
		Transactional: true, Producer: &message.Producer{ID: p.id, Epoch: p.epoch, Sequence: p.sequence[q]},
	})
}

// write stores a transactional batch, and sometimes a non-transactional one.
func (w *transactionModel) write(p *transactor) {
	q := w.queues[w.rng.IntN(2)]
	if w.rng.IntN(4) == 0 {
		value := fmt.Sprint(len(w.written[q]), " of nobody")
		batch := message.Build([]message.Record{{Timestamp: 1000, Key: []byte("plain"), Value: []byte(value + " ")}},
			message.BuildOptions{})
		w.append(Append{Queue: q, Batch: batch}, []modelEntry{{key: "plain", value: value}})
	}
	entries, batch := w.batch(p, q)
	if p.open == nil {
		p.open = &modelTransaction{
			producer: p.id, first: map[message.Queue]message.Offset{}, last: map[message.Queue]message.Offset{},
		}
	}
	for i := range entries {
		entries[i].of = p.open
	}
	first := w.append(Append{Queue: q, Batch: batch, Verified: Verification{Strict: p.bumps}}, entries)
	if _, begun := p.open.first[q]; !begun {
		p.open.first[q] = first
	}
	p.sequence[q] += int32(len(entries))
}

// append stores a batch, after verification by the coordinator if necessary.
func (w *transactionModel) append(a Append, entries []modelEntry) (base message.Offset) {
	w.lead(func(s *Store) error {
		a := a
		if a.Batch.IsTransactional() {
			open, checkedAt, err := s.Transactions().IsOpen(context.Background(), a.Queue, a.Batch.ProducerID(),
				a.Batch.ProducerEpoch())
			if err != nil {
				return err
			}
			if !open {
				a.Verified.CheckedAt = checkedAt
				w.producers[a.Batch.ProducerID()].checkedAt = checkedAt
			}
		}
		at, err := s.Append(a).Wait(context.Background())
		if err != nil {
			return err
		}
		base = at.BaseOffset
		if base != message.Offset(len(w.written[a.Queue])) || at.Duplicate {
			w.t.Fatalf("stored at %d, want %d: %+v", base, len(w.written[a.Queue]), at)
		}
		for i := range entries {
			entries[i].at = at.Position + message.Position(i)
		}
		return nil
	})
	w.written[a.Queue] = append(w.written[a.Queue], entries...)
	return base
}

// end ends a transaction in both queues, and usually repeats the request.
func (w *transactionModel) end(p *transactor) {
	x := p.open
	if x == nil {
		return
	}
	x.aborted = w.rng.IntN(2) == 0
	if p.bumps {
		p.epoch++
		clear(p.sequence)
	}
	p.open = nil
	for range 1 + w.rng.IntN(3) {
		var errs []error
		w.lead(func(s *Store) (err error) {
			errs, err = s.Transactions().End(context.Background(), TransactionEnd{
				ProducerID: p.id, ProducerEpoch: p.epoch, CoordinatorEpoch: 5, Commit: !x.aborted, Bumped: p.bumps,
			}, w.queues)
			return err
		})
		if err := errors.Join(errs...); err != nil {
			w.t.Fatal(err)
		}
		for _, q := range w.queues {
			end := message.Offset(len(w.written[q]))
			b, err := w.net.leader(w.t).Bounds(q)
			_, has := x.first[q]
			_, ended := x.last[q]
			if err != nil || b.End > end+1 || (has && !ended) && b.End == end || ended && b.End != end {
				w.t.Fatalf("queue %s ends at %d after a transaction that ended %t, %v; it was %d", q, b.End, ended, err,
					end)
			}
			if b.End > end {
				x.last[q] = end
				w.written[q] = append(w.written[q], modelEntry{of: x, control: true})
			}
		}
	}
}

// late sends a batch of an ended transaction, either unverified or verified before the end.
func (w *transactionModel) late(p *transactor) {
	if p.open != nil || p.checkedAt == 0 {
		return
	}
	q := w.queues[w.rng.IntN(2)]
	_, batch := w.batch(p, q)
	w.lead(func(s *Store) error {
		_, err := s.Append(Append{Queue: q, Batch: batch,
			Verified: Verification{CheckedAt: p.checkedAt * uint64(w.rng.IntN(2))}}).Wait(context.Background())
		if errors.Is(err, ErrNoTransaction) {
			return nil
		}
		return errors.Join(err, errors.New("a late batch began a transaction"))
	})
}

func (w *transactionModel) trim() {
	q := w.queues[w.rng.IntN(2)]
	start := w.start[q]
	to := start + message.Offset(w.rng.IntN(len(w.written[q])-int(start)+1)/4)
	w.lead(func(s *Store) error {
		_, err := s.Queues().Trim(context.Background(), q, to)
		return err
	})
	w.start[q] = to
}

// restart stops a replica, cleanly or by power loss, and may delete its index. The others may advance without it.
func (w *transactionModel) restart(id raftlog.ReplicaID, s *Store) {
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
	if w.rng.IntN(3) == 0 {
		if err := w.disks[id].RemoveAll("shard/index"); err != nil {
			w.t.Fatal(err)
		}
	}
	for range w.rng.IntN(30) * w.rng.IntN(2) {
		p := w.producers[w.rng.IntN(len(w.producers))]
		w.write(p)
		if w.rng.IntN(3) == 0 {
			w.end(p)
		}
	}
	w.net.openOn(w.t, w.disks[id], id, []raftlog.ReplicaID{1, 2, 3})
}

// check waits until a replica has caught up, and reads it in every mode.
func (w *transactionModel) check(s *Store) {
	if err := s.Log().AwaitApplied(context.Background(), w.net.leader(w.t).Log().Applied()); err != nil {
		w.t.Fatal(err)
	}
	for i, q := range w.queues {
		b, err := s.Bounds(q)
		if err != nil {
			w.t.Fatal(err)
		}
		open := map[*modelTransaction]bool{}
		stable := b.End
		for offset := b.End - 1; offset >= 0; offset-- {
			if x := w.written[q][offset].of; x != nil && x.openAt(q, b.End) {
				stable, open[x] = max(offset, b.Start), true
			}
		}
		w.outcomes[0] += len(open)
		if b.Stable != stable {
			w.t.Fatalf("replica %d has queue %s up to %d, and says that it is stable up to %d, want %d", s.cfg.Replica,
				q, b.End, b.Stable, stable)
		}
		for _, isolation := range []Isolation{ReadCommitted, ReadMessages} {
			w.checkRecords(s, q, b, isolation, i == 1)
		}
		w.checkOne(s, q, b, i == 1)
	}
}

// checkRecords reads committed records as a client does and expects all of them, or the newest of each key in a
// compacted queue.
func (w *transactionModel) checkRecords(s *Store, q message.Queue, b Bounds, isolation Isolation, compacted bool) {
	w.t.Helper()
	got := map[message.Offset]bool{}
	for from := b.Start; from < b.Stable; {
		r, err := s.Read(context.Background(), q, from, ReadOptions{
			MaxBytes: 1 + w.rng.IntN(3000), MinOne: true, Isolation: isolation, Records: w.rng.IntN(2) == 0 &&
				isolation == ReadMessages,
		})
		if err != nil || r.Next <= from {
			w.t.Fatalf("replica %d, queue %s, %d of %d: goes on at %d, %v", s.cfg.Replica, q, from, b.Stable, r.Next,
				err)
		}
		w.checkAborted(q, from, &r)
		for offset := range w.shown(s, &r, from) {
			if e := &w.written[q][offset]; got[offset] || e.control ||
				e.of != nil && (e.of.aborted || e.of.openAt(q, r.End)) {
				w.t.Fatalf("replica %d, queue %s, isolation %d shows offset %d: %+v", s.cfg.Replica, q, isolation,
					offset, e)
			}
			got[offset] = true
		}
		from = r.Next
		r.Release()
	}
	newest := map[string]bool{}
	for offset := b.Stable - 1; offset >= b.Start; offset-- {
		e := &w.written[q][offset]
		if e.control || e.of != nil && e.of.aborted {
			continue
		}
		if !got[offset] && !(compacted && newest[e.key]) {
			w.t.Fatalf("replica %d, queue %s, isolation %d lacks offset %d of %d to %d: %+v", s.cfg.Replica, q,
				isolation, offset, b.Start, b.Stable, e)
		}
		newest[e.key] = true
	}
}

// shown returns the offsets that a Kafka client would pass to its application.
func (w *transactionModel) shown(s *Store, r *ReadResult, from message.Offset) map[message.Offset]bool {
	w.t.Helper()
	out, aborted, left := map[message.Offset]bool{}, map[int64]bool{}, r.Aborted
	for i := range r.Batches {
		f := &r.Batches[i]
		id, transactional := f.Producer()
		for ; len(left) > 0 && left[0].First < f.End(); left = left[1:] {
			aborted[left[0].Producer] = true
		}
		if f.IsControl() {
			delete(aborted, id)
			continue
		}
		if transactional && aborted[id] {
			continue
		}
		err := s.Decoder().EachRecord(context.Background(), f, from, func(record *message.Record, _ bool) bool {
			offset := f.OffsetOf(record)
			if e := &w.written[f.Queue][offset]; string(record.Key) != e.key ||
				string(record.Value[:len(e.value)+1]) != e.value+" " {
				w.t.Fatalf("offset %d is %q %q, want %+v", offset, record.Key, record.Value, e)
			}
			out[offset] = true
			return true
		})
		if err != nil {
			w.t.Fatal(err)
		}
	}
	return out
}

// checkAborted checks that a read lists exactly the aborted transactions that overlap it, with the correct first
// offsets.
func (w *transactionModel) checkAborted(q message.Queue, from message.Offset, r *ReadResult) {
	w.t.Helper()
	want := map[Aborted]bool{}
	for i := range r.Batches {
		f := &r.Batches[i]
		x := w.written[q][f.BaseOffset].of
		if x == nil {
			continue
		}
		switch first, has := x.first[q]; {
		case !has:
		case !x.aborted:
			w.outcomes[1]++
		case len(r.Aborted) > 0:
			w.outcomes[2]++
			want[Aborted{Producer: x.producer, First: first}] = true
		}
	}
	got := map[Aborted]bool{}
	for _, a := range r.Aborted {
		got[a] = true
	}
	if !maps.Equal(got, want) ||
		!slices.IsSortedFunc(r.Aborted, func(a, b Aborted) int { return int(a.First - b.First) }) {
		w.t.Fatalf("queue %s, %d to %d: aborted are %v, want %v", q, from, r.Next, r.Aborted, want)
	}
}

// checkOne looks for one record by its position and by its key.
func (w *transactionModel) checkOne(s *Store, q message.Queue, b Bounds, compacted bool) {
	w.t.Helper()
	if b.End == b.Start {
		return
	}
	offset := b.Start + message.Offset(w.rng.Int64N(int64(b.End-b.Start)))
	e := &w.written[q][offset]
	if e.control {
		return
	}
	hidden := e.of != nil && (e.of.aborted || offset >= b.Stable)
	if f, ordinal, err := s.Search().Lookup(context.Background(), e.at); hidden != errors.Is(err, ErrNotFound) &&
		!compacted ||
		err == nil && f.BaseOffset+message.Offset(ordinal) != offset {
		w.t.Fatalf("replica %d, queue %s, offset %d, hidden %t: %d, %v", s.cfg.Replica, q, offset, hidden, f.BaseOffset,
			err)
	}
	found, err := s.Search().FindByKey(context.Background(), q.Topic, e.key, FindOptions{Max: 1024})
	if err != nil {
		w.t.Fatal(err)
	}
	has := slices.ContainsFunc(found, func(m Match) bool { return m.Offset == offset })
	if has && hidden || !has && !hidden && !compacted {
		w.t.Fatalf("replica %d, queue %s, offset %d, hidden %t: found by key %t", s.cfg.Replica, q, offset, hidden, has)
	}
}

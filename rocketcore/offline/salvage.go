package offline

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Loss is a range of records that Salvage removes.
type Loss struct {
	Queue message.Queue
	// From and To are the offsets, To exclusive. Both are -1 for a delayed or transactional message that had none yet.
	From, To message.Offset
	Records  int64
	// Compacted indicates that the range is in a compacted part, so some of its offsets may already have been removed.
	Compacted bool
	// Truncated indicates that the queue ends at From. It may have had more records than could be counted.
	Truncated bool
}

// continues reports whether l directly follows another loss of the same kind.
func (l Loss) continues(before Loss) bool {
	adjacent := l.Queue == before.Queue && l.From == before.To
	return adjacent && l.Compacted == before.Compacted && !l.Truncated
}

// SalvageReport describes the repair that Salvage has staged.
type SalvageReport struct {
	Lost  []Loss // by queue and offset
	Notes []string
}

// Salvage stages the offline repair of a shard; see logoffline.Salvage. Corrupt batches become placeholders, and
// corrupt index files are removed, to be rebuilt at the next start.
func Salvage(fs *vfs.Staged, dir string, o logoffline.SalvageOptions) (SalvageReport, error) {
	id, err := raftlog.ReadIdentity(fs, dir)
	if err != nil {
		return SalvageReport{}, err
	}
	s := &salvager{
		fs: fs, dir: dir, id: id, pieces: map[uint64]*index.Memory{}, removed: map[message.Position]bool{},
		tallies: map[uint64]*tally{}, hidden: map[message.Position]hiddenLoss{}, dropped: map[message.Queue]int64{},
	}
	notes, err := logoffline.Salvage(logoffline.SalvageConfig{FS: fs, Dir: dir, Machine: s, SalvageOptions: o})
	if err == nil {
		err = s.dropCorruptIndex()
	}
	if err != nil {
		return SalvageReport{}, err
	}
	return SalvageReport{Lost: s.losses(), Notes: notes}, nil
}

// salvager is the engine's side of logoffline.Salvage.
type salvager struct {
	fs  *vfs.Staged
	dir string
	id  raftlog.Identity

	state    *state.State // from the checkpoint; Entry advances it to the end of the log
	covered  uint64       // the checkpoint's entry
	keys     map[uint64]message.Queue
	rejected map[message.Position]bool
	pieces   map[uint64]*index.Memory // by segment
	rows     *segmentRows             // of the last segment loaded

	removed      map[message.Position]bool // batches that this repair replaces, by stored position
	tallies      map[uint64]*tally         // by queue ID
	hidden       map[message.Position]hiddenLoss
	spans        []compacted.Span        // of all compacted files
	firstRebuilt uint64                  // first rebuilt entry after the checkpoint; 0 if there is none
	changed      bool                    // Entry has passed a replaced entry after the checkpoint
	truncated    uint64                  // the log's new last segment; 0 if it is not truncated
	dropped      map[message.Queue]int64 // records after the truncation point
	lost         []Loss                  // from compacted files
}

// tally counts a queue's records in the log. The log does not store a batch's offset; it is derived from the queue's
// end and the number of records after the batch.
type tally struct {
	records int64
	packed  bool
	lost    []compacted.Range // counted from the first record in the log
}

// hiddenLoss is a removed batch that has not been delivered so far.
type hiddenLoss struct {
	Loss
	due int64
}

// Restore loads the checkpoint's state and pieces of the index.
func (s *salvager) Restore(last raftlog.Index, records func(yield func(key, value []byte) error) error) error {
	s.state = state.New(state.Faults{})
	s.covered = uint64(last)
	s.state.Applied, s.state.Numbers.Known = s.covered, func() bool { return true }
	err := records(func(key, value []byte) error {
		known, err := s.state.Restore(key, value)
		if known {
			return err
		}
		sequence, _, err := state.ParsePieceKey(key)
		if err != nil {
			return err
		}
		if s.pieces[sequence] == nil {
			from, err := index.PieceFrom(value)
			if err != nil {
				return err
			}
			s.pieces[sequence] = index.NewMemory(sequence, from)
		}
		return s.pieces[sequence].Load(value)
	})
	s.state.Restored()
	s.keys = s.state.Queues.ByID()
	s.rejected = s.state.Rejected.Within(0, s.covered)
	return err
}

// Entry applies an entry if the checkpoint lacks it, and counts its records.
func (s *salvager) Entry(e *raftlog.Entry) error {
	at := uint64(e.Index)
	s.state.Leaderships.Correct(e)
	if at > s.covered {
		e.Time = max(e.Time, s.state.Time)
		results := make([]any, len(e.Commands))
		if s.state.Index == nil || at%1024 == 0 { // its rows are not needed
			s.state.Index = index.NewMemory(0, at)
		}
		s.state.Apply(e, results)
		s.rejected = s.state.Rejected.Within(at, at)
		if err := s.checkApplied(e, results); err != nil {
			return fmt.Errorf("entry %d: %w: %w", at, err, logoffline.ErrUnknownEffect)
		}
	}
	for b := range state.Batches(e) {
		q := s.state.Queues.Get(b.Queue)
		if q == nil || !belongsTo(b, q) {
			continue
		}
		t := s.tallyOf(q.ID)
		if s.rejected[b.Group] {
			continue
		}
		stored := b.At
		if b.Delivers != nil {
			stored = message.Position(b.Delivers.At)
			delete(s.hidden, stored)
		}
		switch {
		case b.Waits && s.removed[stored]:
			s.hidden[stored] = hiddenLoss{Loss{Queue: b.Queue, From: -1, To: -1, Records: int64(b.Count)}, b.Due}
		case !b.Waits:
			if s.removed[stored] {
				t.lost = append(t.lost, compacted.Range{From: t.records, To: t.records + int64(b.Count)})
			}
			t.records += int64(b.Count)
			t.packed = t.packed || e.Commands[0].Packed
		}
	}
	return nil
}

// belongsTo reports whether a batch was written to a queue, and not to an earlier queue with the same key.
func belongsTo(b *state.Batch, q *state.Queue) bool {
	sameID := b.QueueID == 0 || b.QueueID == q.ID
	return sameID && uint64(b.At) >= q.Opened
}

// checkApplied verifies that a replaced entry does not change the outcome of later batches, whose offsets would shift:
// a lost command may have opened their queue or begun their transaction, and a placeholder may have a wrong sequence.
// Closed segments are compared with their sidecar. In the last segment, any rejection counts as such a change.
func (s *salvager) checkApplied(e *raftlog.Entry, results []any) error {
	if s.firstRebuilt > 0 && uint64(e.Index) >= s.firstRebuilt {
		s.changed = true
	}
	for b := range state.Batches(e) {
		s.changed = s.changed || s.removed[b.At]
		if !s.changed {
			continue
		}
		err, rejected := results[b.Command].(error)
		if g := s.rowsOf(e.Commands[0].Location.Segment); g != nil && uint64(e.Index) <= g.last {
			was := slices.ContainsFunc(g.entries[uint64(e.Index)], func(r row) bool { return r.At() == uint64(b.At) })
			if is := s.state.Queues.Get(b.Queue) != nil && !s.rejected[b.Group]; is != was {
				return errors.Join(errors.New("the repair would change whether a batch is stored"), err)
			}
		} else if rejected {
			return fmt.Errorf("a batch would be rejected: %w", err)
		}
	}
	return nil
}

// Truncate records the segment in which the log will end.
func (s *salvager) Truncate(sequence uint64) { s.truncated = sequence }

// Dropped counts the records of an entry after the new end of the log.
func (s *salvager) Dropped(e *raftlog.Entry) {
	for b := range state.Batches(e) {
		if !b.Waits {
			s.dropped[b.Queue] += int64(b.Count)
		}
	}
}

func (s *salvager) tallyOf(queue uint64) *tally {
	if s.tallies[queue] == nil {
		s.tallies[queue] = &tally{}
	}
	return s.tallies[queue]
}

// Files rewrites the corrupt files of compacted queues.
func (s *salvager) Files(fs *vfs.Staged, names []string) error {
	s.keys = s.state.Queues.ByID()
	for _, name := range names {
		spans, _ := compacted.Spans(fs, name, s.id.UID) // a file with a corrupt note is added below
		s.spans = append(s.spans, spans...)
	}
	for _, name := range names {
		damage := sealed.Check(fs, name, s.id.UID)
		if damage == nil {
			continue
		}
		span, ranges, err := compacted.Salvage(fs, name, s.id.UID, s.guessSpan)
		if err != nil {
			return errors.Join(damage, err)
		}
		s.spans = append(s.spans, span)
		if k, live := s.keys[span.Queue]; live {
			for _, r := range ranges {
				from := max(message.Offset(r.From), s.state.Queues.Get(k).Start)
				s.lost = append(s.lost, Loss{Queue: k, From: from, To: message.Offset(r.To), Compacted: true})
			}
		}
	}
	return nil
}

// guessSpan infers the range of a compacted file whose note is lost: from the end of the previous file to the start of
// the next file or of the queue's records in the log.
func (s *salvager) guessSpan(first, last *compacted.Batch) (compacted.Span, error) {
	a, err := state.ReadAppend(first.Append)
	q := s.state.Queues.Get(a.Queue)
	if err != nil || q == nil || uint64(first.Position) < q.Opened {
		return compacted.Span{}, errors.New("the file's metadata is corrupt and its queue is unknown")
	}
	t := s.tallyOf(q.ID)
	span := compacted.Span{Queue: q.ID, From: min(int64(q.Start), first.Base), To: -1, Made: last.Time}
	for _, other := range s.spans {
		switch {
		case other.Queue != q.ID:
		case other.To <= first.Base:
			span.From = max(span.From, other.To)
		case other.To > last.End() && (span.To < 0 || other.From < span.To):
			span.To = max(other.From, last.End())
		}
	}
	if span.To < 0 && t.packed { // packs may have older batches of the queue, with gaps between them
		return span, errors.New("the file's metadata is corrupt and its end offset cannot be derived from the log")
	}
	if span.To < 0 {
		span.To = max(int64(q.End)-t.records, last.End())
	}
	return span, nil
}

// losses lists the lost ranges, with adjacent ranges joined.
func (s *salvager) losses() (joined []Loss) {
	all := s.lost
	for k, q := range s.state.Queues.All() {
		t := s.tallies[q.ID]
		if t == nil {
			continue
		}
		start, first := q.LocalStart(), q.End-message.Offset(t.records)
		for _, span := range s.spans {
			if span.Queue == q.ID { // below that, the queue is read from its files
				start = max(start, message.Offset(span.To))
			}
		}
		for _, r := range t.lost {
			all = append(all, Loss{Queue: k, From: max(first+message.Offset(r.From), start),
				To: first + message.Offset(r.To)})
		}
	}
	for k, records := range s.dropped {
		l := Loss{Queue: k, Truncated: true}
		if q := s.state.Queues.Get(k); q != nil {
			l.From = q.End
		}
		l.To = l.From + message.Offset(records)
		all = append(all, l)
	}
	all = slices.DeleteFunc(all, func(l Loss) bool { return l.From >= l.To })
	for at, h := range s.hidden {
		_, prepared := s.state.Prepared.Get(at)
		scheduled := h.due != state.PreparedDue && s.state.Scheduled.Waits(state.HiddenKey{Due: h.due, At: uint64(at)})
		if prepared || scheduled {
			all = append(all, h.Loss)
		}
	}
	slices.SortFunc(all, func(a, b Loss) int {
		return cmp.Or(slices.Compare(a.Queue.Topic[:], b.Queue.Topic[:]), cmp.Compare(a.Queue.Number, b.Queue.Number),
			cmp.Compare(a.From, b.From))
	})
	for _, l := range all {
		l.Records += int64(l.To - l.From)
		if n := len(joined) - 1; n >= 0 && l.continues(joined[n]) {
			joined[n].To = l.To
			joined[n].Records += l.Records
		} else {
			joined = append(joined, l)
		}
	}
	return joined
}

// indexIsCurrent reports whether the index files belong to this generation of the log; see index.Set.BelongTo.
func (s *salvager) indexIsCurrent() bool {
	owner, err := vfs.ReadFile(s.fs, path.Join(s.dir, "index", "log"), 4<<10)
	return err != nil || !strings.HasSuffix(string(owner), "/files") ||
		strings.HasSuffix(string(owner), fmt.Sprintf("/%d/files", s.id.Generation))
}

// dropCorruptIndex removes corrupt index files. It runs last, because the repair of the log needs the intact ones.
func (s *salvager) dropCorruptIndex() error {
	for _, kind := range []struct {
		dir  string
		list func(vfs.FS, string) ([]index.Name, error)
	}{{path.Join(s.dir, "index"), index.List}, {path.Join(s.dir, "keys"), index.ListKeys}} {
		names, err := kind.list(s.fs, kind.dir)
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		for _, n := range names {
			fence := n.Level > 0 && n != index.KeysName(n.Number)
			stale := s.truncated > 0 && (fence || n.Number >= s.truncated)
			if stale || index.Inspect(s.fs, kind.dir, s.id.UID, n, index.Inspector{}) != nil {
				s.fs.StageRemove(n.File(kind.dir))
			}
		}
	}
	return nil
}

package reclaim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// liveRecords lists the batches of a closed segment that are still needed, each by one of its positions.
type liveRecords struct {
	at    []uint64 // ascending
	bytes int64
	next  int // cursor in at, used by choose
}

// liveRecords finds the live batches of a segment: those that their queues retain, delayed and undecided ones, and
// those that were delivered later and are still retained. A batch that is not live never becomes live again.
func (r *Reclaimer) liveRecords(g index.Segment) (*liveRecords, error) {
	out := &liveRecords{}
	leaves, err := r.cfg.Index.Leaf(g.Sequence)
	if err != nil {
		return nil, err
	}
	for _, l := range leaves {
		if err := r.keptIn(l, out); err != nil {
			return nil, err
		}
		err := l.EachHidden(index.HiddenKey{Due: math.MinInt64}, func(row *index.Hidden) bool {
			if r.waits(row) {
				out.add(row.At, int(row.Size))
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	// Check delivered batches after waiting ones: a batch that is delivered in between has its index entry by then.
	if err := r.eachReferred(g, func(ref *index.Ref, _ probe) (bool, error) {
		row, ok, err := leaves[0].Hidden(index.HiddenKey{Due: ref.Due, At: ref.Body})
		if err == nil && !ok {
			err = raftlog.ErrCorrupt
		}
		if err != nil {
			return false, fmt.Errorf("the batch at %s, which was delivered at %s: %w", message.Position(ref.Body),
				message.Position(ref.At), err)
		}
		out.add(row.At, int(row.Size))
		return true, nil
	}); err != nil {
		return nil, err
	}
	slices.Sort(out.at)
	out.at = slices.Compact(out.at)
	return out, nil
}

var errHasCommands = errors.New("segment has commands")

// withoutCommands reports whether a closed segment is empty or has only raft's own entries. Such a segment has no
// index and no live data. A missing index alone does not prove that, since a failed snapshot installation leaves the
// index incomplete, so the log is checked too.
func (r *Reclaimer) withoutCommands(g *raftlog.SegmentInfo) bool {
	return !r.cfg.Index.HasSegment(g.Sequence) &&
		r.cfg.Log.ScanTo(g.First, g.Last, func(*raftlog.Entry) error { return errHasCommands }) == nil
}

func (k *liveRecords) add(at uint64, size int) {
	k.at = append(k.at, at)
	k.bytes += int64(size)
}

// keptIn adds the batches that queues retain.
func (r *Reclaimer) keptIn(l index.Leaf, out *liveRecords) error {
	type kept struct {
		run   index.Run
		start int64
	}
	var runs []kept
	err := l.Runs(func(run index.Run) bool {
		if start := r.startOf(run); run.End > start {
			runs = append(runs, kept{run, start})
		}
		return true
	})
	for i := 0; i < len(runs) && err == nil; i++ {
		var at int
		if at, err = l.SearchOffset(runs[i].run, runs[i].start); err == nil {
			err = l.EachEntry(runs[i].run, at, func(e *index.Entry) bool {
				size := e.Size
				if e.Refers {
					size = 0
				}
				out.add(e.At(), size)
				return true
			})
		}
	}
	return err
}

// waits reports whether a hidden batch is still delayed or undecided.
func (r *Reclaimer) waits(row *index.Hidden) bool {
	if row.Due == state.PreparedDue {
		return r.lives(probe{prepared: message.Position(row.At)})
	}
	k, known := r.queueOf(row.Queue)
	return known && r.lives(probe{key: k, id: row.Queue, delayed: row.Key()})
}

// choose selects the commands that a pack keeps, ordered so that those of one queue are adjacent.
func (k *liveRecords) choose(e *raftlog.Entry, keep func(command int, note uint32, order uint64)) {
	command := -1
	first := 0
	kept := false
	for b := range state.Batches(e) {
		if b.Command != command {
			command = b.Command
			first = b.At.Ordinal()
			kept = false
		}
		if k.next == len(k.at) || k.at[k.next] < uint64(b.At) {
			return // done reports a skipped position
		}
		for end := uint64(b.At) + uint64(b.Count); k.next < len(k.at) && k.at[k.next] < end; k.next++ {
			if !kept {
				keep(command, uint32(first), binary.LittleEndian.Uint64(b.Queue.Topic[:])+uint64(b.Queue.Number))
				kept = true
			}
		}
	}
}

// done returns an error unless all live batches were found in the log.
func (k *liveRecords) done() error {
	if k.next < len(k.at) {
		return fmt.Errorf("no command contains the retained record at %s: %w", message.Position(k.at[k.next]),
			raftlog.ErrCorrupt)
	}
	return nil
}

package reclaim

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// liveRecords are the records of a closed segment that are still needed, each batch by one position in it.
type liveRecords struct {
	at    []uint64 // ascending
	bytes int64
	next  int // of at, while commands are chosen
}

// liveRecords finds what is needed of a segment: batches that their queues keep, what waits for its time or its producer, and
// what was delivered elsewhere and is kept there. What is not needed now never will be.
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
	// The look for what was delivered comes after that for what waits: what is delivered in between has its entry by then.
	if err := r.eachReferred(g, func(ref *index.Ref, _ probe) (bool, error) {
		row, ok, err := leaves[0].Hidden(index.HiddenKey{Due: ref.Due, At: ref.Body})
		if err == nil && !ok {
			err = raftlog.ErrCorrupt
		}
		if err != nil {
			return false, fmt.Errorf("the batch at %s, which was delivered at %s: %w", message.Position(ref.Body), message.Position(ref.At), err)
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

func (k *liveRecords) add(at uint64, size int) {
	k.at = append(k.at, at)
	k.bytes += int64(size)
}

// keptIn adds the batches that queues keep.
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

// waits says that a scheduled batch waits for its time, or a transactional one for its producer.
func (r *Reclaimer) waits(row *index.Hidden) bool {
	if row.Due == state.PreparedDue {
		return r.lives(probe{prepared: message.Position(row.At)})
	}
	k, known := r.queueOf(row.Queue)
	return known && r.lives(probe{key: k, id: row.Queue, delayed: row.Key()})
}

// choose tells the log which commands to keep, and that those of one queue belong together.
func (k *liveRecords) choose(e *raftlog.Entry, keep func(command int, note uint32, order uint64)) {
	command, first, kept := -1, 0, false
	for b := range state.Batches(e) {
		if b.Command != command {
			command, first, kept = b.Command, b.At.Ordinal(), false
		}
		if k.next == len(k.at) || k.at[k.next] < uint64(b.At) {
			return // a position that was passed over is told by done
		}
		for end := uint64(b.At) + uint64(b.Count); k.next < len(k.at) && k.at[k.next] < end; k.next++ {
			if !kept {
				keep(command, uint32(first), binary.LittleEndian.Uint64(b.Queue.Topic[:])+uint64(b.Queue.Number))
				kept = true
			}
		}
	}
}

// done says whether everything was found in the log.
func (k *liveRecords) done() error {
	if k.next < len(k.at) {
		return fmt.Errorf("no command has a record at %s, which is needed: %w", message.Position(k.at[k.next]), raftlog.ErrCorrupt)
	}
	return nil
}

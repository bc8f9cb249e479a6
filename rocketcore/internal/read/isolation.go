package read

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// Isolation is a reader's isolation level for Kafka transactions.
type Isolation uint8

const (
	// ReadUncommitted returns everything: records of open and aborted transactions, and transaction markers.
	ReadUncommitted Isolation = iota
	// ReadCommitted stops at the first open transaction. Result.Aborted identifies the batches to skip.
	ReadCommitted
	// ReadMessages returns only committed records, without transaction markers.
	ReadMessages
)

// Aborted is an aborted transaction that overlaps a read.
type Aborted struct {
	Producer int64          // producer ID
	First    message.Offset // of the transaction's first record in the queue
}

// isolate applies the isolation level: it filters the batches or lists the aborted transactions.
func (rd *Reader) isolate(v *View, o *Options, r *Result) error {
	if o.Isolation == ReadUncommitted {
		return nil
	}
	first := firstTransactional(r.Batches)
	if first == len(r.Batches) {
		return nil
	}
	ends, err := rd.endings(v, r.Batches[first:])
	if err != nil {
		return err
	}
	if o.Isolation == ReadMessages {
		dropAborted(r.Batches[first:], ends)
		r.Batches = slices.DeleteFunc(r.Batches, func(f Found) bool { return f.Count == 0 || f.IsControl() })
		return nil
	}
	for i := range ends {
		if e := &ends[i]; e.Aborted {
			r.Aborted = append(r.Aborted, Aborted{e.Producer, message.Offset(e.First)})
		}
	}
	slices.SortFunc(r.Aborted, func(a, b Aborted) int { return cmp.Compare(a.First, b.First) })
	return nil
}

// firstTransactional returns the index of the first transactional batch, or len(batches). Usually there is none, and
// this scan is the only cost of transactions to a reader.
func firstTransactional(batches []Found) int {
	for i := range batches {
		if _, transactional := batches[i].Producer(); transactional {
			return i
		}
	}
	return len(batches)
}

// dropAborted clears the batches and markers of aborted transactions. ends holds the endings of the batches'
// transactions.
func dropAborted(batches []Found, ends []index.Ending) {
	aborted := map[int64]bool{} // outcome of each producer's next ending, scanning backwards
	for i := len(batches) - 1; i >= 0; i-- {
		f := &batches[i]
		for ; len(ends) > 0 && ends[len(ends)-1].Last > int64(f.BaseOffset); ends = ends[:len(ends)-1] {
			e := &ends[len(ends)-1]
			aborted[e.Producer] = e.Aborted
		}
		id, transactional := f.Producer()
		gone := transactional && aborted[id]
		if f.IsControl() { // a marker of a transaction without records here is not needed
			gone = len(ends) == 0 || ends[len(ends)-1].Last < int64(f.BaseOffset) || ends[len(ends)-1].Aborted
		}
		if gone {
			*f = Found{}
		}
	}
}

// endings finds the endings of the transactions that the batches belong to, in offset order. All of these transactions
// have ended.
func (rd *Reader) endings(v *View, batches []Found) (ends []index.Ending, err error) {
	open := map[int64]int64{} // producers whose ending is not found yet → offset of their last data batch
	for i := range batches {
		f := &batches[i]
		id, transactional := f.Producer()
		if !transactional || f.IsControl() {
			continue
		}
		open[id] = int64(f.BaseOffset)
	}
	next, end := int64(batches[0].BaseOffset), int64(batches[len(batches)-1].End())
	err = rd.index.Visit(v.ID, next, nil, func(l index.Leaf, r index.Run) (bool, error) {
		if len(open) == 0 && r.Base >= end {
			return false, nil
		}
		more := true
		err := l.EachEnding(v.ID, next, func(e *index.Ending) bool {
			more = len(open) > 0 || e.Last < end
			if !more {
				return false
			}
			next = e.Last + 1
			last, known := open[e.Producer]
			known = known && last < e.Last
			if known {
				delete(open, e.Producer)
			}
			if known || e.Last < end {
				ends = append(ends, *e)
			}
			return true
		})
		return more, err
	})
	if err == nil && len(open) > 0 && !rd.faults.UnstableReads {
		err = fmt.Errorf("index of queue %s lacks the outcome of %d transactions that wrote to offsets %d to %d: %w",
			v.Key, len(open), next, end-1, raftlog.ErrCorrupt)
	}
	return ends, err
}

// committed reports whether a batch is visible under ReadMessages.
func (rd *Reader) committed(v *View, f *Found) (bool, error) {
	if _, transactional := f.Producer(); !transactional {
		return true, nil
	}
	if f.End() > v.Stable || f.IsControl() {
		return false, nil
	}
	if f.left > 0 || f.remote { // compaction removes aborted batches, and objects mark them
		return !f.aborted, nil
	}
	ends, err := rd.endings(v, []Found{*f})
	return err == nil && !ends[len(ends)-1].Aborted, err
}

// onlyCommitted returns ErrNotFound for a batch that is not visible under ReadMessages.
func (rd *Reader) onlyCommitted(f *Found) error {
	if _, transactional := f.Producer(); !transactional {
		return nil
	}
	return rd.WithView(f.Queue, func(v *View) error {
		committed, err := rd.committed(v, f)
		if err == nil && !committed {
			err = ErrNotFound
		}
		return err
	})
}

package keyindex

import (
	"context"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	// findRows is the number of rows fetched at a time.
	findRows = 64
	// scanRows limits the matches that a scan of the log keeps per segment.
	scanRows = 4096
)

// Search is a query for a topic's batches with a key, at positions below Below.
type Search struct {
	Topic message.TopicID
	Key   string
	Below message.Position
	// Visit is called for each batch that may have the key, newest first, with its queue number and the position of its
	// first record. It returns false to stop.
	Visit func(queue int32, at message.Position) (more bool, err error)
	// Broken is called for corruption in the log, which hides the keys after it.
	Broken func(error)
}

// Find searches a segment and reports whether to continue with the previous segment. It uses the index for the entries
// that CatchUp has indexed, and scans the log for later ones.
func (x *Index) Find(ctx context.Context, g *raftlog.SegmentInfo, s *Search) (more bool, err error) {
	seed := index.NewKeySeed(x.cfg.UID, s.Topic)
	hash := seed.Hash([]byte(s.Key))
	below := uint64(s.Below)
	t, until, filed, broken := x.of(g.Sequence)
	if filed {
		var damage error
		more, err = s.visit(&below, func(dst []index.KeyRow) (int, error) {
			n, err := x.files.Find(segmentOf(g), hash, below, dst)
			if index.IsCorrupt(err) {
				damage = err
				return 0, nil
			}
			return n, err
		})
		if damage == nil {
			return more, err
		}
		x.lost(g.Sequence, damage)
		t, until = nil, 0 // scan the log for the rest
	}
	from := uint64(g.First)
	if t != nil {
		from = until + 1
	}
	if to := min(uint64(g.Last), message.Position(below-1).Index()); broken != nil {
		s.Broken(broken)
	} else if from <= to {
		if more, err = x.scan(ctx, s, from, to, &below); err != nil || !more {
			return more, err
		}
	}
	if t == nil {
		return true, nil
	}
	below = min(below, uint64(message.NewPosition(from, 0)))
	var failed error
	more, err = s.visit(&below, func(dst []index.KeyRow) (n int, err error) {
		n, failed = t.Find(hash, below, dst)
		return n, nil
	})
	if failed == nil || err != nil || !more {
		return more, err
	}
	// The table was closed concurrently or is corrupt on disk. Scan the log for the rest.
	if to := message.Position(below - 1).Index(); to >= uint64(g.First) {
		return x.scan(ctx, s, uint64(g.First), to, &below)
	}
	return true, nil
}

// of returns the state of a segment's key index: a file, or a table with its last indexed entry and any error that
// stopped indexing.
func (x *Index) of(sequence uint64) (t *table, until uint64, filed bool, broken error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	t = x.tables[sequence]
	if t != nil {
		until, broken = t.until, t.broken
	}
	return t, until, x.filed[sequence], broken
}

// visit passes rows to s.Visit, newest first, and lowers below to the last one.
func (s *Search) visit(below *uint64, next func(dst []index.KeyRow) (int, error)) (more bool, err error) {
	part := make([]index.KeyRow, findRows)
	for {
		n, err := next(part)
		if err != nil {
			return false, err
		}
		for _, r := range part[:n] {
			*below = r.At
			if more, err := s.Visit(int32(r.Queue), message.Position(r.At)); err != nil || !more {
				return false, err
			}
		}
		if n < len(part) {
			return true, nil
		}
	}
}

// scan searches the log entries from..to, inclusive, for the key.
func (x *Index) scan(ctx context.Context, s *Search, from, to uint64, below *uint64) (more bool, err error) {
	x.counters.scans.Inc()
	var rows []index.KeyRow
	err = x.cfg.Batches(from, to, func(b *Batch) error {
		if b.Queue.Topic != s.Topic || b.Keyless || uint64(b.At) >= *below {
			return nil
		}
		has := false
		// an undecodable batch cannot match
		_ = b.Batch.EachKey(message.Limits{}, func(k []byte, _ int) { has = has || string(k) == s.Key })
		if has {
			if len(rows) == 2*scanRows { // keep the newest
				rows = append(rows[:0], rows[scanRows:]...)
			}
			rows = append(rows, index.KeyRow{At: uint64(b.At), Queue: uint32(b.Queue.Number)})
		}
		return ctx.Err()
	})
	if err != nil {
		return false, err
	}
	slices.Reverse(rows)
	return s.visit(below, func(dst []index.KeyRow) (int, error) {
		n := copy(dst, rows)
		rows = rows[n:]
		return n, nil
	})
}

package read

import (
	"errors"
	"fmt"
	"math"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/message"
)

// budget applies the limits of a read to the batches that a tier offers.
type budget struct {
	options Options
	from    message.Offset
	next    message.Offset
	taken   int // batches
	bytes   int
	records int // counted from the offset
	skipped int
}

// newBudget returns the budget of a read, with defaults for the limits that are not set.
func (rd *Reader) newBudget(from message.Offset, o Options) budget {
	o.MaxBytes = min(o.MaxBytes, rd.maxBytes)
	if o.MaxBatches <= 0 {
		o.MaxBatches = math.MaxInt
	}
	if o.MaxSkipped <= 0 {
		o.MaxSkipped = defaultMaxSkipped
	}
	return budget{options: o, from: from, next: from}
}

// choose reports whether the next batch is wanted, and whether the read continues.
func (b *budget) choose(tag int64, known bool, size int) (wanted, more bool) {
	if b.options.Want != nil && !b.options.Want(tag, known) {
		b.skipped++
		return false, b.skipped <= b.options.MaxSkipped
	}
	return true, !b.full(size)
}

func (b *budget) took(size, records int) {
	b.taken++
	b.bytes += size
	b.records += records
}

// full reports whether a batch of the given size would exceed the limits.
func (b *budget) full(size int) bool {
	enoughRecords := b.options.MaxRecords > 0 && b.records >= b.options.MaxRecords
	if enoughRecords || b.taken >= b.options.MaxBatches {
		return true
	}
	exempt := b.options.MinOne && b.taken == 0
	return b.bytes+size > b.options.MaxBytes && !exempt
}

// picker chooses batches from the log's index.
type picker struct {
	budget
	view   *View
	picked []batchLocation
	seen   bool // the batch at from was found
}

func (p *picker) pick(in *index.Set) error {
	err := in.Visit(p.view.ID, int64(p.from), nil, p.run)
	if err == nil && !p.seen {
		err = p.hole()
	}
	return err
}

// run picks batches from one run. It reports whether to continue with the next run.
func (p *picker) run(l index.Leaf, r index.Run) (bool, error) {
	at, err := l.SearchOffset(r, int64(p.next))
	if err != nil {
		return false, err
	}
	more, failed := true, error(nil)
	err = l.EachEntry(r, at, func(e *index.Entry) bool {
		more, failed = p.take(l, e)
		return more && failed == nil
	})
	return more, errors.Join(err, failed)
}

// take picks or skips one batch; it returns false at the end.
func (p *picker) take(l index.Leaf, e *index.Entry) (bool, error) {
	switch {
	case e.Base >= int64(p.view.End):
		return false, nil
	case e.Base > int64(p.next):
		return false, p.hole()
	}
	p.seen = true
	wanted, more := p.choose(int64(e.Tag), e.HasTag, e.Size)
	if !more {
		return false, nil
	}
	if wanted {
		p.picked = append(p.picked, batchLocation{Entry: *e, leaf: l})
		p.took(e.Size, int(e.End()-max(e.Base, int64(p.from))))
	}
	p.next = message.Offset(e.End())
	return true, nil
}

func (p *picker) hole() error {
	return fmt.Errorf("index of queue %s has no entry at offset %d, below its end offset %d: %w", p.view.Key, p.next,
		p.view.End, raftlog.ErrCorrupt)
}

package read

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/keyindex"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/internal/tiered"
	"github.com/duolog/duolog/rocketcore/message"
)

// Sequential reads for the engine's background work: compaction, uploads and the key index.

// Scan reads a queue's retained local batches in the form of the compacted files.
type Scan struct {
	rd   *Reader
	view *View
	to   message.Offset
	last uint64
}

// NewScan returns a Scan of the batches below an offset.
func (rd *Reader) NewScan(v *View, to message.Offset) *Scan { return &Scan{rd: rd, view: v, to: to} }

// Last returns the newest log entry on which the batches visited so far depend.
func (s *Scan) Last() uint64 { return s.last }

// scanBytes is the size of one read from the log.
const scanBytes = 1 << 20

// Each visits the batches that want accepts, first from the compacted files and then from the log. If want is nil, it
// visits all batches, and aborted ones and unneeded transaction markers have no Append.
func (s *Scan) Each(want func(base int64, records int) bool, visit func(*compacted.Batch) error) error {
	v := s.view
	if v.Logged > v.Start {
		err := v.Files.Scan(context.Background(), v.ID, int64(v.Start), func(b *compacted.Batch) (bool, error) {
			if b.Base >= int64(v.Logged) {
				return false, nil
			}
			if want != nil && !want(b.Base, b.Records) {
				return true, nil
			}
			return true, visit(b)
		})
		if err != nil {
			return err
		}
	}
	before, err := s.rd.LoggedBefore(v, v.Logged)
	if err != nil {
		return err
	}
	part := *v
	part.End = s.to
	for from := v.Logged; from < s.to; {
		buffers := readBufferPool.Get().(*readBuffers)
		from, err = s.eachLogged(&part, from, buffers, &before, want, visit)
		buffers.release()
		if err != nil {
			return err
		}
	}
	return nil
}

// eachLogged visits some batches of the log and returns the next offset. before counts the bytes of all batches ever
// appended to the queue.
func (s *Scan) eachLogged(
	v *View, from message.Offset, buffers *readBuffers, before *int64,
	want func(base int64, records int) bool, visit func(*compacted.Batch) error,
) (message.Offset, error) {
	p := picker{
		budget: s.rd.newBudget(from, Options{MaxBytes: scanBytes, MinOne: true}), view: v, picked: buffers.picked[:0],
	}
	if err := p.pick(s.rd.index); err != nil {
		return from, err
	}
	buffers.picked = p.picked
	wanted, befores := p.picked[:0], buffers.before[:0]
	for i := range p.picked {
		one := &p.picked[i]
		if err := s.rd.resolve(one); err != nil {
			return from, err
		}
		forgotten := s.rd.faults.ForgetNewest && one.End() == int64(v.End)
		if one.Empty {
			s.last = max(s.last, one.Index)
		} else if !forgotten && (want == nil || want(one.Base, one.Count)) {
			wanted, befores = append(wanted, *one), append(befores, *before)
		}
		*before += int64(one.Size)
	}
	buffers.before = befores
	l := loader{rd: s.rd, view: v, whole: true, memory: buffers}
	for len(wanted) > 0 {
		found, err := l.load(context.Background(), wanted)
		if err != nil {
			return from, err
		}
		buffers.found = found
		if want == nil { // otherwise want already excludes aborted batches
			if err := s.dropUnwanted(v, found); err != nil {
				return from, err
			}
		}
		for i := range found {
			if err := visit(loggedBatch(&wanted[i], &found[i], befores[i])); err != nil {
				return from, err
			}
		}
		wanted, befores = wanted[len(found):], befores[len(found):]
	}
	return p.next, nil
}

// dropUnwanted clears the batches of aborted transactions and unneeded transaction markers.
func (s *Scan) dropUnwanted(v *View, found []Found) error {
	s.last = max(s.last, found[len(found)-1].Position.Index())
	first := firstTransactional(found)
	if first == len(found) {
		return nil
	}
	ends, err := s.rd.endings(v, found[first:])
	if err != nil {
		return err
	}
	for i := range ends {
		s.last = max(s.last, message.Position(ends[i].At).Index())
	}
	dropAborted(found[first:], ends)
	return nil
}

// loggedBatch converts a batch of the log to the form of the compacted files.
func loggedBatch(p *batchLocation, f *Found, before int64) *compacted.Batch {
	if f.Count == 0 {
		return &compacted.Batch{Base: p.Base, Count: p.Count, Records: p.Count}
	}
	maxTime := p.MaxTime
	if p.Rough {
		maxTime = f.Batch.MaxTimestamp()
	}
	return &compacted.Batch{
		Base: int64(f.BaseOffset), Count: f.Count, Records: f.Count, Position: f.Position, Term: uint64(f.Term),
		Time: f.Time, MaxTime: maxTime,
		Before: before, Due: f.Due, Prepared: f.Prepared, Append: f.command,
	}
}

// Upload is a read of stable local batches, with the outcomes of their transactions. The caller releases its Result.
type Upload struct {
	Result
	ends []index.Ending // in offset order
}

// ReadUpload reads about maxBytes of a queue's local part, to be copied to an object. It returns
// state.ErrOffsetOutOfRange if from is no longer local.
func (rd *Reader) ReadUpload(ctx context.Context, q message.Queue, from message.Offset, maxBytes int) (Upload, error) {
	var got Upload
	v, err := rd.shard.View(q)
	if err != nil {
		return got, err
	}
	v.End = v.Stable
	if from < v.Local().Start {
		return got, state.ErrOffsetOutOfRange
	}
	err = rd.readView(ctx, &v, from, &Options{MaxBytes: maxBytes, MinOne: true}, &got.Result)
	// Compacted files have no aborted batches.
	if first := firstTransactional(got.Batches); err == nil && first < len(got.Batches) && got.Batches[0].left == 0 {
		got.ends, err = rd.endings(&v, got.Batches[first:])
	}
	if err != nil {
		got.Release()
		if rd.Moved(&v, from) {
			err = state.ErrOffsetOutOfRange
		}
	}
	return got, err
}

// ObjectBatch converts one of the batches to its form in an object. keyless indicates that it has no key to index.
func (u *Upload) ObjectBatch(f *Found) (b tiered.Batch, keyless bool) {
	b = tiered.Batch{
		Base: f.BaseOffset, Count: f.Count, Position: f.Position, Time: f.Time, Size: f.Size, Tag: int32(f.TagHash),
		HasTag: f.HasTagHash, Origin: cmp.Or(f.Prepared, f.scheduled), Due: f.Due, Prepared: f.Prepared != 0,
		OriginalQueue: f.OriginalQueue, Attributes: f.Attributes, Batch: f.Batch,
	}
	if f.origin != nil {
		b.Mirrored, b.Epoch = true, f.origin.Epoch
	}
	if producer, transactional := f.Producer(); transactional && !f.IsControl() {
		own := func(e index.Ending) bool { return e.Producer == producer && e.Last > int64(f.BaseOffset) }
		if i := slices.IndexFunc(u.ends, own); i >= 0 && u.ends[i].Aborted {
			b.Aborted, b.Transaction = true, message.Offset(u.ends[i].First)
		}
	}
	return b, f.keyless
}

// EachBatch visits, in order, the batches that a range of log entries adds to queues: appended batches and delivered
// hidden batches. Each batch is valid until visit returns.
func (rd *Reader) EachBatch(from, to uint64, visit func(*keyindex.Batch) error) error {
	leaderships := rd.shard.Progress().Leaderships
	var found keyindex.Batch
	return rd.log.ScanTo(raftlog.Index(from), raftlog.Index(to), func(e *raftlog.Entry) error {
		leaderships.Correct(e)
		for b := range state.Batches(e) {
			found = keyindex.Batch{Entry: uint64(e.Index), At: b.At, Queue: b.Queue}
			switch {
			case b.Waits:
				continue
			case b.Delivers != nil:
				batch, err := rd.hiddenBatch(b.Delivers)
				if _, corrupt := errors.AsType[*state.CorruptError](err); corrupt {
					return err // its keys are indexed after the repair
				}
				if errors.Is(err, raftlog.ErrCorrupt) || index.IsGone(err) {
					continue // a batch whose bytes are missing has since been trimmed
				}
				if err != nil {
					return err
				}
				found.Batch = batch
			default:
				found.Batch, found.Keyless = b.Append.Batch, b.Append.Keyless
			}
			if err := visit(&found); err != nil {
				return err
			}
		}
		return nil
	})
}

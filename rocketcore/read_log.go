package rocketcore

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Neighbouring batches are fetched with one disk read as long as the gaps between them, which hold other queues'
// batches, are small: a system call costs about as much as copying 8 KiB. The gaps must not total more than the wanted
// bytes, because they stay in memory as long as the batches do.
const (
	gapBytes   = 8 << 10
	wasteBytes = 16 << 10
)

// loader reads batches that were picked for one view of a queue.
type loader struct {
	store   *Store
	view    *view
	records bool         // see ReadOptions
	whole   bool         // also return the append commands
	memory  *readBuffers // pooled memory; if nil, buffers are allocated and never reused

	// Cached log time of the entries [timeFrom, timeEnd) of a segment. Adjacent batches often share it.
	time              int64
	segment           uint64
	timeFrom, timeEnd uint64

	spare []byte // unused buffer space for copyOf
}

// readBuffers is the pooled memory of one read. Zeroing new memory costs a fifth of a large read, and garbage
// collection costs relatively more for small reads.
type readBuffers struct {
	picked  []batchLocation
	found   []Found
	before  []int64 // see eachLogged
	buffers []memory.Block
}

var readBufferPool = sync.Pool{New: func() any { return new(readBuffers) }}

// keptBatches limits the slice capacity that a readBuffers keeps for reuse.
const keptBatches = 1024

func (r *readBuffers) release() {
	for i := range r.buffers {
		r.buffers[i].Release()
	}
	if cap(r.picked) > keptBatches {
		*r = readBuffers{buffers: r.buffers}
	}
	clear(r.picked)
	clear(r.found)
	r.picked = r.picked[:0]
	r.found = r.found[:0]
	r.buffers = r.buffers[:0]
	readBufferPool.Put(r)
}

// load reads and verifies batches. On an error, it returns the batches before it, or the error if there are none.
func (l *loader) load(ctx context.Context, locations []batchLocation) ([]Found, error) {
	for i := range locations {
		if err := l.store.resolve(&locations[i]); err != nil {
			if i == 0 {
				return nil, err
			}
			locations = locations[:i]
			break
		}
	}
	var out []Found
	if l.memory != nil {
		out = l.memory.found[:0]
	}
	out = slices.Grow(out, len(locations))
	for len(locations) > 0 {
		var err error
		n := 1
		if kept := l.inMemory(&locations[0]); kept != nil {
			if out, err = l.found(&locations[0], kept.originalQueue, out); err == nil {
				out[len(out)-1].kept = kept
				out[len(out)-1].setOrigin(kept.origin)
			}
		} else {
			n = l.store.together(locations)
			out, err = l.loadTogether(ctx, locations[:n], out)
		}
		if err != nil {
			if len(out) > 0 {
				return out, nil
			}
			return nil, err
		}
		locations = locations[n:]
	}
	return out, nil
}

// inMemory returns a batch's cached records, if the caller needs only records.
func (l *loader) inMemory(p *batchLocation) *decodedBatch {
	if !l.records || p.Count == 1 && p.Size <= inPlaceBytes {
		return nil
	}
	// a decode error is reported when the batch is decoded
	kept, _ := l.store.decoded.get(message.NewPosition(p.Index, p.Ordinal))
	if kept == nil || len(kept.records) != p.Count {
		return nil
	}
	return kept
}

// load reads one batch.
func (s *Store) load(ctx context.Context, v *view, p batchLocation) (Found, error) {
	l := loader{store: s, view: v}
	found, err := l.load(ctx, []batchLocation{p})
	if err != nil {
		return Found{}, err
	}
	if found[0].lost {
		return Found{}, errLost
	}
	return found[0], nil
}

// together returns how many of the leading locations to fetch with one read.
func (s *Store) together(locations []batchLocation) int {
	first := &locations[0]
	begin, end := int(first.Offset), int(first.Offset)+first.Size
	wanted := first.Size
	n := 1
	for ; n < len(locations); n++ {
		p := &locations[n]
		if p.sequence != first.sequence {
			break
		}
		gap := int(p.Offset) - end
		next := int(p.Offset) + p.Size
		if gap < 0 || gap > gapBytes || next-begin > s.options.ReadAheadBytes ||
			next-begin-wanted-p.Size > wanted+wasteBytes {
			break
		}
		end = next
		wanted += p.Size
	}
	return n
}

// buffer returns memory for n bytes.
func (l *loader) buffer(n int) []byte {
	if l.memory == nil {
		return make([]byte, n)
	}
	m := l.memory
	m.buffers = append(m.buffers, memory.Block{})
	return m.buffers[len(m.buffers)-1].Allocate(n)
}

// loadTogether reads adjacent locations and appends their batches to out.
func (l *loader) loadTogether(ctx context.Context, locations []batchLocation, out []Found) ([]Found, error) {
	s := l.store
	first, last := &locations[0], &locations[len(locations)-1]
	span := raftlog.Location{
		Segment: first.sequence, Offset: first.Offset, Length: last.Offset + uint32(last.Size) - first.Offset,
	}
	buf := l.buffer(int(span.Length))
	if err := s.reader.ReadAt(ctx, span, 0, buf); err != nil {
		return out, fmt.Errorf("read %d bytes at %d of segment %d: %w", span.Length, span.Offset, span.Segment, err)
	}
	s.counters.reads.Inc()
	s.counters.readBytes.Add(float64(span.Length))
	for i := range locations {
		p := &locations[i]
		at := p.Offset - first.Offset
		var err error
		if out, err = l.verify(p, buf[at:at+uint32(p.Size):at+uint32(p.Size)], out); err != nil {
			return out, err
		}
	}
	return out, nil
}

// verify checks that b is the intact batch that the index describes, and appends it to out.
func (l *loader) verify(p *batchLocation, b []byte, out []Found) ([]Found, error) {
	s, v := l.store, l.view
	cmd, err := state.ReadAppend(b)
	if err != nil {
		return out, s.corrupt(p, "the command's head does not match its checksum")
	}
	if cmd.Queue != v.key && (p.prepared == 0 || p.queue == v.id) {
		return out, s.corrupt(p, "it holds a batch of queue "+cmd.Queue.String())
	}
	if reason := state.Corruption(cmd.Batch, p.Count); reason != "" {
		return out, s.corrupt(p, reason)
	}
	if out, err = l.found(p, cmd.Queue, out); err != nil {
		return out, err
	}
	f := &out[len(out)-1]
	f.setOrigin(cmd.Origin)
	if cmd.Lost || p.Empty {
		f.setLost() // without a command, so that compaction drops it
		return out, nil
	}
	if cmd.LogAppendTime {
		cmd.Batch.SetLogAppendTime(f.Time)
	}
	f.Batch = cmd.Batch
	f.Attributes = cmd.Attributes
	f.keyless = cmd.Keyless
	if l.whole {
		f.command = b
	}
	return out, nil
}

// found appends a batch's metadata from the index and the view to out. original is the queue for which the batch was
// stored. A Found is large, so it is filled in place.
func (l *loader) found(p *batchLocation, original message.Queue, out []Found) ([]Found, error) {
	time, err := l.timeOf(p)
	if err != nil {
		return out, err
	}
	out = append(out, Found{})
	f := &out[len(out)-1]
	f.Queue, f.OriginalQueue = l.view.key, original
	f.BaseOffset = message.Offset(p.Base)
	f.Count = p.Count
	f.Size = p.Size
	f.Position = message.NewPosition(p.Index, p.Ordinal)
	f.Time = time
	f.Term = l.view.leaderships.At(p.Index).Term
	f.TagHash = int64(p.Tag)
	f.HasTagHash = p.HasTag
	f.Prepared = p.prepared
	f.Due = p.due
	f.Dated, f.scheduled = p.Dated, p.origin
	return out, nil
}

// timeOf is the log time of a batch's entry.
func (l *loader) timeOf(p *batchLocation) (int64, error) {
	if p.leaf.Sequence() == l.segment && l.timeFrom <= p.Index && p.Index < l.timeEnd {
		return l.time, nil
	}
	time, until, ok, err := p.leaf.TimeOf(p.Index)
	if err != nil || !ok {
		return 0, fmt.Errorf("log time of entry %d: %w", p.Index, orCorrupt(err))
	}
	l.time = time
	l.segment = p.leaf.Sequence()
	l.timeFrom = p.Index
	l.timeEnd = until
	return time, nil
}

func orCorrupt(err error) error {
	if err == nil {
		return ErrCorrupt
	}
	return err
}

// corrupt reports a batch that failed its checksum to the log, which does not verify what ReadAt returns.
func (s *Store) corrupt(p *batchLocation, reason string) error {
	s.counters.corrupt.Inc()
	err := &CorruptError{File: s.reader.SegmentFile(p.sequence), Position: int64(p.Offset), Reason: reason}
	if s.log == nil {
		return err
	}
	return s.log.ReportCorruption(err.File, err)
}

package read

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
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

// batchLocation is a batch's index entry and its location in the log.
type batchLocation struct {
	index.Entry
	leaf index.Leaf

	// Set by resolve.
	sequence uint64           // segment that holds the bytes
	queue    uint64           // ID of the queue for which a hidden batch was stored
	prepared message.Position // position as a transactional message
	due      int64            // due time of a delayed batch
	origin   message.Position // position at which a delayed batch was stored
}

// resolve finds the location of the batch's bytes.
func (rd *Reader) resolve(p *batchLocation) error {
	p.sequence = p.leaf.Sequence()
	if !p.Refers {
		return nil
	}
	r, ok, err := p.leaf.Ref(p.At())
	if err != nil || !ok {
		return errors.Join(err,
			fmt.Errorf("the reference of the delayed or transactional batch at offset %d is not in the index: %w",
				p.Base, raftlog.ErrCorrupt))
	}
	return rd.resolveHidden(p, state.HiddenKey{Due: r.Due, At: r.Body})
}

// resolveHidden finds the location of a hidden batch's bytes.
func (rd *Reader) resolveHidden(p *batchLocation, k state.HiddenKey) error {
	missing := func(description string) error {
		return fmt.Errorf("delayed or transactional batch at offset %d: its %s is not in the index: %w", p.Base,
			description, raftlog.ErrCorrupt)
	}
	leaf, ok := rd.index.LeafAt(message.Position(k.At).Index())
	if !ok {
		return missing("segment")
	}
	row, ok, err := leaf.Hidden(k)
	if err != nil || !ok || int(row.Count) != p.Count {
		return errors.Join(err, missing("location"))
	}
	p.sequence = leaf.Sequence()
	p.Offset = row.Offset
	p.Size = int(row.Size)
	p.queue = row.Queue
	if k.Due == state.PreparedDue {
		p.prepared = message.Position(k.At)
	} else {
		p.due, p.origin = k.Due, message.Position(k.At)
	}
	return nil
}

// loader reads batches that were picked for one view of a queue.
type loader struct {
	rd      *Reader
	view    *View
	records bool         // see Options
	whole   bool         // also return the append commands
	memory  *readBuffers // pooled memory; if nil, buffers are allocated and never reused

	// Cached log time of the entries [timeFrom, timeEnd) of a segment. Adjacent batches often share it.
	time              int64
	segment           uint64
	timeFrom, timeEnd uint64

	spare []byte // unused buffer space for copyOf
}

// load reads and verifies batches. On an error, it returns the batches before it, or the error if there are none.
func (l *loader) load(ctx context.Context, locations []batchLocation) ([]Found, error) {
	for i := range locations {
		if err := l.rd.resolve(&locations[i]); err != nil {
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
			n = l.rd.together(locations)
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
	kept, _ := l.rd.decoder.decoded.get(message.NewPosition(p.Index, p.Ordinal))
	if kept == nil || len(kept.records) != p.Count {
		return nil
	}
	return kept
}

// load reads one batch.
func (rd *Reader) load(ctx context.Context, v *View, p batchLocation) (Found, error) {
	l := loader{rd: rd, view: v}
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
func (rd *Reader) together(locations []batchLocation) int {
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
		if gap < 0 || gap > gapBytes || next-begin > rd.readAheadBytes ||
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

// copyChunkBytes is the allocation unit for batches copied from compacted files, most of which are small.
const copyChunkBytes = 64 << 10

// copyOf copies bytes that are valid only during a scan.
func (l *loader) copyOf(b []byte) []byte {
	if len(b) > len(l.spare) {
		l.spare = l.buffer(len(b))
		if l.memory != nil && len(b) < copyChunkBytes {
			l.spare = l.buffer(copyChunkBytes)
		}
	}
	own := l.spare[:len(b):len(b)]
	l.spare = l.spare[len(b):]
	copy(own, b)
	return own
}

// loadTogether reads adjacent locations and appends their batches to out.
func (l *loader) loadTogether(ctx context.Context, locations []batchLocation, out []Found) ([]Found, error) {
	first, last := &locations[0], &locations[len(locations)-1]
	span := raftlog.Location{
		Segment: first.sequence, Offset: first.Offset, Length: last.Offset + uint32(last.Size) - first.Offset,
	}
	buf := l.buffer(int(span.Length))
	if err := l.rd.log.ReadAt(ctx, span, 0, buf); err != nil {
		return out, fmt.Errorf("read %d bytes at %d of segment %d: %w", span.Length, span.Offset, span.Segment, err)
	}
	l.rd.counters.reads.Inc()
	l.rd.counters.readBytes.Add(float64(span.Length))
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
	v := l.view
	cmd, err := state.ReadAppend(b)
	if err != nil {
		return out, l.rd.corrupt(p, "the command's head does not match its checksum")
	}
	if cmd.Queue != v.Key && (p.prepared == 0 || p.queue == v.ID) {
		return out, l.rd.corrupt(p, "it holds a batch of queue "+cmd.Queue.String())
	}
	if reason := state.Corruption(cmd.Batch, p.Count); reason != "" {
		return out, l.rd.corrupt(p, reason)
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
	f.Queue, f.OriginalQueue = l.view.Key, original
	f.BaseOffset = message.Offset(p.Base)
	f.Count = p.Count
	f.Size = p.Size
	f.Position = message.NewPosition(p.Index, p.Ordinal)
	f.Time = time
	f.Term = l.view.Leaderships.At(p.Index).Term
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
		return raftlog.ErrCorrupt
	}
	return err
}

// corrupt reports a batch that failed its checksum to the log, which does not verify what ReadAt returns.
func (rd *Reader) corrupt(p *batchLocation, reason string) error {
	rd.counters.corrupt.Inc()
	err := &state.CorruptError{File: rd.log.SegmentFile(p.sequence), Position: int64(p.Offset), Reason: reason}
	return rd.log.ReportCorruption(err.File, err)
}

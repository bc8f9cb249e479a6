package packs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
)

// A merged pack holds the live commands of several adjacent segments. They are sorted by Command.Order in runs of
// runBytes, so that related commands can be read sequentially. The table locates a command by its original position in
// its segment.
const (
	mergedMagic   = "DUOLOGMP"
	mergedVersion = 1

	mergedCommand = 60 // size of a command header
	mergedRow     = 24

	// Overhead is the per-command overhead in a merged pack, in bytes.
	Overhead      = mergedCommand + mergedRow
	mergedNote    = 24 // size of the note's header, before the segment list
	mergedSegment = 64
	runBytes      = 32 << 20
)

// merged is a published merged pack.
type merged struct {
	*sealed.Content
	from, to uint64 // it replaces the packs of all these segments, including those with no live commands
	infos    []Info
	page     atomic.Pointer[mergedPage] // the last page read; sequential readers find most rows there
}

type mergedPage struct {
	number int64
	rows   []byte
}

// mergedEntry is a command's entry in the table of a merged pack.
type mergedEntry struct {
	segment        uint32 // sequence number relative to from
	offset, length uint32
	entry          uint32 // index relative to the segment's first entry
	at             uint64
}

func (p *mergedEntry) append(b []byte) []byte {
	b = le.AppendUint32(le.AppendUint32(b, p.segment), p.offset)
	return le.AppendUint64(le.AppendUint32(le.AppendUint32(b, p.length), p.entry), p.at)
}

func getMergedEntry(b []byte) mergedEntry {
	return mergedEntry{le.Uint32(b), le.Uint32(b[4:]), le.Uint32(b[8:]), le.Uint32(b[12:]), le.Uint64(b[16:])}
}

func (p *mergedEntry) end() int64 { return int64(p.offset) + int64(p.length) }

// encodeMerged appends the command's header to b.
func (c *Command) encodeMerged(b []byte, seed uint32) []byte {
	at := len(b)
	b = le.AppendUint16(append(b, 0, 0, 0, 0, c.Kind, c.Version), uint16(c.Head))
	for _, v := range []uint64{c.Segment, c.Index, c.Term, uint64(c.Time)} {
		b = le.AppendUint64(b, v)
	}
	b = le.AppendUint32(le.AppendUint32(le.AppendUint32(b, c.Offset), c.Note), uint32(len(c.Bytes)))
	b = le.AppendUint64(b, c.Order)
	le.PutUint32(b[at:], crc32c.Update(crc32c.Update(seed, b[at+4:]), c.Bytes))
	return b
}

func (c *Command) decodeMerged(b []byte) {
	c.Kind = b[4]
	c.Version = b[5]
	c.Head = int(le.Uint16(b[6:]))
	c.Segment = le.Uint64(b[8:])
	c.Index = le.Uint64(b[16:])
	c.Term = le.Uint64(b[24:])
	c.Time = int64(le.Uint64(b[32:]))
	c.Offset = le.Uint32(b[40:])
	c.Note = le.Uint32(b[44:])
	c.Order = le.Uint64(b[52:])
	c.Bytes = b[mergedCommand:]
}

// note encodes the list of segments that the pack replaces.
func (m *merged) note() []byte {
	b := le.AppendUint64(le.AppendUint64(le.AppendUint64(nil, mergedVersion), m.from), m.to)
	for _, i := range m.infos {
		for _, v := range []uint64{i.Sequence, i.First, i.Last, uint64(i.FirstTime), uint64(i.LastTime), i.Commands,
			uint64(i.Bytes), uint64(i.Kept)} {
			b = le.AppendUint64(b, v)
		}
	}
	return b
}

func newMerged(c *sealed.Content) (*merged, error) {
	b := c.Note
	if len(b) < mergedNote || (len(b)-mergedNote)%mergedSegment != 0 || c.RowBytes != mergedRow {
		return nil, c.Corrupt("invalid note size %d", len(b))
	}
	if v := le.Uint64(b); v != mergedVersion {
		return nil, c.Corrupt("unknown format version %d", v)
	}
	m := &merged{Content: c, from: le.Uint64(b[8:]), to: le.Uint64(b[16:])}
	next, commands := m.from, uint64(0)
	for b = b[mergedNote:]; len(b) > 0; b = b[mergedSegment:] {
		v := func(i int) uint64 { return le.Uint64(b[8*i:]) }
		i := Info{
			Sequence: v(0), First: v(1), Last: v(2), FirstTime: int64(v(3)), LastTime: int64(v(4)), Commands: v(5),
			Bytes: int64(v(6)), Kept: int64(v(7)),
			Merged: c.Number,
		}
		if i.Sequence < next || i.Sequence > m.to || i.Sequence-m.from > math.MaxUint32 {
			return nil, c.Corrupt("segment %d is out of order or outside the range %d to %d", i.Sequence, m.from, m.to)
		}
		next, commands = i.Sequence+1, commands+i.Commands
		m.infos = append(m.infos, i)
	}
	if commands != uint64(c.Rows) {
		return nil, c.Corrupt("segments have %d commands, but the table has %d", commands, c.Rows)
	}
	return m, nil
}

// mergeWriter writes a merged pack.
type mergeWriter struct {
	out      *sealed.Writer
	pack     *merged
	info     int // index in pack.infos of the last command's segment
	run      []pendingCommand
	buffered int // bytes of the commands in run
	entries  []mergedEntry
	header   []byte
}

// pendingCommand is a command of the run being buffered.
type pendingCommand struct {
	Command
	mergedEntry
}

// add adds a command. Commands must be added in order of segment and offset.
func (w *mergeWriter) add(c *Command) error {
	infos := w.pack.infos
	for w.info < len(infos)-1 && infos[w.info].Sequence < c.Segment {
		w.info++
	}
	info := &infos[w.info]
	if info.Sequence != c.Segment || c.Index < info.First || c.Index > info.Last ||
		c.Index-info.First > math.MaxUint32 {
		return fmt.Errorf("command of entry %d in segment %d is out of order", c.Index, c.Segment)
	}
	info.Commands++
	info.Bytes += int64(mergedCommand + mergedRow + len(c.Bytes))
	info.Kept += int64(len(c.Bytes))
	if w.buffered+len(c.Bytes) > runBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	kept := pendingCommand{
		*c, mergedEntry{
			segment: uint32(c.Segment - w.pack.from), offset: c.Offset, length: uint32(len(c.Bytes)),
			entry: uint32(c.Index - info.First),
		},
	}
	kept.Bytes = slices.Clone(c.Bytes)
	w.buffered += len(c.Bytes)
	w.run = append(w.run, kept)
	return nil
}

// flush sorts and writes a run.
func (w *mergeWriter) flush() error {
	slices.SortStableFunc(w.run, func(a, b pendingCommand) int { return cmp.Compare(a.Order, b.Order) })
	for i := range w.run {
		c := &w.run[i]
		c.at = uint64(w.out.Bytes())
		w.entries = append(w.entries, c.mergedEntry)
		w.header = c.encodeMerged(w.header[:0], w.out.Seed())
		_, _ = w.out.Write(w.header) // the next Write returns any error
		if _, err := w.out.Write(c.Bytes); err != nil {
			return err
		}
	}
	clear(w.run)
	w.run, w.buffered = w.run[:0], 0
	return nil
}

func (w *mergeWriter) finish(publish func() error) error {
	err := w.flush()
	if err == nil {
		err = publish()
	}
	if err != nil {
		return errors.Join(err, w.out.Abort())
	}
	slices.SortFunc(w.entries, func(a, b mergedEntry) int { // a command may be empty
		return cmp.Or(cmp.Compare(a.segment, b.segment), cmp.Compare(a.offset, b.offset),
			cmp.Compare(a.length, b.length))
	})
	rows := make([]byte, 0, len(w.entries)*mergedRow)
	for i := range w.entries {
		if i > 0 && w.entries[i-1].segment == w.entries[i].segment &&
			w.entries[i-1].end() > int64(w.entries[i].offset) {
			return errors.Join(fmt.Errorf("two commands overlap at segment offset %d", w.entries[i].offset),
				w.out.Abort())
		}
		rows = w.entries[i].append(rows)
	}
	w.pack.Content, err = w.out.SealTable(mergedRow, rows, func([]byte, []byte) {}, w.pack.note(), 0)
	return err
}

// Merge writes one pack for several adjacent segments from the commands that fill adds. It replaces all packs from the
// first to the last of those segments. publish is as in Write. If nothing is added, no pack is written.
func (s *Set) Merge(infos []Info, fill func(add func(*Command) error) error, publish func() error) error {
	if s.pinned() {
		return ErrPinned
	}
	out, err := s.files.Create(mergedMagic)
	if err != nil {
		return err
	}
	m := &merged{from: infos[0].Sequence, to: infos[len(infos)-1].Sequence, infos: slices.Clone(infos)}
	for i := range m.infos {
		m.infos[i] = Info{
			Sequence: infos[i].Sequence, First: infos[i].First, Last: infos[i].Last, FirstTime: infos[i].FirstTime,
			LastTime: infos[i].LastTime,
			Merged:   out.Number(),
		}
	}
	w := mergeWriter{out: out, pack: m}
	if err := fill(w.add); err != nil {
		return errors.Join(err, out.Abort())
	}
	m.infos = slices.DeleteFunc(m.infos, func(i Info) bool { return i.Commands == 0 })
	if len(m.infos) == 0 {
		if err := errors.Join(out.Abort(), publish()); err != nil {
			return err
		}
		return s.replace(m)
	}
	if err := w.finish(publish); err != nil {
		return err
	}
	return s.replace(m)
}

// replace activates a merged pack and removes the packs that it replaces.
func (s *Set) replace(m *merged) error {
	old, err := s.activate(m)
	return errors.Join(s.files.Remove(old...), err) // without mu: Remove syncs the log, which must not block readers
}

// activate activates a merged pack and returns the merged packs that it replaces.
func (s *Set) activate(m *merged) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	within := func(i Info) bool { return m.from <= i.Sequence && i.Sequence <= m.to }
	for _, p := range s.packs {
		if within(p) && s.mergedBySegment[p.Sequence] == nil {
			s.forget(p.Sequence)
			s.stale = append(s.stale, p.Sequence)
		}
	}
	s.packs = slices.DeleteFunc(s.packs, within)
	maps.DeleteFunc(s.mergedBySegment, func(sequence uint64, _ *merged) bool {
		return m.from <= sequence && sequence <= m.to
	})
	for _, i := range m.infos {
		s.mergedBySegment[i.Sequence] = m
	}
	s.packs = append(s.packs, m.infos...)
	slices.SortFunc(s.packs, func(a, b Info) int { return cmp.Compare(a.Sequence, b.Sequence) })
	used := map[string]bool{}
	for _, pack := range s.mergedBySegment {
		used[pack.Name] = true
	}
	// During Open, newer merged packs have not been loaded yet.
	old := slices.DeleteFunc(s.files.Names(), func(name string) bool {
		return used[name] || m.Content != nil && name > m.Name
	})
	s.handles.Forget(old...)
	return old, s.sweep()
}

// sweep removes single packs that a merged one has replaced. The caller holds mu.
func (s *Set) sweep() error {
	if len(s.stale) == 0 || s.pins > 0 {
		return nil
	}
	for len(s.stale) > 0 {
		if err := s.fs.Remove(path.Join(s.dir, fileName(s.stale[0]))); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		s.stale = s.stale[1:]
	}
	return s.fs.SyncDir(s.dir)
}

// mergedHandle is a merged pack that is open for one read.
type mergedHandle struct {
	*sealed.Handle
	pack *merged
	ctx  context.Context
}

func (h mergedHandle) row(i int64) (mergedEntry, error) {
	number := i / h.PerPage()
	page := h.pack.page.Load()
	if page == nil || page.number != number {
		rows, err := h.Page(h.ctx, number)
		if err != nil {
			return mergedEntry{}, err
		}
		page = &mergedPage{number, rows}
		h.pack.page.Store(page)
	}
	return getMergedEntry(page.rows[i%h.PerPage()*mergedRow:]), nil
}

// search returns the first row for which before is false.
func (h mergedHandle) search(before func(*mergedEntry) bool) (int64, error) {
	page := int64(sort.Search(int(h.Pages()), func(i int) bool {
		p := getMergedEntry(h.Summary[i*mergedRow:])
		return !before(&p)
	})) - 1
	if page < 0 {
		return 0, nil
	}
	first := page * h.PerPage()
	var failed error
	n := sort.Search(int(min(h.PerPage(), h.Rows-first)), func(i int) bool {
		p, err := h.row(first + int64(i))
		failed = errors.Join(failed, err)
		return !before(&p)
	})
	return first + int64(n), failed
}

// readAt implements Set.ReadAt.
func (h mergedHandle) readAt(sequence uint64, offset int64, buf []byte) error {
	segment, end := uint32(sequence-h.pack.from), offset+int64(len(buf))
	i, err := h.search(func(p *mergedEntry) bool {
		return p.segment < segment || p.segment == segment && p.end() <= offset
	})
	if err != nil {
		return err
	}
	found := false
	clear(buf)
	for ; i < h.Rows; i++ {
		p, err := h.row(i)
		if err != nil {
			return err
		}
		if p.segment != segment || int64(p.offset) >= end {
			break
		}
		begin, stop := max(int64(p.offset), offset), min(p.end(), end)
		if begin >= stop {
			continue
		}
		found = true
		if err := h.ReadSequential(h.ctx, buf[begin-offset:stop-offset],
			int64(p.at)+mergedCommand+begin-int64(p.offset)); err != nil {
			return err
		}
	}
	if !found {
		return fmt.Errorf("bytes %d to %d of segment %d: %w", offset, end, sequence, ErrMissing)
	}
	return nil
}

// scan implements Set.Scan.
func (h mergedHandle) scan(info Info, from, to uint64, visit func(*Command) error) error {
	if from > info.Last || to < info.First {
		return nil
	}
	segment, first := uint32(info.Sequence-h.pack.from), uint32(max(from, info.First)-info.First)
	i, err := h.search(func(p *mergedEntry) bool {
		return p.segment < segment || p.segment == segment && p.entry < first
	})
	if err != nil {
		return err
	}
	var buf []byte
	for ; i < h.Rows; i++ {
		p, err := h.row(i)
		if err != nil {
			return err
		}
		if p.segment != segment || info.First+uint64(p.entry) > to {
			return nil
		}
		buf = slices.Grow(buf[:0], mergedCommand+int(p.length))[:mergedCommand+
			int(p.length)]
		if int64(p.at)+int64(len(buf)) > h.Body {
			return h.Corrupt("command at byte %d has invalid length %d", p.at, p.length)
		}
		c, err := h.command(buf, int64(p.at))
		if err != nil {
			return err
		}
		if c.Segment != info.Sequence || c.Offset != p.offset || c.Index != info.First+uint64(p.entry) {
			return h.Corrupt("table does not match the command at byte %d", p.at)
		}
		if err := visit(&c); err != nil {
			return err
		}
	}
	return nil
}

// command reads and verifies a whole command of len(buf) bytes.
func (h mergedHandle) command(buf []byte, at int64) (c Command, err error) {
	if err := h.ReadSequential(h.ctx, buf, at); err != nil {
		return c, err
	}
	if int(le.Uint32(buf[48:])) != len(buf)-mergedCommand || crc32c.Update(h.Seed, buf[4:]) != le.Uint32(buf) {
		return c, h.Corrupt("checksum mismatch in command at byte %d", at)
	}
	c.decodeMerged(buf)
	if c.Head > len(c.Bytes) {
		return c, h.Corrupt("command at byte %d has invalid head length %d", at, c.Head)
	}
	return c, nil
}

// withMerged calls do with the merged pack of a segment, if it has one.
func (s *Set) withMerged(ctx context.Context, sequence uint64, do func(h mergedHandle, info Info) error) (bool, error) {
	s.mu.Lock()
	m := s.mergedBySegment[sequence]
	s.mu.Unlock()
	if m == nil {
		return false, nil
	}
	open, err := s.handles.Acquire(ctx, m.Content)
	if errors.Is(err, vfs.ErrNotExist) && s.replaced(sequence, m) {
		return s.withMerged(ctx, sequence, do)
	}
	if err != nil {
		return true, err
	}
	defer s.handles.Release(open)
	i := slices.IndexFunc(m.infos, func(i Info) bool { return i.Sequence == sequence })
	return true, do(mergedHandle{open, m, ctx}, m.infos[i])
}

func (s *Set) replaced(sequence uint64, m *merged) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mergedBySegment[sequence] != m
}

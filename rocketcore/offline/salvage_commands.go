package offline

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// The checkpoint contains the effects of an applied entry, so readers need the entry only for the batches that it
// stored and delivered, which the index also records. A corrupt entry is therefore rebuilt from its index rows: intact
// batches keep their locations, the others become placeholders of the same size, and all other commands are dropped. An
// index rebuilt from the result has the same rows.

// row is the index data of one batch of an entry.
type row struct {
	index.Entry
	queue  uint64
	hidden *index.Hidden // if the batch got no offsets from this entry
	ref    *index.Ref    // if it was stored before
	ending *index.Ending // if it is a control batch
}

func (r *row) end() uint32 { return r.Offset + uint32(r.Size) }

// segmentRows is the index of one segment.
type segmentRows struct {
	sequence    uint64
	first, last uint64           // the entries that it covers
	entries     map[uint64][]row // each in order of positions
	moments     []index.Moment
}

// rowsOf loads the index of a segment from its sidecar or from the checkpoint; nil if neither has it.
func (s *salvager) rowsOf(sequence uint64) *segmentRows {
	if s.rows == nil || s.rows.sequence != sequence {
		s.rows = s.loadRows(sequence)
	}
	if s.rows.last == 0 {
		return nil
	}
	return s.rows
}

func (s *salvager) loadRows(sequence uint64) *segmentRows {
	g, byPosition := &segmentRows{sequence: sequence, entries: map[uint64][]row{}}, map[uint64]*row{}
	at := func(position uint64) *row {
		if byPosition[position] == nil {
			byPosition[position] = &row{}
		}
		return byPosition[position]
	}
	in := index.Inspector{
		Header: func(h index.Header) { g.first, g.last = h.First, h.Last },
		Entry: func(run index.Run, e index.Entry) {
			r := at(e.At())
			r.Entry, r.queue = e, run.Queue
		},
		Moment: func(m index.Moment) { g.moments = append(g.moments, m) },
		Ref:    func(ref index.Ref) { at(ref.At).ref = &ref },
		Ending: func(e index.Ending) { at(e.At).ending = &e },
		Hidden: func(h index.Hidden) {
			p := message.Position(h.At)
			*at(h.At) = row{queue: h.Queue, hidden: &h, Entry: index.Entry{
				Count: int(h.Count), Offset: h.Offset, Size: int(h.Size), Index: p.Index(), Ordinal: p.Ordinal(),
				Tag:    h.Tag,
				HasTag: h.HasTag,
			}}
		},
	}
	if !s.indexIsCurrent() || index.Inspect(s.fs, path.Join(s.dir, "index"), s.id.UID, index.Name{Number: sequence},
		in) != nil {
		m := s.pieces[sequence]
		if m == nil {
			return &segmentRows{sequence: sequence}
		}
		clear(byPosition)
		g.first = m.From()
		g.last = s.covered
		g.moments = nil
		m.Inspect(in)
	}
	for _, position := range slices.Sorted(maps.Keys(byPosition)) {
		r := byPosition[position]
		g.entries[r.Index] = append(g.entries[r.Index], *r)
	}
	return g
}

// Rebuild reconstructs the commands of a corrupt entry in a segment.
func (s *salvager) Rebuild(sequence uint64, entry raftlog.Index, segment []byte) (logoffline.RebuiltEntry, bool) {
	g := s.rowsOf(sequence)
	if g == nil || uint64(entry) < g.first || uint64(entry) > g.last {
		return logoffline.RebuiltEntry{}, uint64(entry) <= s.covered && s.state.Queues.Len() == 0 // no batch is needed
	}
	stored := func(r *row) []byte { return segment[min(int(r.Offset), len(segment)):min(int(r.end()), len(segment))] }
	if uint64(entry) > s.covered {
		s.firstRebuilt = cmp.Or(s.firstRebuilt, uint64(entry))
		s.learnQueues(g, stored)
		for _, r := range g.entries[uint64(entry)] {
			if _, known := s.keys[r.queue]; !known {
				return logoffline.RebuiltEntry{}, false
			}
		}
	}
	return s.rebuild(g, g.entries[uint64(entry)], false, stored), true
}

// RebuildPack reconstructs commands for the rows that no intact command of a pack accounts for.
func (s *salvager) RebuildPack(p *logoffline.CorruptPack) (entries []logoffline.RebuiltEntry, err error) {
	g := s.rowsOf(p.Sequence)
	if g != nil && p.Guessed && s.pieces[p.Sequence] == nil {
		p.First, p.Last = raftlog.Index(g.first), raftlog.Index(g.last)
	}
	if len(p.Corrupt) == 0 && !p.Incomplete {
		return nil, nil
	}
	if g == nil {
		return nil, fmt.Errorf("the index of segment %d is also corrupt or missing", p.Sequence)
	}
	intact := map[uint64]bool{}
	for i := range p.Intact {
		for b := range state.Batches(&p.Intact[i]) {
			intact[uint64(b.At)] = true
		}
	}
	// find returns the corrupt command that a row belongs to.
	find := func(r *row) int {
		return slices.IndexFunc(p.Corrupt, func(c logoffline.CorruptCommand) bool {
			contains := c.Offset <= r.Offset && r.end() <= c.Offset+uint32(len(c.Bytes))
			return uint64(c.Index) == r.Index && (r.Refers || contains)
		})
	}
	for _, entry := range slices.Sorted(maps.Keys(g.entries)) {
		// A sidecar may be older than its pack, and have rows of batches that were not kept.
		rows := slices.DeleteFunc(slices.Clone(g.entries[entry]), func(r row) bool {
			obsoleteReference := r.Refers && !s.kept(&r)
			if intact[r.At()] || obsoleteReference {
				return true
			}
			mayBeMissing := p.Incomplete && s.kept(&r)
			return find(&r) < 0 && !mayBeMissing
		})
		if len(rows) == 0 {
			continue
		}
		p.First, p.Last = min(cmp.Or(p.First, math.MaxUint64), raftlog.Index(entry)), max(p.Last, raftlog.Index(entry))
		entries = append(entries, s.rebuild(g, rows, true, func(r *row) []byte {
			if i := find(r); i >= 0 {
				return p.Corrupt[i].Bytes[r.Offset-p.Corrupt[i].Offset:][:r.Size]
			}
			return nil
		}))
	}
	return entries, nil
}

// learnQueues reads the queues that the checkpoint lacks from intact batches of a segment.
func (s *salvager) learnQueues(g *segmentRows, stored func(*row) []byte) {
	for _, rows := range g.entries {
		for i := range rows {
			r := &rows[i]
			if _, known := s.keys[r.queue]; known || r.Refers || r.queue < s.state.NextQueue {
				continue
			}
			if a, err := state.ReadAppend(stored(r)); err == nil {
				s.keys[r.queue] = a.Queue
			}
		}
	}
}

// kept reports whether a row's batch may still be needed.
func (s *salvager) kept(r *row) bool {
	if r.hidden != nil {
		return true
	}
	q := s.state.Queues.Get(s.keys[r.queue])
	return q != nil && q.ID == r.queue && r.End() > int64(q.LocalStart())
}

// rebuild builds commands for rows of one entry. stored returns the bytes at a row's location.
func (s *salvager) rebuild(
	g *segmentRows, rows []row, packed bool, stored func(*row) []byte,
) (e logoffline.RebuiltEntry) {
	if len(rows) == 0 {
		return e
	}
	e.Index, e.Term = raftlog.Index(rows[0].Index), s.state.Leaderships.At(rows[0].Index).Term
	if i := sort.Search(len(g.moments), func(i int) bool { return g.moments[i].Index > rows[0].Index }); i > 0 {
		e.Time = g.moments[i-1].Time
	}
	for next := 0; len(rows) > 0; {
		if skipped := rows[0].Ordinal - next; skipped > 0 && !packed {
			skip := &state.Skip{Records: uint32(skipped)}
			e.Commands = append(e.Commands, logoffline.RebuiltCommand{Encode: fixed(skip)})
		}
		n := 1
		for n < len(rows) && sameCommand(&rows[n-1], &rows[n]) {
			n++
		}
		c := logoffline.RebuiltCommand{Note: uint32(rows[0].Ordinal)}
		if rows[0].Refers {
			c.Encode = s.delivery(rows[:n])
		} else {
			c.End = rows[n-1].end()
			c.Encode = s.storage(rows[:n], e.Time, stored)
		}
		e.Commands = append(e.Commands, c)
		next, rows = rows[n-1].Ordinal+rows[n-1].Count, rows[n:]
	}
	return e
}

// sameCommand reports whether two consecutive rows belong to one command. Appends are contiguous only within a command.
func sameCommand(a, b *row) bool {
	if a.Refers != b.Refers || a.Ordinal+a.Count != b.Ordinal {
		return false
	}
	if a.Refers {
		return (a.ref.Due == state.PreparedDue) == (b.ref.Due == state.PreparedDue)
	}
	return a.end() == b.Offset
}

func fixed(c state.Command) func(int) raftlog.Command {
	return func(int) raftlog.Command { return state.Propose(c) }
}

// delivery builds the shortest command that delivers hidden batches.
func (s *salvager) delivery(rows []row) func(int) raftlog.Command {
	var queues []state.QueueID
	var batches []state.HiddenBatch
	for _, r := range rows {
		q := state.QueueID{Key: s.keys[r.queue], ID: r.queue}
		if !slices.Contains(queues, q) {
			queues = append(queues, q)
		}
		batches = append(batches, state.HiddenBatch{
			Due: r.ref.Due, At: r.ref.Body, Queue: uint32(slices.Index(queues, q)), Count: uint32(r.Count),
			Size: uint32(r.Size), Tag: r.Tag, HasTag: r.HasTag,
		})
	}
	if rows[0].ref.Due == state.PreparedDue {
		return fixed(&state.Decide{Outcome: state.OutcomeCommit, Queues: queues, Batches: batches})
	}
	return fixed(&state.Recall{Deliver: true, Queues: queues, Batches: batches})
}

// storage builds the command for contiguous appends.
func (s *salvager) storage(rows []row, time int64, stored func(*row) []byte) func(int) raftlog.Command {
	appends := make([]state.Append, len(rows))
	var ending *index.Ending
	hidden, oneQueue := false, true
	for i := range rows {
		r := &rows[i]
		a, err := state.ReadAppend(stored(r))
		if err != nil || a.Bytes() != r.Size || state.Corruption(a.Batch, r.Count) != "" {
			a = s.replacement(r, s.keys[r.queue], time)
			if a.Lost {
				a.Batch.SetProducerID(state.UnknownProducer)
			}
		}
		appends[i] = a
		ending = cmp.Or(ending, r.ending)
		hidden = hidden || r.hidden != nil
		oneQueue = oneQueue && r.queue == rows[0].queue
	}
	switch first := rows[0]; {
	case first.Mirrored:
		return fixed(&state.Mirror{Append: appends[0]})
	case first.hidden != nil && first.hidden.Due == state.PreparedDue:
		return func(slack int) raftlog.Command {
			return state.Propose(&state.Prepare{Group: strings.Repeat("-", slack), Limit: math.MaxInt32,
				Append: appends[0]})
		}
	case ending != nil || !oneQueue:
		c := &state.EndTransaction{}
		if ending != nil {
			c.ProducerID, c.Commit = ending.Producer, !ending.Aborted
		}
		for i, r := range rows {
			c.Queues = append(c.Queues, state.EndedQueue{Begun: -1, Marker: appends[i]})
			if r.ending != nil {
				c.Queues[i].Begun = message.Offset(r.ending.First)
			}
		}
		return fixed(c)
	case hidden || len(rows) > 1:
		c := &state.Schedule{}
		for i, r := range rows {
			appends[i].Queue = s.keys[r.queue] // the same for all, even if the queue was deleted
			c.Parts = append(c.Parts, state.ScheduledPart{Append: appends[i]})
			if r.hidden != nil {
				c.Parts[i].Due, c.Parts[i].IDHash = r.hidden.Due, r.hidden.IDHash
			}
		}
		return fixed(c)
	}
	return fixed(&appends[0])
}

// replacement builds an append of the same size as a corrupt one. A control batch is recreated, because consumers need
// it to find the end of a transaction. Any other batch becomes a placeholder.
func (s *salvager) replacement(r *row, queue message.Queue, time int64) state.Append {
	a := state.Append{Queue: queue, Tag: r.Tag, HasTag: r.HasTag, Keyless: true}
	if r.Mirrored {
		a.Origin = &state.Origin{Base: message.Offset(r.Base), Span: r.Count, Begun: -1, Time: r.MaxTime, Epoch: -1}
		if r.ending != nil {
			a.Origin.Begun, a.Origin.Commit = message.Offset(r.ending.First), !r.ending.Aborted
		}
	}
	overhead := a.Bytes()
	if r.Mirrored && r.Size == overhead+message.BatchHeaderBytes {
		a.Batch = message.Gap(r.Count)
		return a
	}
	if e := r.ending; e != nil {
		a.Batch = message.Marker{ProducerID: e.Producer, Commit: !e.Aborted}.Batch(r.MaxTime)
		if a.Bytes() == r.Size {
			return a
		}
	}
	if r.hidden == nil {
		time = r.MaxTime
	}
	s.removed[message.Position(r.At())] = true
	a.Lost = true
	a.LogAppendTime = !r.Dated
	a.Batch = message.Blank(r.Size-overhead, r.Count, time)
	return a
}

// Sections lists the batches of an entry. The bytes of each command must be contiguous.
func (s *salvager) Sections(e *raftlog.Entry) (sections []logoffline.Section) {
	for b := range state.Batches(e) {
		if b.Append == nil {
			continue
		}
		batch := b.Append.Batch
		_, err := state.ReadAppend(bytesOf(e, b))
		length := uint32(len(batch) - message.CRCFrom)
		sections = append(sections, logoffline.Section{
			Location: raftlog.Location{Offset: b.Location.Offset + b.Location.Length - length, Length: length},
			CRC:      batch.CRC(),
			Intact:   err == nil && state.Corruption(batch, b.Count) == "",
			Header:   message.BatchHeaderBytes - message.CRCFrom,
		})
	}
	return sections
}

// bytesOf returns a copy of a batch's append command.
func bytesOf(e *raftlog.Entry, b *state.Batch) []byte {
	c := &e.Commands[b.Command]
	return slices.Concat(c.Head, c.Body)[b.Location.Offset-c.Location.Offset:][:b.Location.Length]
}

// Blank replaces the corrupt batches of an entry for which the index has no rows. Each placeholder keeps the producer
// and sequence of its batch, because the entry may be applied again.
func (s *salvager) Blank(e *raftlog.Entry) error {
	for b := range state.Batches(e) {
		if b.Append == nil || state.Corruption(b.Append.Batch, b.Count) == "" {
			continue
		}
		batch := b.Append.Batch
		if int(batch.LastOffsetDelta())+1 != b.Count {
			return errors.New("the number of records is corrupt")
		}
		r := row{Entry: b.Entry(e.Time), ending: b.Ends}
		a := s.replacement(&r, b.Queue, e.Time)
		a.Origin = b.Append.Origin
		if a.Lost {
			a.Batch.TakeProducer(batch)
		}
		c, with := &e.Commands[b.Command], append(a.Head(), a.Batch...)
		at := int(b.Location.Offset - c.Location.Offset)
		n := copy(c.Head[min(at, len(c.Head)):], with)
		copy(c.Body[max(at-len(c.Head), 0):], with[n:])
	}
	return nil
}

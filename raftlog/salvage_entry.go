package raftlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// KindPadding is the kind, in every machine, of the command that fills the space of commands that Salvage has dropped.
// Its version is 1 and its bytes are zeros.
const KindPadding = 127

// Section is a part of an entry that has a CRC-32C of its own.
type Section struct {
	Place  Place
	CRC    uint32 // as stored
	Intact bool
	// Header is how many of its first bytes Salvage may correct. The rest is data, which is never guessed.
	Header uint32
}

// RebuiltEntry is what a machine's index knows of an entry. Term and Time are 0 if it stored nothing.
type RebuiltEntry struct {
	Index    Index
	Term     Term
	Time     int64
	Commands []RebuiltCommand
}

// RebuiltCommand is a command that takes the place of a damaged one.
type RebuiltCommand struct {
	// End is the offset in the segment at which the command has to end; 0 if its place does not matter.
	End  uint32
	Note uint32 // for a pack
	// Encode may make the command longer by slack bytes, which are too few for padding.
	Encode func(slack int) Command
}

// DamagedPack is what a pack still has of one segment.
type DamagedPack struct {
	Sequence uint64
	Intact   []Entry
	Damaged  []DamagedCommand
	// Incomplete says that commands may be missing from both lists.
	Incomplete bool
	// First and Last are the segment's entries. The machine may correct them if Guessed is set.
	First, Last Index
	Guessed     bool
}

// DamagedCommand is a command of a pack that fails its checksum.
type DamagedCommand struct {
	Index  Index
	Offset uint32 // in the segment
	Bytes  []byte
}

// correctableBytes bounds the bytes among which a single wrong one is looked for. More extensive damage then passes
// for it with a probability below 2^-10, and only if it also lies outside every Section.
const correctableBytes = 16 << 10

// mendEntry returns the payload that replaces a damaged one.
func (s *salvage) mendEntry(h *segment.Hole) ([]byte, error) {
	if payload := s.correct(h); payload != nil {
		s.note("entry %d: one wrong byte outside the records is corrected from the checksum", h.Index)
		return payload, nil
	}
	if h.Index <= s.from.Index || h.Superseded {
		if payload, ok, err := s.rebuild(h); ok {
			s.rebuilt = true
			return payload, err
		}
		if payload, ok := s.blank(h); ok {
			return payload, nil
		}
		return nil, errors.New("the structure of the entry is corrupt, and so is the index of its segment")
	}
	// The entry will be applied, so the more of it stays the better. Machine.Entry checks that no offset moves.
	s.blanked = true
	if payload, ok := s.blank(h); ok {
		return payload, nil
	}
	if s.Machine == nil {
		return nil, errors.New(ErrUnknownEffect.Error()) // without the advice to truncate
	}
	if s.Truncate && !s.fellBack { // otherwise the machine's files may have records of later entries
		s.note("the log is truncated before entry %d: every later change is lost, and its offsets will be reused",
			h.Index)
		s.Machine.Truncate(h.Sequence)
		return nil, segment.ErrTruncate
	}
	payload, ok, err := s.rebuild(h)
	if !ok || err != nil {
		return nil, ErrUnknownEffect
	}
	s.note("entry %d is rebuilt from the index; offset commits and group changes in it are lost", h.Index)
	return payload, nil
}

// rebuild makes a payload from the machine's index, if that covers the entry.
func (s *salvage) rebuild(h *segment.Hole) (payload []byte, ok bool, err error) {
	var e RebuiltEntry
	if s.Machine != nil && !h.Superseded {
		if e, ok = s.Machine.Rebuild(h.Sequence, Index(h.Index), h.File); !ok {
			return nil, false, nil
		}
	}
	h.Type, h.Term = frameNormal, max(h.Term, uint64(e.Term))
	if h.Payload == nil {
		h.Time = max(h.Time, e.Time)
	}
	payload, err = layOut(h, e.Commands)
	return payload, true, err
}

// sections parses a payload for a hole. The entry shares its memory.
func (s *salvage) sections(h *segment.Hole, payload []byte) (e *Entry, sections []Section, ok bool) {
	if h.Type != frameNormal {
		return nil, nil, true
	}
	commands, err := parseCommands(nil, payload, Place{Segment: h.Sequence, Offset: uint32(h.Offset)})
	e = &Entry{Index: Index(h.Index), Term: Term(h.Term), Time: h.Time, Commands: commands}
	if err == nil && s.Machine != nil {
		sections = s.Machine.Sections(e)
	}
	return e, sections, err == nil
}

// correct returns the original payload if it differs from the damaged one in a single byte that is not data.
func (s *salvage) correct(h *segment.Hole) []byte {
	for at, mask := range crc32c.Corrections(0, h.Payload, h.Check) {
		payload := bytes.Clone(h.Payload)
		payload[at] ^= mask
		_, sections, ok := s.sections(h, payload)
		candidates, place := len(payload), uint32(h.Offset)+uint32(at)
		for _, c := range sections {
			data := place >= c.Place.Offset+c.Header && place < c.Place.Offset+c.Place.Length
			ok = ok && c.Intact && !data
			candidates -= int(c.Place.Length - c.Header)
		}
		if ok && candidates <= correctableBytes {
			return payload
		}
	}
	return nil
}

// blank replaces damaged sections, if they account for all of the damage: with their stored checksums in place of their
// bytes, the payload must match its own.
func (s *salvage) blank(h *segment.Hole) ([]byte, bool) {
	payload := bytes.Clone(h.Payload)
	e, sections, ok := s.sections(h, payload)
	if !ok || len(sections) == 0 {
		return nil, false
	}
	sum, at := uint32(0), uint32(0)
	for _, c := range sections {
		begin := c.Place.Offset - uint32(h.Offset)
		sum = crc32c.Combine(crc32c.Update(sum, payload[at:begin]), c.CRC, int(c.Place.Length))
		at = begin + c.Place.Length
	}
	if crc32c.Update(sum, payload[at:]) != h.Check {
		return nil, false
	}
	return payload, s.Machine.Blank(e) == nil
}

// layOut makes a payload in which each command ends where it has to.
func layOut(h *segment.Hole, commands []RebuiltCommand) ([]byte, error) {
	if len(commands) == 0 && h.Min == 0 {
		return nil, nil
	}
	payload := binary.LittleEndian.AppendUint64(nil, uint64(h.Time))
	pad := func(bytes int) {
		padding := Command{Kind: KindPadding, Version: 1, Body: make([]byte, bytes-commandHeader)}
		payload = append(putCommandHeader(payload, &padding), padding.Body...)
	}
	for _, rebuilt := range commands {
		c := rebuilt.Encode(0)
		slack := func() int { return int(rebuilt.End) - int(h.Offset) - len(payload) - commandHeader - c.Size() }
		if rebuilt.End > 0 {
			if slack() >= commandHeader {
				pad(slack())
			} else if slack() > 0 {
				c = rebuilt.Encode(slack())
			}
			if slack() != 0 {
				return nil, fmt.Errorf("a rebuilt command does not fit before byte %d", rebuilt.End)
			}
		}
		payload = append(append(putCommandHeader(payload, &c), c.Head...), c.Body...)
	}
	if len(payload) < h.Min && h.Max-len(payload) >= commandHeader {
		pad(h.Max - len(payload))
	}
	return payload, nil
}

// mendPack adds replacements for the commands that a pack has lost.
func (s *salvage) mendPack(r *packs.Remains) error {
	if s.Machine == nil {
		return errors.New("the log has a pack, but its machine makes none")
	}
	p := &DamagedPack{
		Sequence: r.Sequence, Incomplete: r.Incomplete, First: Index(r.First), Last: Index(r.Last), Guessed: r.Guessed,
	}
	for _, c := range r.Damaged {
		p.Damaged = append(p.Damaged, DamagedCommand{Index(c.Index), c.Offset, c.Bytes})
	}
	_ = entriesOf(func(visit func(*packs.Command) error) error { // neither function fails
		for i := range r.Commands {
			_ = visit(&r.Commands[i])
		}
		return nil
	}, func(e *Entry) error {
		p.Intact = append(p.Intact, *e)
		return nil
	})
	entries, err := s.Machine.RebuildPack(p)
	if err != nil {
		return err
	}
	r.First, r.Last = uint64(p.First), uint64(p.Last)
	for _, e := range entries {
		for _, rebuilt := range e.Commands {
			c := rebuilt.Encode(0)
			kept := packs.Command{
				Segment: r.Sequence, Index: uint64(e.Index), Term: uint64(e.Term), Time: e.Time, Note: rebuilt.Note,
				Kind: c.Kind, Version: c.Version, Head: len(c.Head), Bytes: slices.Concat(c.Head, c.Body),
			}
			if rebuilt.End > 0 {
				kept.Offset = rebuilt.End - uint32(c.Size())
			}
			r.Commands = append(r.Commands, kept)
			r.FirstTime, r.LastTime = min(cmp.Or(r.FirstTime, e.Time), e.Time), max(r.LastTime, e.Time)
		}
	}
	slices.SortStableFunc(r.Commands, func(a, b packs.Command) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Note, b.Note))
	})
	end := uint32(1)
	for i := range r.Commands { // a command whose place does not matter follows the one before
		c := &r.Commands[i]
		c.Offset = cmp.Or(c.Offset, end)
		end = c.Offset + uint32(len(c.Bytes))
	}
	return nil
}

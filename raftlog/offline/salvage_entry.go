package offline

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Section is a part of an entry that has its own CRC-32C.
type Section struct {
	Location segment.Location
	CRC      uint32 // as stored
	Intact   bool
	// Header is the number of leading bytes that Salvage may correct. The rest is user data, which is never guessed.
	Header uint32
}

// RebuiltEntry is an entry reconstructed from a machine's index. Term and Time are 0 if the entry stored nothing.
type RebuiltEntry struct {
	Index    entry.Index
	Term     entry.Term
	Time     int64
	Commands []RebuiltCommand
}

// RebuiltCommand is a command that replaces a corrupt one.
type RebuiltCommand struct {
	// End is the segment offset at which the command must end, or 0 if its location does not matter.
	End  uint32
	Note uint32 // for a pack
	// Encode returns the command. It may extend it by slack bytes, which are too few for a padding command.
	Encode func(slack int) entry.Command
}

// CorruptPack is the remaining content of one segment in a corrupt pack.
type CorruptPack struct {
	Sequence uint64
	Intact   []entry.Entry
	Corrupt  []CorruptCommand
	// Incomplete means that commands may be missing from both lists.
	Incomplete bool
	// First and Last are the segment's index range. The machine may correct them if Guessed is set.
	First, Last entry.Index
	Guessed     bool
}

// CorruptCommand is a command of a pack that fails its checksum.
type CorruptCommand struct {
	Index  entry.Index
	Offset uint32 // in the segment
	Bytes  []byte
}

// correctableBytes limits the range that is searched for a single wrong byte. More extensive corruption is then
// mistaken for one with a probability below 2^-10, and only if it also lies outside every Section.
const correctableBytes = 16 << 10

// repairEntry returns the payload that replaces a corrupt one.
func (s *salvage) repairEntry(h *segment.Hole) ([]byte, error) {
	if payload := s.correct(h); payload != nil {
		s.note("entry %d: corrected one wrong byte outside the records, using the checksum", h.Index)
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
		return nil, errors.New("the entry's structure and its segment's index are both corrupt")
	}
	// The entry will be applied, so keep as much of it as possible. Machine.Entry checks that no offset changes.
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

// rebuild builds a payload from the machine's index, if the index covers the entry.
func (s *salvage) rebuild(h *segment.Hole) (payload []byte, ok bool, err error) {
	var e RebuiltEntry
	if s.Machine != nil && !h.Superseded {
		if e, ok = s.Machine.Rebuild(h.Sequence, entry.Index(h.Index), h.File); !ok {
			return nil, false, nil
		}
	}
	h.Type, h.Term = entry.TypeNormal, max(h.Term, uint64(e.Term))
	if h.Payload == nil {
		h.Time = max(h.Time, e.Time)
	}
	payload, err = layOut(h, e.Commands)
	return payload, true, err
}

// sections parses a candidate payload for a hole. The returned entry aliases the payload.
func (s *salvage) sections(h *segment.Hole, payload []byte) (e *entry.Entry, sections []Section, ok bool) {
	if h.Type != entry.TypeNormal {
		return nil, nil, true
	}
	commands, err := entry.ParseCommands(nil, payload, segment.Location{Segment: h.Sequence, Offset: uint32(h.Offset)})
	e = &entry.Entry{Index: entry.Index(h.Index), Term: entry.Term(h.Term), Time: h.Time, Commands: commands}
	if err == nil && s.Machine != nil {
		sections = s.Machine.Sections(e)
	}
	return e, sections, err == nil
}

// correct returns the original payload if it differs from the corrupt one in a single byte that is not user data.
func (s *salvage) correct(h *segment.Hole) []byte {
	for at, mask := range crc32c.Corrections(0, h.Payload, h.Check) {
		payload := bytes.Clone(h.Payload)
		payload[at] ^= mask
		_, sections, ok := s.sections(h, payload)
		candidates, offset := len(payload), uint32(h.Offset)+uint32(at)
		for _, c := range sections {
			data := offset >= c.Location.Offset+c.Header && offset < c.Location.Offset+c.Location.Length
			ok = ok && c.Intact && !data
			candidates -= int(c.Location.Length - c.Header)
		}
		if ok && candidates <= correctableBytes {
			return payload
		}
	}
	return nil
}

// blank replaces the corrupt sections, provided that they account for all of the corruption: the payload's checksum,
// computed with the sections' stored checksums in place of their bytes, must match.
func (s *salvage) blank(h *segment.Hole) ([]byte, bool) {
	payload := bytes.Clone(h.Payload)
	e, sections, ok := s.sections(h, payload)
	if !ok || len(sections) == 0 {
		return nil, false
	}
	sum, at := uint32(0), uint32(0)
	for _, c := range sections {
		begin := c.Location.Offset - uint32(h.Offset)
		sum = crc32c.Combine(crc32c.Update(sum, payload[at:begin]), c.CRC, int(c.Location.Length))
		at = begin + c.Location.Length
	}
	if crc32c.Update(sum, payload[at:]) != h.Check {
		return nil, false
	}
	return payload, s.Machine.Blank(e) == nil
}

// layOut builds a payload in which each command ends at its required offset.
func layOut(h *segment.Hole, commands []RebuiltCommand) ([]byte, error) {
	if len(commands) == 0 && h.Min == 0 {
		return nil, nil
	}
	payload := binary.LittleEndian.AppendUint64(nil, uint64(h.Time))
	pad := func(bytes int) {
		zeros := make([]byte, bytes-entry.CommandHeaderBytes)
		padding := entry.Command{Kind: entry.KindPadding, Version: 1, Body: zeros}
		payload = append(entry.AppendCommandHeader(payload, &padding), padding.Body...)
	}
	for _, rebuilt := range commands {
		c := rebuilt.Encode(0)
		slack := func() int {
			return int(rebuilt.End) - int(h.Offset) - len(payload) - entry.CommandHeaderBytes - c.Size()
		}
		if rebuilt.End > 0 {
			if slack() >= entry.CommandHeaderBytes {
				pad(slack())
			} else if slack() > 0 {
				c = rebuilt.Encode(slack())
			}
			if slack() != 0 {
				return nil, fmt.Errorf("a rebuilt command does not fit before byte %d", rebuilt.End)
			}
		}
		payload = append(append(entry.AppendCommandHeader(payload, &c), c.Head...), c.Body...)
	}
	if len(payload) < h.Min && h.Max-len(payload) >= entry.CommandHeaderBytes {
		pad(h.Max - len(payload))
	}
	return payload, nil
}

// repairPack adds replacements for the commands that a pack has lost.
func (s *salvage) repairPack(r *packs.Recovered) error {
	if s.Machine == nil {
		return errors.New("log has a pack, but its state machine does not use packs")
	}
	p := &CorruptPack{
		Sequence: r.Sequence, Incomplete: r.Incomplete,
		First: entry.Index(r.First), Last: entry.Index(r.Last), Guessed: r.Guessed,
	}
	for _, c := range r.Corrupt {
		p.Corrupt = append(p.Corrupt, CorruptCommand{entry.Index(c.Index), c.Offset, c.Bytes})
	}
	_ = entry.FromPack(func(visit func(*packs.Command) error) error { // neither function fails
		for i := range r.Commands {
			_ = visit(&r.Commands[i])
		}
		return nil
	}, func(e *entry.Entry) error {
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
	for i := range r.Commands { // a command whose location does not matter follows the previous one
		c := &r.Commands[i]
		c.Offset = cmp.Or(c.Offset, end)
		end = c.Offset + uint32(len(c.Bytes))
	}
	return nil
}

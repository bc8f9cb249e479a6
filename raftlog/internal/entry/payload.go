package entry

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// An entry's payload is its log time (8 bytes, ms, little-endian) followed by commands. Each has a header: kind,
// version, head length (2 bytes), and length of head plus body (4 bytes). An entry without a payload is a leader's
// no-op. See docs/format/entry.md.
const (
	TimeBytes          = 8
	CommandHeaderBytes = 8
)

const (
	// KindPadding is the command kind that fills the space of commands dropped by a salvage.
	KindPadding = 127
	// FirstInternalKind is the first of the command kinds that are reserved for the log itself.
	FirstInternalKind = 128
)

// Entry types in frames.
const (
	TypeNormal     = 1
	TypeConfChange = 2 // a raftpb.ConfChangeV2
)

// ErrUndecodable means that a payload or a command cannot be decoded.
var ErrUndecodable = errors.New("cannot decode command")

// AppendCommandHeader appends the header of c to a payload.
func AppendCommandHeader(b []byte, c *Command) []byte {
	b = append(b, c.Kind, c.Version)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(c.Head)))
	return binary.LittleEndian.AppendUint32(b, uint32(c.Size()))
}

// PayloadTime returns the log time of a contiguous payload, or 0 for a no-op.
func PayloadTime(b []byte) int64 {
	if len(b) < TimeBytes {
		return 0
	}
	return int64(binary.LittleEndian.Uint64(b))
}

// ParseCommands splits a contiguous payload, stored at location, into commands and appends them to into.
func ParseCommands(into []Applied, b []byte, location segment.Location) ([]Applied, error) {
	if len(b) < TimeBytes {
		return into, fmt.Errorf("payload of %d bytes is too short for its timestamp: %w", len(b), ErrUndecodable)
	}
	for at := TimeBytes; at < len(b); {
		if len(b)-at < CommandHeaderBytes {
			return into, fmt.Errorf("command header at offset %d is truncated: %w", at, ErrUndecodable)
		}
		head := int(binary.LittleEndian.Uint16(b[at+2:]))
		length := int(binary.LittleEndian.Uint32(b[at+4:]))
		kind, version := b[at], b[at+1]
		at += CommandHeaderBytes
		if length < head || len(b)-at < length {
			return into, fmt.Errorf("command at offset %d has length %d, but only %d bytes remain: %w", at, length,
				len(b)-at, ErrUndecodable)
		}
		into = append(into, Applied{
			Kind: kind, Version: version,
			Head: b[at : at+head : at+head], Body: b[at+head : at+length : at+length],
			Location: segment.Location{
				Segment: location.Segment, Offset: location.Offset + uint32(at), Length: uint32(length),
			},
		})
		at += length
	}
	return into, nil
}

// FromPack groups the packed commands that scan visits into entries.
func FromPack(scan func(visit func(*packs.Command) error) error, fn func(*Entry) error) error {
	var e Entry
	flush := func() error {
		if len(e.Commands) == 0 {
			return nil
		}
		return fn(&e)
	}
	err := scan(func(c *packs.Command) error {
		if Index(c.Index) != e.Index {
			if err := flush(); err != nil {
				return err
			}
			e = Entry{Index: Index(c.Index), Term: Term(c.Term), Time: c.Time}
		}
		b := bytes.Clone(c.Bytes)
		e.Commands = append(e.Commands, Applied{
			Kind: c.Kind, Version: c.Version, Head: b[:c.Head:c.Head], Body: b[c.Head:], Packed: true, Note: c.Note,
			Location: segment.Location{Segment: c.Segment, Offset: c.Offset, Length: uint32(len(b))},
		})
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

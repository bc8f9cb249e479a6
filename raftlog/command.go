package raftlog

import (
	"encoding/binary"
	"fmt"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// An entry's payload is its log time (8 bytes, ms, little-endian) followed by commands. Each has a header of
// commandHeader bytes: kind, version, head length (2 bytes), and length of head plus body (4 bytes). An entry without a
// payload is a leader's no-op. See docs/format/entry.md.
const (
	timeBytes     = 8
	commandHeader = 8
)

// Command kinds from firstInternalKind up are reserved for the log itself.
const (
	firstInternalKind = 128
	kindHashCheck     = 128
)

// payload is an entry's bytes: prefix, then body. Only an entry with a single large command has a body.
type payload struct {
	prefix, body []byte
	crc          uint32
	time         int64
	memory       *memory.Block // one reference, held until the entry is applied; set if the memory is reused
	received     bool          // received from the leader, not proposed locally
}

// data returns the bytes that the raft library sees.
func (p *payload) data() []byte {
	if p.body != nil {
		return p.body
	}
	return p.prefix
}

func (p *payload) size() int { return len(p.prefix) + len(p.body) }

// gather returns the payload as the buffers that the segment writes.
func (p *payload) gather() [][]byte {
	if p.body == nil {
		return [][]byte{p.prefix}
	}
	return [][]byte{p.prefix, p.body}
}

func putCommandHeader(b []byte, c *Command) []byte {
	b = append(b, c.Kind, c.Version)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(c.Head)))
	return binary.LittleEndian.AppendUint32(b, uint32(c.Size()))
}

// bundle is the commands of one entry, with their tickets.
type bundle struct {
	term     uint64 // the entry's term; set once raft has assigned an index
	serial   uint64 // proposal order
	tickets  []*Ticket
	internal bool // an internal command of the log; it has no tickets
	payload  payload
}

// bundleLarge builds an entry from one large command without copying its body.
func bundleLarge(t *Ticket, now int64) *bundle {
	t.command.Memory.Hold()
	c := &t.command
	prefix := make([]byte, 0, timeBytes+commandHeader+len(c.Head))
	prefix = binary.LittleEndian.AppendUint64(prefix, uint64(now))
	prefix = putCommandHeader(prefix, c)
	prefix = append(prefix, c.Head...)
	return &bundle{tickets: []*Ticket{t}, payload: payload{
		prefix: prefix, body: c.Body, time: now,
		crc: crc32c.Combine(crc32c.Sum(prefix), t.bodyCRC, len(c.Body)), memory: c.Memory,
	}}
}

// bundleSmall builds an entry from small commands.
func bundleSmall(tickets []*Ticket, bytes int, now int64) *bundle {
	block := &memory.Block{}
	buf := block.Allocate(timeBytes + bytes)[:0]
	buf = binary.LittleEndian.AppendUint64(buf, uint64(now))
	for _, t := range tickets {
		buf = putCommandHeader(buf, &t.command)
		buf = append(buf, t.command.Head...)
		buf = append(buf, t.command.Body...)
	}
	return &bundle{tickets: tickets, payload: payload{prefix: buf, time: now, crc: crc32c.Sum(buf), memory: block}}
}

// payloadTime returns the log time of a contiguous payload, or 0 for a no-op.
func payloadTime(b []byte) int64 {
	if len(b) < timeBytes {
		return 0
	}
	return int64(binary.LittleEndian.Uint64(b))
}

// parseCommands splits a contiguous payload, stored at location, into commands and appends them to into.
func parseCommands(into []Applied, b []byte, location Location) ([]Applied, error) {
	if len(b) < timeBytes {
		return into, fmt.Errorf("payload of %d bytes is too short for its timestamp: %w", len(b), ErrUndecodable)
	}
	for at := timeBytes; at < len(b); {
		if len(b)-at < commandHeader {
			return into, fmt.Errorf("command header at offset %d is truncated: %w", at, ErrUndecodable)
		}
		head := int(binary.LittleEndian.Uint16(b[at+2:]))
		length := int(binary.LittleEndian.Uint32(b[at+4:]))
		kind, version := b[at], b[at+1]
		at += commandHeader
		if length < head || len(b)-at < length {
			return into, fmt.Errorf("command at offset %d has length %d, but only %d bytes remain: %w", at, length,
				len(b)-at, ErrUndecodable)
		}
		into = append(into, Applied{
			Kind: kind, Version: version,
			Head: b[at : at+head : at+head], Body: b[at+head : at+length : at+length],
			Location: Location{Segment: location.Segment, Offset: location.Offset + uint32(at), Length: uint32(length)},
		})
		at += length
	}
	return into, nil
}

// parse splits a payload, contiguous or not, into commands.
func (p *payload) parse(into []Applied, location Location) ([]Applied, error) {
	if p.body == nil {
		return parseCommands(into, p.prefix, location)
	}
	head := p.prefix[timeBytes+commandHeader:]
	return append(into, Applied{
		Kind: p.prefix[timeBytes], Version: p.prefix[timeBytes+1], Head: head, Body: p.body,
		Location: Location{
			Segment: location.Segment, Offset: location.Offset + timeBytes + commandHeader,
			Length: uint32(len(head) + len(p.body)),
		},
	}), nil
}

// decodeEntry parses the payload of e, stored at location, into an Entry that aliases its bytes; the commands are
// appended to into. Inspection tools use it to see the same Entry as Apply.
func decodeEntry(e *segment.Entry, location Location, into []Applied) (Entry, error) {
	out := Entry{Index: Index(e.Index), Term: Term(e.Term), Time: e.Time}
	var p payload
	switch len(e.Payload) {
	case 0:
		return out, nil
	case 2: // as built by bundleLarge
		p.body = e.Payload[1]
		fallthrough
	case 1:
		p.prefix = e.Payload[0]
	default:
		return out, fmt.Errorf("payload has %d parts: %w", len(e.Payload), ErrUndecodable)
	}
	var err error
	out.Commands, err = p.parse(into, location)
	return out, err
}

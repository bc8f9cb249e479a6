package raftlog

import (
	"encoding/binary"
	"fmt"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/segment"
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
	prefix := make([]byte, 0, entry.TimeBytes+entry.CommandHeaderBytes+len(c.Head))
	prefix = binary.LittleEndian.AppendUint64(prefix, uint64(now))
	prefix = entry.AppendCommandHeader(prefix, c)
	prefix = append(prefix, c.Head...)
	return &bundle{tickets: []*Ticket{t}, payload: payload{
		prefix: prefix, body: c.Body, time: now,
		crc: crc32c.Combine(crc32c.Sum(prefix), t.bodyCRC, len(c.Body)), memory: c.Memory,
	}}
}

// bundleSmall builds an entry from small commands.
func bundleSmall(tickets []*Ticket, bytes int, now int64) *bundle {
	block := &memory.Block{}
	buf := block.Allocate(entry.TimeBytes + bytes)[:0]
	buf = binary.LittleEndian.AppendUint64(buf, uint64(now))
	for _, t := range tickets {
		buf = entry.AppendCommandHeader(buf, &t.command)
		buf = append(buf, t.command.Head...)
		buf = append(buf, t.command.Body...)
	}
	return &bundle{tickets: tickets, payload: payload{prefix: buf, time: now, crc: crc32c.Sum(buf), memory: block}}
}

// parse splits a payload, contiguous or not, into commands.
func (p *payload) parse(into []Applied, location Location) ([]Applied, error) {
	if p.body == nil {
		return entry.ParseCommands(into, p.prefix, location)
	}
	head := p.prefix[entry.TimeBytes+entry.CommandHeaderBytes:]
	return append(into, Applied{
		Kind: p.prefix[entry.TimeBytes], Version: p.prefix[entry.TimeBytes+1], Head: head, Body: p.body,
		Location: Location{
			Segment: location.Segment, Offset: location.Offset + entry.TimeBytes + entry.CommandHeaderBytes,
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

// decodeMachineEntry decodes an entry that carries state machine commands, reusing the slice earlier. It returns false
// for other entries, which the applier skips too.
func decodeMachineEntry(s *segment.Entry, location Location, earlier []Applied) (Entry, bool) {
	if s.Type != entry.TypeNormal || s.Len() == 0 {
		return Entry{Commands: earlier}, false
	}
	e, err := decodeEntry(s, location, earlier[:0])
	return e, err == nil && len(e.Commands) > 0 && e.Commands[0].Kind < entry.FirstInternalKind
}

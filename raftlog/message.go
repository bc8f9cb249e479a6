package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/raftlog/internal/entry"
)

// Message is one message to another replica, as a list of buffers, so that entry bodies are not copied. A transport
// sends the buffers in order as one frame, and the receiver passes that frame to Step.
type Message struct {
	bufs [][]byte
	size int
	held []*memory.Block // memory that backs the entries
}

// Release allows the buffers' memory to be reused. It must be called at most once, when the buffers are no longer
// referenced. A transport that cannot tell when that is never calls it and leaves the buffers to the garbage collector.
func (m Message) Release() {
	for _, block := range m.held {
		block.Release()
	}
}

// Buffers returns the message's bytes, which must not be modified.
func (m Message) Buffers() [][]byte { return m.bufs }

// Size is the sum of the buffers' lengths.
func (m Message) Size() int { return m.size }

// Bulk reports whether the message carries log data or must follow a message that does. A log's bulk messages should
// keep their order, and other messages should not wait for them.
func (m Message) Bulk() bool {
	kind := raftpb.MessageType(m.bufs[0][2])
	return kind == raftpb.MsgApp || kind == raftpb.MsgSnap
}

// Sender returns the replica that sent an encoded message, or false if b is too short.
func Sender(b []byte) (ReplicaID, bool) {
	const at = 3 + 8
	if len(b) < at+8 {
		return 0, false
	}
	return ReplicaID(binary.LittleEndian.Uint64(b[at:])), true
}

// ErrBadMessage means that a peer's message cannot be decoded.
var ErrBadMessage = errors.New("invalid peer message")

// ErrOtherReplica is ErrBadMessage for a message addressed to another replica. A recreated replica receives messages
// for its predecessor until the membership is changed.
var ErrOtherReplica = fmt.Errorf("%w: addressed to another replica", ErrBadMessage)

// A message consists of: version (1 byte), flags, type, fixed fields (little-endian), the context and snapshot with
// their lengths, the entry headers, a CRC-32C of all of these, and the entry payloads. Each payload's checksum is in
// its entry header. See docs/format/message.md.
const (
	messageVersion  = 1
	messageFixed    = 3 + 8*9 + 4*3
	messageEntry    = 1 + 8 + 8 + 4 + 4
	flagReject      = 1
	maxPeerEntries  = 1 << 20
	maxInboxMessage = 64 << 20 // limit on the bytes of peer messages queued for the host
)

// encode encodes a raft message in this package's format. Pending entries of this leader are gathered from their parts.
func (h *host) encode(m *raftpb.Message) Message {
	le := binary.LittleEndian
	snap := []byte{}
	if m.Snapshot != nil && m.Snapshot.GetMetadata().GetIndex() > 0 {
		snap, _ = proto.Marshal(m.Snapshot) // a locally built snapshot always marshals
	}
	head := make([]byte, 0, messageFixed+len(m.Context)+len(snap)+len(m.Entries)*messageEntry+4)
	var flags byte
	if m.GetReject() {
		flags |= flagReject
	}
	head = append(head, messageVersion, flags, byte(m.GetType()))
	for _, v := range []uint64{
		m.GetTo(), m.GetFrom(), m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), h.voteField(m),
		m.GetRejectHint(),
		uint64(h.l.opt.Now().UnixMilli()),
	} {
		head = le.AppendUint64(head, v)
	}
	head = le.AppendUint32(head, uint32(len(m.Context)))
	head = le.AppendUint32(head, uint32(len(snap)))
	head = le.AppendUint32(head, uint32(len(m.Entries)))
	head = append(head, m.Context...)
	head = append(head, snap...)
	out := Message{bufs: [][]byte{nil}}
	for _, e := range m.Entries {
		s := h.toStored(e)
		crc := s.CRC
		if s.HasCRC {
			s.Memory.Hold()
		} else if given, ok := h.buffers.Lookup(e.Data); ok {
			crc, s.Memory = given.CRC, given.Memory
		} else {
			crc = crc32c.Sum(s.Payload...)
		}
		if s.Memory != nil {
			out.held = append(out.held, s.Memory)
		}
		head = append(head, s.Type)
		head = le.AppendUint64(head, s.Index)
		head = le.AppendUint64(head, s.Term)
		head = le.AppendUint32(head, uint32(s.Len()))
		head = le.AppendUint32(head, crc)
		out.bufs = append(out.bufs, s.Payload...)
		out.size += s.Len()
	}
	head = le.AppendUint32(head, crc32c.Sum(head))
	out.bufs[0] = head
	out.size += len(head)
	return out
}

// incoming is a message that came from a peer.
type incoming struct {
	message *raftpb.Message
	sent    int64         // the sender's clock, in ms
	sums    []uint32      // the checksums of the entries' payloads
	memory  *memory.Block // backs the whole message; one reference
}

// decodeMessage is the inverse of encode. The result aliases b.
func decodeMessage(b []byte) (*incoming, error) {
	le := binary.LittleEndian
	if len(b) < messageFixed+4 || b[0] != messageVersion {
		return nil, fmt.Errorf("%w: %d bytes do not start with a version %d header", ErrBadMessage, len(b),
			messageVersion)
	}
	var f [9]uint64
	for i := range f {
		f[i] = le.Uint64(b[3+8*i:])
	}
	at := 3 + 8*len(f)
	context := int(le.Uint32(b[at:]))
	snap := int(le.Uint32(b[at+4:]))
	count := int(le.Uint32(b[at+8:]))
	at += 12
	if count > maxPeerEntries || context > len(b) || snap > len(b) || at+context+snap+count*messageEntry+4 > len(b) {
		return nil, fmt.Errorf("%w: field lengths exceed the message size of %d bytes", ErrBadMessage, len(b))
	}
	headEnd := at + context + snap + count*messageEntry
	if crc32c.Sum(b[:headEnd]) != le.Uint32(b[headEnd:]) {
		return nil, fmt.Errorf("%w: checksum mismatch", ErrBadMessage)
	}
	kind := raftpb.MessageType(b[2])
	if _, known := raftpb.MessageType_name[int32(kind)]; !known {
		return nil, fmt.Errorf("%w: unknown type %d", ErrBadMessage, b[2])
	}
	reject := b[1]&flagReject != 0
	m := &raftpb.Message{
		Type: &kind, To: &f[0], From: &f[1], Term: &f[2], LogTerm: &f[3], Index: &f[4], Commit: &f[5], Vote: &f[6],
		RejectHint: &f[7], Reject: &reject,
	}
	if context > 0 {
		m.Context = b[at : at+context : at+context]
	}
	at += context
	if snap > 0 {
		m.Snapshot = &raftpb.Snapshot{}
		if err := proto.Unmarshal(b[at:at+snap], m.Snapshot); err != nil {
			return nil, fmt.Errorf("%w: snapshot: %w", ErrBadMessage, err)
		}
	}
	in := &incoming{message: m, sent: int64(f[8])}
	var err error
	if m.Entries, in.sums, err = decodeEntries(b, at+snap, headEnd+4, count); err != nil {
		return nil, err
	}
	return in, nil
}

// decodeEntries decodes count entry headers at offset head and their payloads at offset body, which must extend to the
// end of b. It also returns the payload checksums.
func decodeEntries(b []byte, head, body, count int) ([]*raftpb.Entry, []uint32, error) {
	le := binary.LittleEndian
	if count == 0 && body == len(b) {
		return nil, nil, nil
	}
	entries, sums := make([]*raftpb.Entry, count), make([]uint32, count)
	for i := range entries {
		h := b[head+i*messageEntry:]
		index := le.Uint64(h[1:])
		term := le.Uint64(h[9:])
		length := int(le.Uint32(h[17:]))
		crc := le.Uint32(h[21:])
		if length > len(b)-body {
			return nil, nil, fmt.Errorf("%w: entry %d has length %d, but only %d bytes remain", ErrBadMessage, index,
				length, len(b)-body)
		}
		data := b[body : body+length : body+length]
		body += length
		if crc32c.Sum(data) != crc {
			return nil, nil, fmt.Errorf("%w: checksum mismatch in entry %d", ErrBadMessage, index)
		}
		e := &raftpb.Entry{Index: &index, Term: &term, Type: raftpb.EntryNormal.Enum()}
		if h[0] == entry.TypeConfChange {
			e.Type = raftpb.EntryConfChangeV2.Enum()
		}
		if length > 0 {
			e.Data = data
		}
		entries[i], sums[i] = e, crc
	}
	if body != len(b) {
		return nil, nil, fmt.Errorf("%w: %d trailing bytes", ErrBadMessage, len(b)-body)
	}
	return entries, sums, nil
}

// Step receives the bytes of one Message from a peer. The log retains b and holds a reference to block for as long;
// block is nil if b is garbage-collected. Step never blocks: if the queue is full, the message is dropped, as a network
// might drop it. Errors: ErrBadMessage.
func (l *Log) Step(b []byte, block *memory.Block) error {
	in, err := decodeMessage(b)
	if err != nil {
		return err
	}
	m := in.message
	if m.GetTo() != uint64(l.cfg.Replica) {
		return fmt.Errorf("%w: recipient is %d, this replica is %d", ErrOtherReplica, m.GetTo(), l.cfg.Replica)
	}
	switch m.GetType() {
	case raftpb.MsgHup, raftpb.MsgBeat, raftpb.MsgProp, raftpb.MsgUnreachable, raftpb.MsgSnapStatus,
		raftpb.MsgCheckQuorum,
		raftpb.MsgStorageAppend, raftpb.MsgStorageAppendResp, raftpb.MsgStorageApply, raftpb.MsgStorageApplyResp,
		raftpb.MsgForgetLeader:
		return fmt.Errorf("%w: message type %s is local only", ErrBadMessage, m.GetType())
	}
	if m.GetType() == raftpb.MsgSnap && m.Snapshot.GetMetadata().GetIndex() == 0 {
		return fmt.Errorf("%w: snapshot message has no snapshot", ErrBadMessage)
	}
	l.host.clock.Observe(m.GetFrom(), in.sent)
	block.Hold()
	in.memory = block
	l.inbox.addMessage(in, len(b), maxInboxMessage)
	return nil
}

// Unreachable reports that the last message to a peer was not delivered.
func (l *Log) Unreachable(id ReplicaID) {
	l.inbox.call(func() { l.host.rn.ReportUnreachable(uint64(id)) })
}

// send passes a message to the transport. A single voter has no transport and sends nothing.
func (l *Log) send(m Message, to uint64) {
	if l.cfg.Transport != nil {
		l.cfg.Transport.Send(ReplicaID(to), m)
	}
}

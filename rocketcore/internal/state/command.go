package state

import (
	"encoding/binary"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// Command kinds. 1 to 127 belong to the engine, and the others to the log. Never reuse a kind.
const (
	KindAppend          = 1
	KindOpenQueues      = 2
	KindDeleteQueues    = 3
	KindTrim            = 4
	KindCommitOffsets   = 5
	KindDeleteOffsets   = 6
	KindExpireProducers = 7
	KindCoordinate      = 8
	KindSchedule        = 16
	KindFire            = 17
	KindRecall          = 18
	KindOnce            = 20
	KindPrepare         = 24
	KindDecide          = 25
	KindCheckPrepared   = 26

	// Proposed only if all nodes support them: controller.Transactions.
	KindBeginTransaction = 32
	KindEndTransaction   = 33

	// Proposed only if all nodes support them: controller.Leases.
	KindAcquire     = 40
	KindAcknowledge = 41
	KindMoveLeased  = 42
	KindSeekLeases  = 43

	// Proposed only if all nodes support them: controller.Tiers.
	KindRecordObject  = 48
	KindEvict         = 49
	KindDiscardRemote = 50
	KindAdoptRanges   = 51
	// Proposed only if all nodes support it: controller.RewritesObjects.
	KindReplaceRanges = 52

	// Proposed only if all nodes support them: controller.Mirrors.
	KindMirror        = 56
	KindControlMirror = 57

	// Proposed only if all nodes support them: controller.MovesPartitions.
	KindChangeMove    = 64
	KindInstallState  = 65
	KindCopyScheduled = 66
	KindCopyPrepared  = 67
	// Proposed only if all nodes support it: controller.MovesSlots.
	KindChangeSlots = 72

	// Never proposed: an offline repair writes it.
	KindSkip = raftlog.KindPadding
)

// commands is the table of all kinds. The names are for inspectors.
var commands = [...]struct {
	name string
	make func() Command
}{
	KindAppend:          {"append", func() Command { return new(Append) }},
	KindOpenQueues:      {"open-queues", func() Command { return new(OpenQueues) }},
	KindDeleteQueues:    {"delete-queues", func() Command { return new(DeleteQueues) }},
	KindTrim:            {"trim", func() Command { return new(Trim) }},
	KindCommitOffsets:   {"commit-progress", func() Command { return new(CommitOffsets) }},
	KindDeleteOffsets:   {"delete-progress", func() Command { return new(DeleteOffsets) }},
	KindExpireProducers: {"expire-producers", func() Command { return new(ExpireProducers) }},
	KindCoordinate:      {"coordinate", func() Command { return new(Coordinate) }},
	KindSchedule:        {"park", func() Command { return new(Schedule) }},
	KindFire:            {"fire", func() Command { return new(Fire) }},
	KindRecall:          {"recall", func() Command { return new(Recall) }},
	KindOnce:            {"once", func() Command { return new(Once) }},
	KindPrepare:         {"prepare", func() Command { return new(Prepare) }},
	KindDecide:          {"decide", func() Command { return new(Decide) }},
	KindCheckPrepared:   {"check-halves", func() Command { return new(CheckPrepared) }},

	KindBeginTransaction: {"begin-transaction", func() Command { return new(BeginTransaction) }},
	KindEndTransaction:   {"end-transaction", func() Command { return new(EndTransaction) }},

	KindAcquire:     {"acquire", func() Command { return new(Acquire) }},
	KindAcknowledge: {"settle", func() Command { return new(Acknowledge) }},
	KindMoveLeased:  {"move-lent", func() Command { return new(MoveLeased) }},
	KindSeekLeases:  {"place-leases", func() Command { return new(SeekLeases) }},

	KindRecordObject:  {"record-object", func() Command { return new(RecordObject) }},
	KindEvict:         {"evict", func() Command { return new(Evict) }},
	KindDiscardRemote: {"discard-remote", func() Command { return new(DiscardRemote) }},
	KindAdoptRanges:   {"adopt-ranges", func() Command { return new(AdoptRanges) }},
	KindReplaceRanges: {"replace-ranges", func() Command { return new(ReplaceRanges) }},

	KindMirror:        {"mirror", func() Command { return new(Mirror) }},
	KindControlMirror: {"control-mirror", func() Command { return new(ControlMirror) }},

	KindChangeMove:    {"change-move", func() Command { return new(ChangeMove) }},
	KindInstallState:  {"install-state", func() Command { return new(InstallState) }},
	KindCopyScheduled: {"copy-scheduled", func() Command { return new(CopyScheduled) }},
	KindCopyPrepared:  {"copy-prepared", func() Command { return new(CopyPrepared) }},
	KindChangeSlots:   {"change-slots", func() Command { return new(ChangeSlots) }},

	KindSkip: {"skip", func() Command { return new(Skip) }},
}

// Version is the version of every kind that this program proposes.
const Version = 1

// Command is a durable change of a shard. The types are the structs of this package's files, by pointer. Each is also
// either listed or framed.
type Command interface {
	// Kind returns the command's kind.
	Kind() uint8

	// records returns the maximum number of positions that the command takes in its entry.
	records() int
	// stores adds to r.batches the batches that the command stores or delivers. It is the only definition of which log
	// bytes are batches and which positions they have; both apply and later readers of the log use it. An error means
	// that every replica rejects the whole command.
	stores(r *entryReader) error
	// apply changes the state and returns the result.
	apply(a *applyContext) any
	// describe fills in the description for inspectors. whole is the encoded command; records includes individual
	// records.
	describe(d *Description, whole []byte, records bool)
}

// listed is a command whose encoding is a list of fields; docs/format/commands.md specifies them.
type listed interface{ fields(*fields.Codec) }

// framed is a command that encodes itself.
type framed interface {
	// encode returns the command as two consecutive parts, so that a batch need not be copied.
	encode() (head, body []byte)
	// decode parses the command from one or two parts. It may retain their memory.
	decode(head, body []byte) error
}

func encode(c Command) (head, body []byte) {
	if l, ok := c.(listed); ok {
		return nil, fields.Encode(make([]byte, 0, 128), l.fields)
	}
	return c.(framed).encode()
}

// storesNothing is embedded in commands without batches.
type storesNothing struct{}

func (storesNothing) records() int              { return 0 }
func (storesNothing) stores(*entryReader) error { return nil }

// Name names a kind, for inspectors.
func Name(kind uint8) string {
	if int(kind) < len(commands) && commands[kind].make != nil {
		return commands[kind].name
	}
	return "unknown"
}

// Propose encodes a command for the log.
func Propose(c Command) raftlog.Command {
	head, body := encode(c)
	if len(head) > raftlog.MaxHead {
		head, body = nil, append(head, body...)
	}
	return raftlog.Command{Kind: c.Kind(), Version: Version, Weight: uint32(c.records()), Head: head, Body: body}
}

// decode parses a command of the log. A command has the same meaning in every version that supports its kind.
func decode(kind, version uint8, head, body []byte) (Command, error) {
	if version != Version || int(kind) >= len(commands) || commands[kind].make == nil {
		return nil, ErrUndecodable
	}
	c := commands[kind].make()
	if l, ok := c.(listed); ok && fields.Decode(join(head, body), l.fields) {
		return c, nil
	}
	if f, ok := c.(framed); ok && f.decode(head, body) == nil {
		return c, nil
	}
	return nil, ErrUndecodable
}

// Fields shared by several commands.

const queueBytes = 16 + 4

func appendQueue(b []byte, q message.Queue) []byte {
	b = append(b, q.Topic[:]...)
	return binary.LittleEndian.AppendUint32(b, uint32(q.Number))
}

// reader reads the fields of a command.
type reader struct{ fields.Reader }

// read returns a reader for a command in two parts.
func read(head, body []byte) reader { return reader{fields.Reader{Rest: join(head, body)}} }

// join concatenates the parts, copying only if both are non-empty.
func join(head, body []byte) []byte {
	switch {
	case len(head) == 0:
		return body
	case len(body) == 0:
		return head
	}
	return append(head[:len(head):len(head)], body...)
}

func (r *reader) queue() message.Queue {
	var q message.Queue
	copy(q.Topic[:], r.Bytes(16))
	q.Number = int32(r.U32())
	return q
}

// end returns an error unless the command was read completely and exactly.
func (r *reader) end() error {
	if !r.Done() {
		return ErrUndecodable
	}
	return nil
}

func flag(set bool) uint8 {
	if set {
		return 1
	}
	return 0
}

package raftlog

import (
	"encoding/hex"
	"io"
	"log/slog"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Index is an entry's position in a log. The first entry has index 2; index 1 marks the log's creation.
type Index uint64

// Term is a Raft term.
type Term uint64

// ReplicaID identifies one replica of one log. It is never reused, even by the same node: a replica that lost entries
// rejoins under a new id.
type ReplicaID uint64

// UID identifies one incarnation of a log. It seeds the checksums of the log's frames.
type UID [16]byte

func (u UID) String() string { return hex.EncodeToString(u[:]) }

// Location is a byte range in a log's segment files. It is valid only on one replica, and only while the segment
// exists.
type Location = segment.Location

// Command is the unit that a proposer appends to the log: Head followed by Body. A large Body is written without a copy
// and cached for a while. The log takes permanent ownership of both, unless Memory is set; then it holds a reference
// for as long as it needs them.
type Command struct {
	Kind    uint8 // 1..127, defined by the state machine
	Version uint8
	Weight  uint32 // counts towards Options.BundleWeight; the engine counts records, so that ordinals fit in a position
	Head    []byte
	Body    []byte
	Memory  *memory.Block // backs Head and Body, if their memory is reused
	Checked Checked       // a part of Body whose checksum is known
	// Urgent puts the command ahead of all queued non-urgent commands and exempts it from Options.ProposalBytes. It is
	// for the few small commands that users wait for while clients have queued seconds of data.
	Urgent bool
	// Lazy defers the command until the next non-lazy command, until a caller waits for its ticket, or at most for one
	// tick. It is exempt from Options.ProposalBytes. It is for coordinator records: a coordinator cannot undo a
	// decision, so it waits for capacity before deciding.
	Lazy bool
	// Inline allows Propose to write and apply the command on the calling goroutine, if the command is small, and the
	// log is idle and has no other members. Propose then blocks for the disk, and the caller must hold no locks.
	Inline bool
	// Lane, if not 0, means that the command's order matters only relative to commands of the same lane and commands
	// without a lane. Within an entry, each lane's commands are stored contiguously, so that reading one lane reads
	// little of the others.
	Lane uint64
}

// Checked saves the log from checksumming most of a large body: CRC is the CRC-32C of Body[From:]. From is 0 if no
// checksum is known.
type Checked struct {
	From int
	CRC  uint32
}

// Size is the command's length in the log, without its header.
func (c *Command) Size() int { return len(c.Head) + len(c.Body) }

// MaxHead is the largest Command.Head in bytes.
const MaxHead = 1<<16 - 1

// Applied is a command as Apply sees it. Head and Body are only valid during Apply.
type Applied struct {
	Kind     uint8
	Version  uint8
	Head     []byte
	Body     []byte
	Location Location // covers Head and Body, which are contiguous
	// Packed means that the command was read from a pack, which omits the entry's obsolete commands. Note is the value
	// given to Pack for it.
	Packed bool
	Note   uint32
}

// Entry is one committed entry.
type Entry struct {
	Index    Index
	Term     Term
	Time     int64 // log time in Unix milliseconds; never decreases along the log
	Commands []Applied
}

// Machine is the replicated state machine of a log. Apply, Freeze, Restore, Hash and SegmentClosed are never called
// concurrently.
//
// Apply must be deterministic: it reads only the commands and the machine's own state, and does not depend on clocks,
// random numbers or map order. The result of a command that it cannot decode is ErrUndecodable.
type Machine interface {
	// Apply applies one entry and stores one result per command in results. A result that is an error becomes the error
	// of the command's Ticket.
	Apply(e *Entry, results []any)
	// Freeze returns, in constant time, the state after the last Apply, to be written while Apply continues. The log
	// calls it again only after the previous result was released.
	Freeze() Frozen
	// Restore replaces the state with a checkpoint. It is called before the first Apply and when a leader's snapshot is
	// installed. The checkpoint of a new log has no records.
	Restore(c Checkpoint) error
	// Hash returns a number that is equal on all replicas that applied the same entries. It must be cheap.
	Hash() uint64
	// SegmentClosed reports that s is closed and that all of its entries are applied.
	SegmentClosed(s SegmentInfo)
}

// Frozen is an immutable state to be checkpointed. Its methods run on a separate goroutine.
type Frozen interface {
	// Records emits the changes since the last published Freeze: each key at most once, with a nil value if it was
	// deleted. The arguments of emit may be reused after it returns.
	Records(emit func(key, value []byte) error) error
	// Release releases the state. If published is false, the next Freeze must emit these changes again.
	Release(published bool)
}

// Checkpoint is a persisted state.
type Checkpoint interface {
	// Index is the last entry that the state contains.
	Index() Index
	// Records yields every live record once, in ascending order of keys. The slices may be reused after yield returns.
	Records(yield func(key, value []byte) error) error
}

// SegmentInfo describes one segment file.
type SegmentInfo struct {
	Sequence    uint64
	First, Last Index // Last < First if the segment is empty
	Bytes       int64 // bytes used, including the header
	Closed      bool
	FirstTime   int64 // log time of the first and the last entry, ms
	LastTime    int64
	// Packed means that the segment was deleted and a pack holds its live commands. Bytes is then the size of the pack,
	// and Kept the size of the commands alone. Merged is the number of the pack if several segments share it.
	Packed bool
	Kept   int64
	Merged uint64
}

// Transport carries messages to the other replicas of the log. Its methods must not block: a message that cannot be
// queued is dropped, and the log resends it.
type Transport interface {
	Send(to ReplicaID, m Message)
}

// Fetcher is a Transport that can also read a peer's files, for snapshots. FetchFile reads up to len(buf) bytes of a
// pinned file at off; a short read with a nil error means end of file.
type Fetcher interface {
	FetchFile(from ReplicaID, file string, off int64, buf []byte) (int, error)
}

// Config specifies the log to open.
type Config struct {
	FS  vfs.FS
	Dir string
	// UID identifies the log. A directory of another log is rejected.
	UID UID
	// Replica is this replica's id. A directory of another replica is rejected.
	Replica ReplicaID
	// Bootstrap lists the initial voters and is used if Dir is empty. All of them must get the same list. A replica
	// that joins later gets none and waits for a snapshot from the leader.
	Bootstrap []ReplicaID
	Machine   Machine
	Transport Transport // nil for a single voter
	Options   Options
	Logger    *slog.Logger
	Opening   *Opening          // reports the progress of Open; may be nil
	Metrics   *metrics.Registry // receives the log's histograms; may be nil. Each log of a node needs its own label
}

var _ io.Closer = (*Log)(nil)

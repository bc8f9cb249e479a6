package raftlog

import (
	"io"
	"log/slog"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
	"github.com/duolog/duolog/raftlog/recovery"
)

// The types that the log shares with package offline.
type (
	// Index is an entry's position in a log. The first entry has index 2; index 1 marks the log's creation.
	Index = entry.Index
	// Term is a Raft term.
	Term = entry.Term
	// ReplicaID identifies one replica of one log. It is never reused.
	ReplicaID = entry.ReplicaID
	// UID identifies one incarnation of a log.
	UID = entry.UID
	// Command is the unit that a proposer appends to the log.
	Command = entry.Command
	// Checked is the known checksum of a part of a Command.
	Checked = entry.Checked
	// Applied is a command as Apply sees it.
	Applied = entry.Applied
	// Entry is one committed entry.
	Entry = entry.Entry
	// Location is a byte range in a log's segment files. It is valid only on one replica, and only while the segment
	// exists.
	Location = segment.Location
	// SegmentInfo describes one segment file.
	SegmentInfo = layout.SegmentInfo
	// Identity is the log and replica that a directory belongs to.
	Identity = layout.Identity
	// Copy is a point-in-time copy of a log; see Log.Copy.
	Copy = layout.Copy
	// CopiedFile is one file of a Copy.
	CopiedFile = layout.CopiedFile
)

// KindPadding is the command kind, in every state machine, that fills the space of commands dropped by a salvage. Its
// version is 1 and its bytes are zeros.
const KindPadding = entry.KindPadding

// MaxHead is the largest Command.Head in bytes.
const MaxHead = 1<<16 - 1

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
	Opening   *recovery.Tracker // reports the progress of Open; may be nil
	Metrics   *metrics.Registry // receives the log's histograms; may be nil. Each log of a node needs its own label
}

var _ io.Closer = (*Log)(nil)

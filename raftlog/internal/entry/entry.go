// Package entry defines the entries of a log and the commands in them, and decodes their stored form. The running log
// and the offline tools share it, and package raftlog exports its types.
package entry

import (
	"encoding/hex"

	"github.com/duolog/duolog/internal/memory"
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

// Applied is a command as Apply sees it. Head and Body are only valid during Apply.
type Applied struct {
	Kind     uint8
	Version  uint8
	Head     []byte
	Body     []byte
	Location segment.Location // covers Head and Body, which are contiguous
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

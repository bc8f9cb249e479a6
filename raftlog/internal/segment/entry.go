package segment

import "github.com/duolog/duolog/internal/memory"

// Entry is one log entry. Type is defined by the caller, from 0 to MaxType.
type Entry struct {
	Index, Term uint64
	Time        int64 // log time, Unix ms
	Type        uint8
	Payload     [][]byte // one slice when read from disk, none when empty; immutable, retained by the tail cache
	CRC         uint32   // CRC32C of the payload if HasCRC; not verified
	HasCRC      bool
	Memory      *memory.Block // backs Payload, if reused; Entries and Cached acquire a reference for their callers
}

// Len is the length of the payload in bytes.
func (e *Entry) Len() int {
	n := 0
	for _, p := range e.Payload {
		n += len(p)
	}
	return n
}

// HardState is the Raft state that a replica must persist: its term, its vote and its commit index.
type HardState struct{ Term, Vote, Commit uint64 }

// Location is the position of an entry's payload.
type Location struct {
	Segment uint64 // sequence number
	Offset  uint32 // file offset of the payload's first byte
	Length  uint32 // bytes
}

// Floor is the lower bound on the log that the newest durable checkpoint establishes.
type Floor struct {
	Index, Term uint64 // last entry contained in the checkpoint
	// Commit is an index known to be committed and durable in this log, at least Index; 0 means Index.
	Commit uint64
	// Older is the index of the previous checkpoint, or 0 if there is only one.
	Older uint64
}

// Recovered is the result of Open's recovery.
type Recovered struct {
	Hard        HardState // newest; Commit is at least First-1 and at most Last
	First, Last uint64    // Last is First-1 in an empty log
	TornBytes   int64     // bytes truncated from the tail; 0 if none
	TornFile    string    // the truncated segment
	TornOffset  int64     // offset of the truncation
	// PreviousBoot is the BootID of the process that wrote last.
	PreviousBoot string
	// TopType is the highest type of any entry after the floor, including superseded ones; 0 if there is none.
	TopType uint8
	// CleanStop means that the log was closed cleanly.
	CleanStop bool
}

// Complete reports whether every write is known to have survived: the log was closed cleanly, or the machine has not
// rebooted, so the kernel still had all writes. If it is false and entries were acknowledged before they were synced,
// acknowledged entries may be missing.
func (r Recovered) Complete(bootID string) bool {
	return r.CleanStop || (bootID != "" && r.PreviousBoot == bootID)
}

// Info describes one segment.
type Info struct {
	Sequence    uint64
	Name        string // file name in the log's directory
	First, Last uint64 // live entries; Last is First-1 if all are superseded or none was written
	Bytes       int64  // used bytes, header included
	FileBytes   int64  // length of the file
	Closed      bool
	FirstTime   int64 // log time of the first entry, ms
	LastTime    int64 // log time of the last entry, ms
	Pinned      int
}

const (
	// MaxPayloadBytes is the longest payload of one entry.
	MaxPayloadBytes = 64 << 20
	// MaxType is the highest entry type that a caller may use; higher types are internal frames.
	MaxType = 0x7f
)

package segment

import (
	"errors"
	"fmt"
)

// Errors of this package; compare with errors.Is.
var (
	// ErrCompacted means that the entry precedes the first retained one.
	ErrCompacted = errors.New("log entry is compacted")
	// ErrUnavailable means that the entry is beyond the last one.
	ErrUnavailable = errors.New("log entry does not exist yet")
	// ErrFailed means that an earlier write or sync failed. The log accepts no writes until it is reopened.
	ErrFailed = errors.New("log has failed")
	// ErrClosed means that the log is closed.
	ErrClosed = errors.New("log is closed")
	// ErrCorrupt means that durable data is corrupt or missing. The error is a *CorruptError.
	ErrCorrupt = errors.New("log is corrupt")
	// ErrWrongLog means that a segment belongs to a log with another uid.
	ErrWrongLog = errors.New("segment belongs to another log")
	// ErrNoLog means that the directory holds no segment.
	ErrNoLog = errors.New("no log in this directory")
	// ErrExists means that the directory already holds a log.
	ErrExists = errors.New("directory already contains a log")
	// ErrTooLarge means that an entry's payload exceeds MaxPayloadBytes.
	ErrTooLarge = errors.New("log entry is too large")
	// ErrInvariant means that an append would break the log (a gap, a decreasing term, or superseding a committed
	// entry). Nothing was written.
	ErrInvariant = errors.New("log invariant violated")
)

// CorruptError describes corruption and its position. It wraps ErrCorrupt.
type CorruptError struct {
	File   string // path of the segment, or of the directory if a whole segment is missing
	Offset int64  // byte offset of the bad frame in File
	Index  uint64 // the entry expected there; 0 if unknown
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("log is corrupt: %s at byte %d (entry %d): %s", e.File, e.Offset, e.Index, e.Reason)
}

// Unwrap lets errors.Is find ErrCorrupt.
func (e *CorruptError) Unwrap() error { return ErrCorrupt }

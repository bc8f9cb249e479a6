// Package segment stores one replicated log on disk: entries with index and term, interleaved with the hard state
// (term, vote, commit), in preallocated and recycled segment files. It does not use the raft library; raftlog drives
// it.
//
// # Lifecycle
//
// Create creates a new log that starts after a base (index, term); Open recovers an existing one. One goroutine calls
// Append and Sync (a second may also call Sync); all other methods may be called from any goroutine. Append returns
// after the write, and Sync makes it durable. A failed write or sync fails the log permanently: nothing is retried on
// the same file, and only a new Open, which reads the actual disk state, can continue. The exception is a write on a
// full disk, which can wait for space (Options.AwaitSpace).
//
//	log, rec, err := segment.Open(segment.Options{FS: fs, Dir: dir, UID: uid}, segment.Floor{Index: 1, Term: 1})
//	...
//	err = log.Append(&segment.HardState{Term: 3, Vote: 1, Commit: 9}, entries)
//	err = log.Sync()
//	got, err := log.Entries(10, 20, 1<<20)
//	location, err := log.Locate(10)
//	log.SetFloor(checkpoint)
//	err = log.Compact(keep)
//	err = log.Close()
//
// # Truncation
//
// Truncation is logical: a frame with index i supersedes every earlier frame with index i or higher. Written bytes are
// never removed.
//
// # Recovery
//
// Every frame records how far its segment was synced when it was written, and a segment is synced before the next one
// is created. An invalid frame that a later frame or segment shows to have been durable is therefore corruption: it is
// reported, and never truncated or served. Any other invalid frame is a torn tail and is truncated. The checkpoint
// passed to Open is evidence too: a log that ends before it or starts after it is rejected.
//
// The format is described in docs/format/segment.md.
//
// # Non-goals
//
// The package knows nothing about commands, state machines, checkpoints or peers, and does not decide what to retain.
// It repairs a corrupt frame only when the caller requests it and supplies the payload (Patch).
package segment

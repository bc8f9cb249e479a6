// Package raftlog implements a replicated, segmented log and the state machine on top of it. It is the only package
// that uses the raft library. Both shards and the metadata quorum run on it, with one replica or several.
//
// # Responsibilities
//
// The package owns the order, durability and replication of commands, checkpoints of the state machine, membership, and
// log time. The state machine (Machine) defines what commands mean.
//
// # Lifecycle
//
//	log, err := raftlog.Open(raftlog.Config{FS: fs, Dir: dir, UID: uid, Replica: 1, Bootstrap: []raftlog.ReplicaID{1}, Machine: m})
//	ticket := log.Propose(raftlog.Command{Kind: 1, Head: head, Body: body}) // never blocks; call order is log order
//	result, err := ticket.Wait(ctx)                                         // the result of Machine.Apply
//	err = log.ReadIndex(ctx)                                                // barrier before a linearizable read
//	err = log.Pack(sequence, choose, done)                                  // saves a segment's live data before Compact
//	err = log.Close()
//
// # Write path
//
// Propose puts a command into an inbox. While no append is in flight, the host goroutine drains the inbox, bundles
// small commands into entries of about 64 KiB, and gives the raft library an 8-byte placeholder for each entry. The
// payload replaces the placeholder when the library hands the entry out. The writer writes the entries and syncs once,
// the host reports them as stable, the library reports the commit index, and the applier applies the entries and
// resolves the tickets. If a ticket's index is applied with a different term, its command was not stored: the leader
// proposes it again, and any other replica returns ErrNotLeader. On an idle log without other members, the proposer
// can run these stages itself (Command.Inline).
//
// # Memory ownership
//
// An entry's memory is reference-counted and reused once all holders have released it: the host and the applier until
// the entry is applied, the cache of recent entries, readers of that cache, and messages until the transport has sent
// them. The raft library also retains entry bytes but never reads them; see raftlib.Buffers.
//
// The memory of an overwritten entry is left to the garbage collector.
//
// # Corruption
//
// Readers and Scrub report corrupt files (ReportCorruption), and the log repairs them from other replicas if its
// transport is a RepairTransport. The owner reopens the log when ReplacementReady says so, and calls Repair when Open
// or the log fails with an error for which integrity.IsCorrupt holds.
//
// Package offline inspects, verifies and salvages the directory of a stopped replica.
//
// # Non-goals
//
// The package knows nothing about records, topics or clients, and opens no sockets (Transport does). At startup it
// never replays more than about Options.CheckpointBytes.
package raftlog

// Package rocketcore is the storage engine: it appends record batches to queues and reads them back. A Store is one
// replica of one shard: a raft-replicated commitlog (package raftlog) shared by many queues, and all state derived from
// applying its entries in order.
//
// The package owns queue offsets and bounds, the index from offset to log location, the sequence numbers of idempotent
// producers, and the committed offsets of groups. It is independent of protocols and cluster metadata: fronts append
// and read record batches (package message), and configured limits are carried inside commands.
//
// All durable state changes in the same way: an operation is encoded as a command, the log orders and replicates the
// command, and applying it updates the state and computes the result, identically on every replica. On restart, the
// same code applies the tail of the log to the last checkpoint. Reads see only applied, and therefore committed,
// entries.
//
//	s, err := rocketcore.Open(rocketcore.Config{FS: vfs.Disk{}, Dir: dir, UID: uid, Replica: 1, Bootstrap: ids})
//	defer s.Close()
//	err = s.OpenQueues(ctx, []message.Queue{q})
//	at, err := s.Append(rocketcore.Append{Queue: q, Batch: batch}).Wait(ctx)
//	got, err := s.Read(ctx, q, at.BaseOffset, rocketcore.ReadOptions{MaxBytes: 1 << 20, MinOne: true})
//	ready, cancel := s.Arrivals(q, got.Next)      // a long poll waits on ready
//	defer cancel()
//
// The shard's commands are defined in internal/state, one per file; machine.go applies them. The operations are in
// open.go, append.go, read.go, acquire.go (leasing records to group members), wait.go and offsets.go. Package
// internal/read serves reads and searches, internal/cleaner compacts queues, internal/tiering uploads them,
// internal/keyindex maps keys to batches, and internal/reclaim frees the disk space of data that is no longer needed.
//
// Package offline inspects, verifies and repairs the files of a stopped shard.
//
// The package does not repeat the checks that a front must make before proposing (message.CheckBatch, topic limits,
// authorization), and does not assign queues to shards.
package rocketcore

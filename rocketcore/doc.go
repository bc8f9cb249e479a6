// Package rocketcore is the storage engine: it appends record batches to queues and reads them back. A Store is one
// replica of one shard: a raft-replicated commitlog (package raftlog) shared by many queues, and all state derived from
// applying its entries in order. It is independent of protocols and cluster metadata: callers append and read record
// batches (package message), and configured limits are carried inside commands.
//
// All durable state changes in the same way: an operation is encoded as a command, the log orders and replicates the
// command, and applying it updates the state and computes the result, identically on every replica. On restart, the
// same code applies the tail of the log to the last checkpoint. Reads see only applied, and therefore committed,
// entries.
//
//	s, err := rocketcore.Open(rocketcore.Config{FS: vfs.Disk{}, Dir: dir, UID: uid, Replica: 1, Bootstrap: ids})
//	defer s.Close()
//	err = s.Queues().Open(ctx, []message.Queue{q})
//	at, err := s.Append(rocketcore.Append{Queue: q, Batch: batch}).Wait(ctx)
//	got, err := s.Read(ctx, q, at.BaseOffset, rocketcore.ReadOptions{MaxBytes: 1 << 20, MinOne: true})
//	ready, cancel := s.Arrivals(q, got.Next, rocketcore.ReadUncommitted) // a long poll waits on ready
//	defer cancel()
//
// # Subjects
//
// Store appends, reads, waits for records and reports leadership. Every other operation belongs to a subject, which the
// Store method of the same name returns. Subjects are safe for concurrent use.
//
//   - Queues creates, deletes, trims and lists queues.
//   - Search finds records by position, key, time and term, and Decoder decodes batches.
//   - Leases hands out records to competing members of a group.
//   - Timers, HalfMessages and Transactions control when records become visible.
//   - Offsets, Records and Slots hold the state of group and transaction coordinators.
//   - Moves and Mirrors copy queues from other shards and other clusters.
//   - Space, Compactor and Tiers measure and free disk space.
//   - Stats counts appends and deliveries.
//
// A subject does not know the Store. It reads the state through the machine, and changes it by proposing commands to
// the commitLog. The commands are defined in internal/state, one per file. docs/decisions/engine-packages.md lists the
// other internal packages. Package offline inspects, verifies and repairs the files of a stopped shard.
//
// The package does not repeat the checks that a caller must make before proposing (message.CheckBatch, topic limits,
// authorization), and does not assign queues to shards.
package rocketcore

// Package offline inspects, verifies and repairs the directory of a stopped replica, or a copy of one. It reads the
// files directly and never opens a raftlog.Log.
//
// Inspect and ReadCheckpoint decode the files, and Verify checks them. CopyChecker verifies a backup file by file, and
// repairs its segments from the copies of other replicas. Salvage repairs a replica that has no peers by discarding
// corrupt data; docs/format/repair.md specifies the result.
//
// Package raftlog exports the types of internal/entry and internal/layout that appear here, under the same names.
package offline

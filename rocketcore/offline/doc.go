// Package offline inspects, verifies and repairs the directory of a stopped shard, or a copy of one. It reads the files
// directly and never opens a rocketcore.Store.
//
// The Describe and Inspect functions decode commands, checkpoint records, index files and compacted files. The Verify
// functions compare these files with the log, and the ranges of tiered storage with their objects. Salvage stages the
// repair of corrupt files; docs/format/repair.md specifies the result.
//
// Tests that need a shard with segments, packs and compacted files are in package rocketcore, which can write one.
package offline

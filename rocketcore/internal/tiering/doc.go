// Package tiering moves the records of a shard to the object store, and keeps its objects intact. Package tiered has
// the format of the objects, and package read serves them to readers.
//
// The leader uploads records that are due (upload.go, plan.go), and evicts them from the log after local retention,
// once their object has been read back (evict.go). It verifies objects (check.go), and rewrites those that are damaged
// or hold deleted records (rewrite.go). When a queue moves, its new shard adopts the ranges without copying them
// (adopt.go). Every result is a command in the shard's log, so any replica can continue as the leader.
package tiering

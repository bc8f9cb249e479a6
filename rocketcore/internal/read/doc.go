// Package read serves the reads and searches of one shard replica.
//
// A queue's records are in up to three tiers. From the oldest records to the newest, they are the object store, the
// files that compaction writes, and the log:
//
//	Start        Evicted.Until       Logged           End
//	  |---- remote ----|-- compacted --|----- log -----|
//
// Each tier implements the interface tier, and Reader.tiersFrom selects the tiers for an offset. A query works on a
// View, a copy of the queue's state, so it holds no lock while it waits for a disk or the object store. It is repeated
// if records left their tier in the meantime.
//
// Reader serves the engine. Search and Decoder serve the engine's callers.
package read

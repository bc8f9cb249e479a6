// Package cleaner selects and copies the records that compaction retains: the newest record of each key, and tombstones
// for a limited time.
//
// It reads the queue twice. The first pass builds a hash table of the newest version of each key. A full table is
// spilled to a temporary file in hash order, and a new table is started; at the end, the tables are merged one hash
// range at a time. The result is one bit per record, by which the second pass copies. Memory use is bounded for any
// queue.
//
// The package does not access queue files, the log or a clock: the engine supplies batches and stores the output.
package cleaner

// Package cleaner compacts queues. It retains the newest record of each key, and tombstones for a limited time.
//
// A Compactor decides which queues of a replica are due, and replaces their compacted files within the free disk space.
// The compactors of a node share the threads, memory and I/O rate of a Pool.
//
// A Round selects and copies the records of one queue, without access to its files, the log or a clock. It reads the
// queue twice. The first pass builds a hash table of the newest version of each key. A full table is spilled to a
// temporary file in hash order, and a new table is started; at the end, the tables are merged one hash range at a time.
// The result is one bit per record, by which the second pass copies. Memory use is bounded for any queue.
package cleaner

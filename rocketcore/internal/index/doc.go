// Package index maps a queue and an offset, a time or a byte count to a batch's location in the log.
//
// It holds the index of every segment of one shard's log. The active segment is indexed in a Memory. When the segment
// closes, a sidecar is written once, in the background: a file with the runs of all queues in the segment, sorted by
// queue. Sixteen adjacent sidecars are summarized in a fence, a file that records which of them hold which queue;
// sixteen fences are summarized in another, and so on. A lookup therefore opens a handful of files regardless of the
// number of segments, and a queue costs nothing in segments without its records. Nothing is read at startup: files are
// opened on demand, and their blocks are kept in a size-limited cache.
//
// The whole index is derived from the log. A missing or corrupt file is rebuilt: a fence from the files below it, and a
// sidecar by the Rebuild function that the log's owner provides.
//
//	set, err := index.Open(index.Config{FS: fs, Dir: dir, UID: uid, Rebuild: scan})
//	m := set.Begin(sequence, from, guard)        // on the apply goroutine, which holds guard while it adds
//	hint = m.Add(queue, entry, bytesBefore, hint)
//	set.Seal(sequence, first, last)              // the sidecar is written in the background
//	err = set.Visit(queue, offset, nil, func(l index.Leaf, r index.Run) (bool, error) { ... })
//	set.Drop(sequence, kept)                     // earlier segments are deleted, except those in kept
//
// The package does not read the log or decode batches.
package index

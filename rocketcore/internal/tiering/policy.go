package tiering

import "time"

// Mode selects whether a queue uses tiered storage.
type Mode uint8

// Values of Mode.
const (
	ReadOnly Mode = iota // remote data is kept, and nothing is uploaded or evicted
	Off                  // remote data is discarded
	On
)

// Policy determines when a queue's records are uploaded, and how long they then stay on local disks. Records that
// are not uploaded stay until the queue's total retention deletes them.
type Policy struct {
	Mode Mode
	// LocalAge and LocalBytes are like QueuePolicy's MaxAge and MaxBytes (local.retention.ms and .bytes).
	LocalAge   time.Duration
	LocalBytes int64
	// CopyLag, if positive, delays the upload of a record until it has this age, or until CopyLagBytes follow it if
	// that is positive (remote.copy.lag.ms and .bytes).
	CopyLag      time.Duration
	CopyLagBytes int64
	// Moving indicates that another shard may be adopting the queue's ranges.
	Moving bool
}

// QueuePolicy is the part of a queue's configuration that tiered storage needs.
type QueuePolicy struct {
	Tier Policy
	// MaxAge and MaxBytes are the total retention (retention.ms and .bytes); 0 or less means unlimited.
	MaxAge   time.Duration
	MaxBytes int64
	// Compacted queues are not uploaded.
	Compacted bool
}

package rocketcore

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/duolog/duolog/internal/diskspace"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// admission rejects writes before they are proposed: malformed or oversized batches, and writes that do not fit on the
// disks.
type admission struct {
	log          *commitLog
	limits       *atomic.Pointer[Limits]
	commandBytes int
	disk         *diskspace.Monitor                  // may be nil
	checkDisk    func() error                        // Config.Disk; may be nil
	policy       func(message.Queue) RetentionPolicy // Config.Retention; may be nil
}

// checkAppend runs the checks that are possible before proposing, and returns the number of records. size is the
// command's overhead in addition to the appends.
func (ad *admission) checkAppend(a *Append, parts []Part, size int) (records int, err error) {
	size += a.Idempotency.bytes()
	for i := range parts {
		if err := ad.checkPart(&parts[i]); err != nil {
			return 0, err
		}
		records += parts[i].Batch.Count()
		size += state.AppendHead + len(parts[i].Attributes) + len(parts[i].Batch)
	}
	if len(parts) == 0 || records > message.MaxOrdinal {
		return 0, fmt.Errorf("%d batches with %d records: %w", len(parts), records, ErrInvalidBatch)
	}
	if size > ad.commandBytes {
		return 0, fmt.Errorf("append of %d bytes exceeds the limit of %d: %w", size, ad.commandBytes,
			ErrTooLarge)
	}
	if err := ad.admit(a.Queue, parts, size); err != nil {
		return records, err
	}
	return records, a.Idempotency.check()
}

func (ad *admission) checkPart(p *Part) error {
	b := p.Batch
	if len(b) < message.BatchHeaderBytes || len(b) > math.MaxInt32 || int(b.Length())+12 != len(b) {
		return fmt.Errorf("%d bytes are not a complete batch: %w", len(b), ErrInvalidBatch)
	}
	if n := b.Count(); n <= 0 || n > message.MaxOrdinal || int(b.LastOffsetDelta()) != n-1 {
		return fmt.Errorf("%d records, last offset delta %d: %w", n, b.LastOffsetDelta(), ErrInvalidBatch)
	}
	if b.IsControl() {
		return fmt.Errorf("control batches cannot be appended directly: %w", ErrInvalidBatch)
	}
	if b.IsTransactional() && (b.ProducerID() < 0 || p.Due != 0) {
		return fmt.Errorf("transactional batch has no producer ID or has a due time: %w", ErrInvalidBatch)
	}
	if b.ProducerID() >= 0 && (b.BaseSequence() < 0 || b.ProducerEpoch() < 0) {
		return fmt.Errorf("batch of producer %d has no sequence number or epoch: %w", b.ProducerID(), ErrInvalidBatch)
	}
	if p.Due != 0 {
		return ad.checkDue(p.Due)
	}
	return nil
}

// checkDue checks a due time against the maximum delay.
func (ad *admission) checkDue(due int64) error {
	limit, now := ad.limits.Load().MaxDelay, ad.log.now()
	// Allow one second between the caller's clock reading and this one.
	if due <= now+(limit+time.Second).Milliseconds() {
		return nil
	}
	ahead := min(due-now, math.MaxInt64/int64(time.Millisecond))
	return &DelayError{Delay: (time.Duration(ahead) * time.Millisecond).Round(time.Second), Limit: limit}
}

// admit returns a *DiskFullError if an append of size bytes must be rejected. While there is space it costs a few
// atomic loads.
func (ad *admission) admit(q message.Queue, parts []Part, size int) error {
	var err error
	if ad.checkDisk != nil {
		err = ad.checkDisk()
	}
	disk := ad.disk.State()
	switch {
	case err != nil:
	case ad.log.raft.QuorumSpace() >= diskspace.Full:
		err = &DiskFullError{Replicas: true}
	case !disk.FitsData(int64(size)):
		err = reserveError(disk)
	default:
		return nil
	}
	// Tombstones may use the reserve, because they are the only way to free the space of a compacted queue.
	fitsReserve := ad.admitToReserve() == nil && int64(size) <= disk.Workspace()/2
	if fitsReserve && ad.onlyTombstones(q, parts) {
		return nil
	}
	return err
}

// admitToReserve returns a *DiskFullError if not even tombstones and offset commits may be written.
func (ad *admission) admitToReserve() error {
	if disk := ad.disk.State(); disk.Level >= diskspace.Critical {
		return reserveError(disk)
	}
	if ad.log.raft.QuorumSpace() >= diskspace.Critical {
		return &DiskFullError{Replicas: true}
	}
	return nil
}

func reserveError(disk *diskspace.State) error {
	return &DiskFullError{Free: disk.Free, Reserve: disk.Reserve, Reclaimable: -1}
}

// onlyTombstones reports whether every record deletes a key of a compacted queue.
func (ad *admission) onlyTombstones(q message.Queue, parts []Part) bool {
	if ad.policy == nil || ad.policy(q).Compact == nil {
		return false
	}
	for i := range parts {
		var attributes []message.Attributes
		var err error
		if len(parts[i].Attributes) > 0 {
			attributes, err = message.DecodeAttributesInto(nil, parts[i].Attributes)
		}
		all := err == nil && parts[i].Due == 0
		if all {
			err = parts[i].Batch.EachKeyed(message.Limits{}, attributes, func(k message.Keyed) {
				all = all && k.Tombstone && k.Key != nil
			})
		}
		if !all || err != nil {
			return false
		}
	}
	return true
}

package read

import (
	"context"
	"fmt"
	"sync"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/rocketcore/internal/state"
	"github.com/duolog/duolog/rocketcore/message"
)

// Options controls a Read.
type Options struct {
	// MaxBytes limits the total size of the batches and their attributes. It is capped by Config.MaxBytes.
	MaxBytes int
	// MinOne returns the first batch even if it exceeds MaxBytes (Kafka's fetch rule).
	MinOne bool
	// MaxBatches limits the number of batches. 0 means unlimited.
	MaxBatches int
	// MaxRecords ends the read with the batch that reaches this many records, counted from the offset. 0 means
	// unlimited.
	MaxRecords int
	// MaxSkipped limits the batches that Want may skip in one call. The default is 16,384.
	MaxSkipped int
	// Want, if set, selects batches by tag hash; known is false if the batch must be decoded to find its tags. Other
	// batches are skipped without a disk read, and Next moves past them.
	Want func(tagHash int64, known bool) bool
	// Records indicates that the caller uses only records and attributes, through Decoder.EachRecord or EachMessage. A
	// batch whose decoded records are cached is then not read again, and is returned without Batch and Attributes.
	// Otherwise a consumer that takes thirty messages at a time from a batch of thousands would read it a hundred
	// times.
	Records bool
	// Isolation is the isolation level for Kafka transactions.
	Isolation Isolation
	// Loaded, if not nil, keeps the read from waiting for the object store. The read starts the download and fails with
	// tiered.ErrLoading, and Loaded is notified when a retry can make progress.
	Loaded notify.Signal
}

const defaultMaxSkipped = 16384

// NoWait is the Options.Loaded of a read that neither waits for a download nor retries.
var NoWait = notify.NewSignal()

// Result holds consecutive batches of a queue, in offset order.
type Result struct {
	Batches []Found
	// Next is the offset after the last batch returned or skipped, or from if there was none.
	Next message.Offset
	// Start and End are the queue's bounds at the time of the read: the first retained offset and the next offset to be
	// assigned. Everything below End is committed.
	Start, End message.Offset
	// Stable is the last stable offset: no transaction is open below it. Read-committed readers stop there.
	Stable message.Offset
	// Aborted lists the aborted transactions that overlap Batches, sorted by first offset. It is set only with
	// ReadCommitted.
	Aborted []Aborted
	// Bytes is the size of the queue's retained records at the time of the read.
	Bytes int64

	memory *readBuffers // nil if empty or released
}

// Release returns the memory of Batches to the pool. Calling it is optional. Afterwards, the batches and their
// attributes must not be used; records returned by Decoder.Records stay valid.
func (r *Result) Release() {
	if r.memory != nil {
		r.memory.release()
		r.memory, r.Batches = nil, nil
	}
}

// Read returns batches starting with the one that holds offset from; see rocketcore.Store.Read.
func (rd *Reader) Read(ctx context.Context, q message.Queue, from message.Offset, o Options) (Result, error) {
	for {
		v, err := rd.shard.View(q)
		if err != nil {
			return Result{Next: from}, err
		}
		result := Result{Next: from, Start: v.Start, End: v.End, Stable: v.Stable, Bytes: v.Kept}
		if from > v.End && rd.shard.Moving(q) { // the other shard may have the offset
			return result, fmt.Errorf("offset %d of queue %s: %w", from, q, state.ErrMoving)
		}
		if from < v.Start || from > v.End {
			return result, fmt.Errorf("offset %d of queue %s, whose range is %d to %d: %w", from, q, v.Start, v.End,
				state.ErrOffsetOutOfRange)
		}
		if o.Isolation != ReadUncommitted {
			v.End = v.Stable
		}
		if from >= v.End {
			return result, nil
		}
		err = rd.readView(ctx, &v, from, &o, &result)
		if err == nil || !rd.Moved(&v, from) {
			return result, err
		}
		// Retention passed from, or a snapshot replaced the log, during the read: retry.
		result.Release()
	}
}

// readView fills result with the first batches at or after an offset below the view's end.
func (rd *Reader) readView(ctx context.Context, v *View, from message.Offset, o *Options, result *Result) error {
	for {
		got, more, err := rd.tiersFrom(v, from)[0].read(ctx, *v, from, *o, *result)
		*result = got
		if !more {
			return err
		}
		result.Release()
		from = result.Next
	}
}

// readBuffers is the pooled memory of one read. Zeroing new memory costs a fifth of a large read, and garbage
// collection costs relatively more for small reads.
type readBuffers struct {
	picked  []batchLocation
	found   []Found
	before  []int64 // see eachLogged
	buffers []memory.Block
}

var readBufferPool = sync.Pool{New: func() any { return new(readBuffers) }}

// keptBatches limits the slice capacity that a readBuffers keeps for reuse.
const keptBatches = 1024

func (r *readBuffers) release() {
	for i := range r.buffers {
		r.buffers[i].Release()
	}
	if cap(r.picked) > keptBatches {
		*r = readBuffers{buffers: r.buffers}
	}
	clear(r.picked)
	clear(r.found)
	r.picked = r.picked[:0]
	r.found = r.found[:0]
	r.buffers = r.buffers[:0]
	readBufferPool.Put(r)
}

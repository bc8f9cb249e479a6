package broker

import (
	"math"
	"runtime"
	"strconv"

	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
)

// memoryBudget is the memory that the process may use, in bytes. Every limit on memory that clients can tie up is a
// fraction of it, with a ceiling that is reached at 4 GiB and a floor that admits the largest message.
type memoryBudget int64

// share returns a fraction of the budget, clamped to a range.
func (m memoryBudget) share(divisor, floor, ceiling int64) int64 {
	return min(max(int64(m)/divisor, floor), ceiling)
}

// wire limits the frames and responses of one listener. o holds the protocol's own limits, or zeros for wire's
// defaults.
func (m memoryBudget) wire(o *wire.Options, maxMessageBytes int) {
	largest := int64(maxMessageBytes) + messageOverhead
	o.MaxInFlightBytes = m.share(8, 2*largest, 512<<20)
	if o.MaxFrameBytes == 0 {
		o.MaxFrameBytes = wire.DefaultOptions().MaxFrameBytes
	}
	o.MaxFrameBytes = int(min(int64(o.MaxFrameBytes), o.MaxInFlightBytes))
	// a log's proposal budget, plus the requests read in the meantime
	o.PacedBytes = m.proposals(runtime.GOMAXPROCS(0)) * 3 / 2
	o.MaxQueuedBytes = m.share(64, largest, 64<<20)
}

// cleaner limits the memory for compaction.
func (m memoryBudget) cleaner(o rocketcore.CleanerOptions) rocketcore.CleanerOptions {
	o.Memory = min(o.Memory, m.share(16, 1<<20, math.MaxInt64))
	return o
}

// peers limits the memory that other nodes can tie up: frames that each carry a log entry. A node with more memory may
// accept a larger message than this node would, and every replica must be able to receive it. Options.BulkBytes limits
// the data queued for a peer.
func (m memoryBudget) peers(o *wire.Options) {
	o.MaxFrameBytes = maxMessageBytes + messageOverhead + 4<<20
	o.MaxInFlightBytes = m.share(8, int64(o.MaxFrameBytes), 512<<20)
}

// maxFetchBytes is the maximum size of a Fetch response, as in Kafka.
const maxFetchBytes = 55 << 20

// kafka limits Fetch responses.
func (m memoryBudget) kafka(o *kafkacompat.Options) {
	o.FetchMemoryBytes = m.share(16, 8<<20, 256<<20)
	o.MaxFetchBytes = int(min(maxFetchBytes, o.FetchMemoryBytes))
}

// fetchField reports the configured value capped by the memory budget.
type fetchField struct{ number[int] }

func (f fetchField) get(o *Options) string { return strconv.Itoa(o.kafka().MaxFetchBytes) }

// proposals limits the bytes queued for a shard's log. Two write rounds keep the disk busy. More would only wait and be
// evicted from the CPU caches before being written, so the limit grows with the number of CPUs. One command is always
// accepted, however large.
func (m memoryBudget) proposals(processors int) int64 {
	const perProcessor = 8 << 20
	return m.share(32, 2<<20, min(int64(max(processors, 2))*perProcessor, 128<<20))
}

// store limits a shard's memory: proposals, the log tail and caches.
func (m memoryBudget) store(o *rocketcore.Options) {
	o.Log.ProposalBytes = m.proposals(runtime.GOMAXPROCS(0))
	o.Log.TailBytes = m.share(64, 2<<20, 8<<20)
	o.Log.ApplyBytes = m.share(64, 2<<20, 32<<20)
	o.IndexCacheBytes = m.share(64, 2<<20, 32<<20)
	o.DecodeCacheBytes = m.share(64, 2<<20, 16<<20)
	o.DecodeBytes = m.share(64, 2<<20, 64<<20)
}

package broker

import (
	"math"
	"runtime"
	"strconv"

	"github.com/duolog/duolog/kafkacompat"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
)

// allowance is the memory that the process may take, in bytes. Every bound on what clients can make the node hold is a share of it, with
// a ceiling that a machine of 4 GiB reaches, and a floor that lets the largest message through.
type allowance int64

// share is a part of the memory within two bounds.
func (m allowance) share(divisor, least, most int64) int64 {
	return min(max(int64(m)/divisor, least), most)
}

// wire bounds the frames and the replies of one listener. o has the protocol's own limits, or zeros for wire's.
func (m allowance) wire(o *wire.Options, maxMessageBytes int) {
	largest := int64(maxMessageBytes) + aroundMessage
	o.MaxInFlightBytes = m.share(8, 2*largest, 512<<20)
	if o.MaxFrameBytes == 0 {
		o.MaxFrameBytes = wire.DefaultOptions().MaxFrameBytes
	}
	o.MaxFrameBytes = int(min(int64(o.MaxFrameBytes), o.MaxInFlightBytes))
	o.PacedBytes = m.proposals(runtime.GOMAXPROCS(0)) * 3 / 2 // what a log takes, and what is read meanwhile
	o.MaxQueuedBytes = m.share(64, largest, 64<<20)
}

// cleaner bounds the memory of compaction.
func (m allowance) cleaner(o rocketcore.CleanerOptions) rocketcore.CleanerOptions {
	o.Memory = min(o.Memory, m.share(16, 1<<20, math.MaxInt64))
	return o
}

// peers bounds what other nodes can make this one hold: frames with one entry of a log in each. A node with more memory may have taken a
// larger message than this one would, which all replicas need to get. Options.BulkBytes bounds what waits for one of them.
func (m allowance) peers(o *wire.Options) {
	o.MaxFrameBytes = maxMessageBytes + aroundMessage + 4<<20
	o.MaxInFlightBytes = m.share(8, int64(o.MaxFrameBytes), 512<<20)
}

// maxFetchBytes is the most that one answer to a Fetch request holds, as in Kafka.
const maxFetchBytes = 55 << 20

// kafka bounds the answers to Fetch requests.
func (m allowance) kafka(o *kafkacompat.Options) {
	o.FetchMemoryBytes = m.share(16, 8<<20, 256<<20)
	o.MaxFetchBytes = int(min(maxFetchBytes, o.FetchMemoryBytes))
}

// fetchField shows what the memory leaves of what is set.
type fetchField struct{ number[int] }

func (f fetchField) get(o *Options) string { return strconv.Itoa(o.kafka().MaxFetchBytes) }

// proposals bounds what waits for a shard's log. Two rounds of writing keep the disk busy. More would only wait, and leave the processors' caches
// before it is written, so the bound grows with the processors. One command is always taken, however large.
func (m allowance) proposals(processors int) int64 {
	const perProcessor = 8 << 20
	return m.share(32, 2<<20, min(int64(max(processors, 2))*perProcessor, 128<<20))
}

// store bounds what a shard holds: proposals, the tail of the log, caches.
func (m allowance) store(o *rocketcore.Options) {
	o.Log.ProposalBytes = m.proposals(runtime.GOMAXPROCS(0))
	o.Log.TailBytes = m.share(64, 2<<20, 8<<20)
	o.Log.ApplyBytes = m.share(64, 2<<20, 32<<20)
	o.IndexCacheBytes = m.share(64, 2<<20, 32<<20)
	o.DecodeCacheBytes = m.share(64, 2<<20, 16<<20)
	o.DecodeBytes = m.share(64, 2<<20, 64<<20)
}

package config

import (
	"cmp"
	"math"
	"runtime"
	"strconv"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
)

// Every limit on memory that clients can tie up is a fraction of Options.MemoryBytes, with a ceiling that is reached at
// 4 GiB and a floor that admits the largest message.

// memoryShare returns a fraction of the budget, clamped to a range.
func (o *Options) memoryShare(divisor, floor, ceiling int64) int64 {
	return min(max(o.MemoryBytes/divisor, floor), ceiling)
}

// MessageOverhead is the maximum overhead around a batch in a shard command or a frame.
const MessageOverhead = 1 << 20

// LargestMessage is the largest batch that can be stored: a shard's index has 26 bits for the length of a command.
const LargestMessage = 1<<26 - 1 - MessageOverhead

// MessageCapacity returns the largest message for which a node sizes its buffers at startup. It exceeds
// message.max.bytes where that is cheap, so that topics can allow larger messages and the setting can be raised at
// runtime.
func (o *Options) MessageCapacity() int {
	if o.messageCapacity > 0 {
		return o.messageCapacity
	}
	affordable := min(LargestMessage, o.MemoryBytes/32-MessageOverhead)
	return max(o.Topics.MaxMessageBytes, int(affordable))
}

// FixMessageCapacity keeps MessageCapacity at its current value, because a running node cannot resize its buffers.
func (o *Options) FixMessageCapacity() { o.messageCapacity = o.MessageCapacity() }

// commandBytes returns the maximum size of a shard command: the largest batch plus its overhead.
func (o *Options) commandBytes() int { return o.MessageCapacity() + MessageOverhead }

// InFlightBytes limits the requests in progress of one client listener, or of all gRPC listeners.
func (o *Options) InFlightBytes() int64 { return o.memoryShare(8, 2*int64(o.commandBytes()), 512<<20) }

// LimitClients limits the frames and responses of one client listener. w holds the protocol's own limits, or zeros for
// wire's defaults.
func (o *Options) LimitClients(w *wire.Options) {
	largest := int64(o.commandBytes())
	w.MaxInFlightBytes = o.InFlightBytes()
	w.MaxFrameBytes = min(cmp.Or(w.MaxFrameBytes, wire.DefaultOptions().MaxFrameBytes), int(w.MaxInFlightBytes))
	// a log's proposal budget, plus the requests read in the meantime
	w.PacedBytes = o.proposalBytes(runtime.GOMAXPROCS(0)) * 3 / 2
	w.MaxQueuedBytes = o.memoryShare(64, largest, 64<<20)
}

// LimitPeers limits the memory that other nodes can tie up: frames that each carry a log entry. A node with more memory
// may accept a larger message than this node would, and every replica must be able to receive it.
func (o *Options) LimitPeers(w *wire.Options) {
	w.MaxFrameBytes = LargestMessage + MessageOverhead + 4<<20
	w.MaxInFlightBytes = o.memoryShare(8, int64(w.MaxFrameBytes), 512<<20)
}

// PeerQueueBytes limits the data queued for a peer.
func (o *Options) PeerQueueBytes() int64 { return o.memoryShare(64, int64(o.commandBytes()), 64<<20) }

// CleanerOptions returns the resource limits of compaction.
func (o *Options) CleanerOptions() rocketcore.CleanerOptions {
	c := o.Storage.Cleaner
	c.Memory, c.IdleProcessors = min(c.Memory, o.memoryShare(16, 1<<20, math.MaxInt64)), o.IdleProcessors
	return c
}

// KafkaRequestBytes limits the memory of one decoded Kafka request and its response. The floor admits 100,000
// partitions.
func (o *Options) KafkaRequestBytes() int64 { return o.memoryShare(4, 64<<20, 1<<30) }

// SessionPartitions limits the partitions of all fetch sessions.
func (o *Options) SessionPartitions() int { return int(o.memoryShare(2<<10, 1<<15, 500_000)) }

// LongPolls limits the waiting pulls and pops of remoting clients, each of which has a goroutine.
func (o *Options) LongPolls() int { return int(o.memoryShare(16<<10, 1<<12, 100_000)) }

// transactionalIDs limits the transactional ids of a coordinator.
func (o *Options) transactionalIDs() int { return int(o.memoryShare(2<<10, 1<<15, 200_000)) }

// groupBytes limits the member metadata of a coordinator's groups. The floor admits a group of the maximum size.
func (o *Options) groupBytes() int { return int(o.memoryShare(8, 16<<20, 512<<20)) }

// maxFetchBytes is the maximum size of a Fetch response, as in Kafka.
const maxFetchBytes = 55 << 20

// FetchLimits returns the memory for all Fetch responses, and the maximum size of one.
func (o *Options) FetchLimits() (total int64, response int) {
	total = o.memoryShare(16, 8<<20, 256<<20)
	return total, min(o.Kafka.FetchBytes, maxFetchBytes, int(total))
}

// fetchField reports the configured value capped by the memory budget.
var fetchField = field{controller.TypeLong, func(o *Options) string {
	_, response := o.FetchLimits()
	return strconv.Itoa(response)
}, number(func(o *Options) *int { return &o.Kafka.FetchBytes }).set}

// proposalBytes limits the bytes queued for a shard's log. Two write rounds keep the disk busy. More would only wait
// and be evicted from the CPU caches before being written, so the limit grows with the number of CPUs. One command is
// always accepted, however large.
func (o *Options) proposalBytes(processors int) int64 {
	const perProcessor = 8 << 20
	return o.memoryShare(32, 2<<20, min(int64(max(processors, 2))*perProcessor, 128<<20))
}

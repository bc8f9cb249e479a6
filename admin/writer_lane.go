package admin

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// Limits of a batch. A topic may have a lower limit, which shows when it rejects a batch.
const (
	batchMessages = 8 << 10
	batchBytes    = 512 << 10
)

// priorityProperty makes the broker choose a message's partition.
const priorityProperty = "_SYS_MSG_PRIORITY_"

// lane holds a Writer's messages for one partition.
type lane struct {
	partition partitionID
	batches   bool // the cluster supports record batches
	queued    []*pendingInput
	sending   bool // a goroutine drains the lane and owns what follows

	producer message.Producer
	limit    int // messages per batch
	records  []message.Record
}

func newLane(p partitionID, batches bool) *lane {
	return &lane{partition: p, batches: batches, producer: newProducerID(), limit: batchMessages}
}

// newProducerID draws an id from a range that the cluster, which counts from 0, never assigns.
func newProducerID() message.Producer { return message.Producer{ID: 1<<62 | rand.Int64()} }

// next returns the queued messages that form the next batch. Their indexes are less than before.
func (l *lane) next(before int) []*pendingInput {
	first := l.queued[0]
	n, size := 1, first.size
	if !l.batches || sentAlone(first) {
		return l.queued[:1]
	}
	for ; n < min(len(l.queued), l.limit); n++ {
		p := l.queued[n]
		size += p.size
		if size > batchBytes || p.index >= before || p.Kafka != first.Kafka || p.Flag != first.Flag ||
			sentAlone(p) {
			break
		}
	}
	return l.queued[:n]
}

// sentAlone reports whether a message has a property that RocketMQ does not apply in a batch.
func sentAlone(p *pendingInput) bool {
	return !p.Kafka && slices.ContainsFunc(p.Headers, func(h message.Header) bool {
		return message.Delays(h.Key) || h.Key == priorityProperty
	})
}

type sendResult struct {
	queue   client.Queue
	offset  int64
	err     error
	split   bool // the batch was rejected; smaller batches may be accepted, and identify the message at fault
	unknown bool // the batch may have been stored despite err
}

func (l *lane) send(
	ctx context.Context, route *TopicRoute, batch []*pendingInput, codec message.Codec,
) (r sendResult) {
	first := batch[0]
	if !l.batches {
		return l.sendLegacy(ctx, route, first)
	}
	for _, p := range batch {
		l.records = append(l.records, p.Record)
	}
	producer := &l.producer
	if slices.ContainsFunc(first.Headers, func(h message.Header) bool { return h.Key == priorityProperty }) {
		producer = new(newProducerID()) // the lane's sequence holds only in its own partition
	}
	out := &client.Outgoing{
		Body: message.Build(l.records, message.BuildOptions{Codec: codec, Producer: producer}), Flag: first.Flag,
		FromKafka: first.Kafka,
	}
	clear(l.records)
	l.records = l.records[:0]
	r.err = route.retry(ctx, l.partition, func(ctx context.Context, c *client.Client, q client.Queue) (err error) {
		r.queue = q
		r.offset, err = c.SendRecords(ctx, q, out)
		r.unknown = r.unknown || err != nil && !isRejection(err)
		return err
	})
	switch {
	case r.err == nil:
		producer.Sequence = (producer.Sequence + int32(len(batch))) & math.MaxInt32
		l.limit = min(l.limit+l.limit/8+1, batchMessages)
	case len(batch) > 1 && !r.unknown && hasResponseCode(r.err, remoting.MessageIllegal):
		r.split, l.limit = true, len(batch)/2
	}
	return r
}

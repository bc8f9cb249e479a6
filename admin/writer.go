package admin

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// Limits on the messages that a Writer has accepted and not yet reported.
const (
	bufferedMessages = 64 << 10
	bufferedBytes    = 32 << 20
)

// maxRecordBytes is the largest record that a node accepts from a Writer, whatever the topic's limit.
const maxRecordBytes = 15<<20 - 1<<10

// Input is a message for a Writer.
type Input struct {
	message.Record
	Kafka bool  // store a Kafka record instead of a RocketMQ message, whose properties would be the headers
	Flag  int32 // of a RocketMQ message
	// Source is the partition that the message is copied from, or negative. It takes precedence over the key.
	Source int32
	Number int // position in the caller's input, for Written
}

// WriterOptions configures NewWriter.
type WriterOptions struct {
	Partitioner string
	Partition   int32  // if not negative, the partition of all messages
	Broker      string // if set, Partition is a queue id on this broker
	Codec       message.Codec
	// Stored receives the locations of stored messages, in input order. Calls are not concurrent.
	Stored func(locations []Sent)
}

// Written is the outcome of a Writer.
type Written struct {
	Messages, Bytes int // acknowledged
	// Failed is the Number of the first message that was not acknowledged, or 0. Later is the number of acknowledged
	// messages after it. Unknown counts the messages that were sent without a definite response.
	Failed, Later, Unknown int
}

// Writer sends messages to a topic in batches. Each partition has one batch in flight, and its next batch collects the
// messages that arrive meanwhile, so a single message is sent at once. Batches have sequence numbers, so a retry
// neither duplicates nor reorders messages.
type Writer struct {
	WriterOptions
	route       *TopicRoute
	ctx         context.Context // of the sends
	partitioner kgo.TopicPartitioner
	lanes       []*lane // as in TopicRoute.partitions
	byNumber    map[int32]*lane
	online      int   // lanes that had a leader at the start
	fixed       *lane // of WriterOptions.Partition
	senders     sync.WaitGroup
	failure     chan struct{} // closed when err is first set

	mu        sync.Mutex // guards what follows, and the lanes' queues
	space     sync.Cond
	pending   []*pendingInput // in input order
	bytes     int             // of pending
	added     int
	turn      int
	closed    bool
	failedAt  int // index of the first message that failed
	err       error
	written   Written
	locations []Sent // buffer
}

type pendingInput struct {
	Input
	index, size int
	queue       *client.Queue // set when stored
	offset      int64
}

// NewWriter returns a writer. Cancelling ctx abandons the messages that are not yet stored.
func NewWriter(ctx context.Context, route *TopicRoute, o WriterOptions) (*Writer, error) {
	if !IsPartitioner(o.Partitioner) {
		return nil, fmt.Errorf("%w: unknown partitioner %q; use murmur2, crc32 or fnv1a", ErrUsage, o.Partitioner)
	}
	queues := route.Queues()
	w := &Writer{
		WriterOptions: o, route: route, ctx: ctx, partitioner: partitioners[o.Partitioner].ForTopic(route.topic),
		byNumber: map[int32]*lane{}, online: len(queues), failure: make(chan struct{}), failedAt: math.MaxInt,
	}
	w.space.L = &w.mu
	for _, p := range route.partitions() {
		l := newLane(p, queues[0].RecordBatches)
		w.lanes = append(w.lanes, l)
		if p.broker == "" {
			w.byNumber[p.number] = l
		}
	}
	if o.Partition < 0 {
		return w, nil
	}
	at := slices.IndexFunc(queues, func(q client.Queue) bool { return isQueue(&q, o.Partition, o.Broker) })
	if at >= 0 {
		w.fixed = w.lanes[at]
	} else {
		w.fixed = w.byNumber[o.Partition]
		if w.fixed == nil || o.Broker != "" {
			return nil, notFound("topic %q has no queue %d (queue count: %d)", route.topic, o.Partition, len(w.lanes))
		}
	}
	return w, nil
}

// Add queues a message and takes ownership of its memory. It blocks while the buffer is full. After a failure or Close
// it returns context.Canceled.
func (w *Writer) Add(in *Input) error {
	p := &pendingInput{Input: *in, size: len(in.Key) + len(in.Value)}
	for _, h := range in.Headers {
		p.size += len(h.Key) + len(h.Value)
	}
	if p.size > maxRecordBytes {
		return fmt.Errorf("message is %s bytes, limit is %s", text.Number(p.size), text.Number(maxRecordBytes))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for (len(w.pending) >= bufferedMessages || w.bytes >= bufferedBytes) && w.err == nil && !w.closed {
		w.space.Wait()
	}
	if w.err != nil || w.closed {
		return context.Canceled
	}
	p.index = w.added
	w.added++
	w.bytes += p.size
	w.pending = append(w.pending, p)
	l := w.choose(in)
	l.queued = append(l.queued, p)
	if !l.sending {
		l.sending = true
		w.senders.Go(func() { w.drain(l) })
	}
	return nil
}

func (w *Writer) choose(in *Input) *lane {
	switch {
	case w.fixed != nil:
		return w.fixed
	case in.Source >= 0:
		return w.laneOf(int(in.Source) % len(w.lanes))
	case in.Key != nil:
		return w.laneOf(w.partitioner.Partition(&kgo.Record{Key: in.Key}, len(w.lanes)))
	}
	w.turn++
	return w.lanes[(w.turn-1)%w.online]
}

func (w *Writer) laneOf(partition int) *lane {
	if l := w.byNumber[int32(partition)]; l != nil {
		return l
	}
	return w.lanes[partition] // the route does not number its queues consecutively
}

// drain sends a lane's messages. After a failure, it still sends the messages that precede the failed one, so that the
// user can resume from there.
func (w *Writer) drain(l *lane) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(l.queued) > 0 && l.queued[0].index < w.failedAt {
		batch := l.next(w.failedAt)
		w.mu.Unlock()
		result := l.send(w.ctx, w.route, batch, w.Codec)
		w.mu.Lock()
		switch {
		case result.err == nil:
			for i, p := range batch {
				p.queue, p.offset = &result.queue, result.offset+int64(i)
				w.written.Bytes += p.size
			}
			w.written.Messages += len(batch)
			clear(batch)
			l.queued = l.queued[len(batch):]
			w.report()
		case !result.split:
			w.fail(batch, &result)
		}
	}
	l.sending = false
}

func (w *Writer) fail(batch []*pendingInput, result *sendResult) {
	if result.unknown {
		w.written.Unknown += len(batch)
	}
	if w.err == nil {
		close(w.failure)
	}
	if first := batch[0]; first.index < w.failedAt {
		w.failedAt = first.index
		w.written.Failed = first.Number
		w.err = result.err
	}
	w.space.Broadcast()
}

// report passes the locations of the leading stored messages to Stored, and frees their space.
func (w *Writer) report() {
	n := 0
	for w.locations = w.locations[:0]; n < len(w.pending) && w.pending[n].queue != nil; n++ {
		p := w.pending[n]
		w.bytes -= p.size
		if w.Stored != nil {
			w.locations = append(w.locations, SentTo(*p.queue, p.offset))
		}
	}
	clear(w.pending[:n])
	w.pending = w.pending[n:]
	if len(w.locations) > 0 {
		w.Stored(w.locations)
	}
	w.space.Broadcast()
}

// Failed is closed when a message could not be stored.
func (w *Writer) Failed() <-chan struct{} { return w.failure }

// Progress returns the counts so far.
func (w *Writer) Progress() Written {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.written
}

// Close waits for the queued messages. The error is that of the first message that was not stored.
func (w *Writer) Close() (Written, error) {
	w.mu.Lock()
	w.closed = true
	w.space.Broadcast()
	w.mu.Unlock()
	w.senders.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending = slices.DeleteFunc(w.pending, func(p *pendingInput) bool { return p.queue == nil })
	w.written.Later = len(w.pending)
	w.report()
	return w.written, w.err
}

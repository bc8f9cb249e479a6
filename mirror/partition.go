package mirror

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// partition is a copier's work on one queue.
type partition struct {
	copier *copier
	job    job
	topic  *image.MirrorTopic
	placed *image.MirrorPartition
	queue  message.Queue

	// The fields below belong to the partition's lane, and are reset for each session.
	cursor             source.Cursor
	writer             *rocketcore.MirrorWriter // only while copying
	start, sourceStart int64
	dropped            bool      // it has failed in this session
	lateWrite          time.Time // when it was last reported

	mu        sync.Mutex // guards the fields below, which progress reports
	sourceEnd int64      // -1 if unknown
	verified  bool       // the last read has succeeded
	err       string
	denied    bool
	produced  int64 // see progress.Produced
}

// Parts of the texts of events, by which findings recognize them.
const (
	undeliverableEvent = "too large for RocketMQ consumers"
	lateWriteEvent     = "a producer wrote to the source after the promotion"
)

// lateWriteInterval is how often a partition reports that producers still write to the source.
const lateWriteInterval = 5 * time.Second

// begin positions the cursor by the replicated state.
func (p *partition) begin(ctx context.Context) (err error) {
	store := p.copier.store
	p.writer = nil
	p.dropped = false
	p.sourceStart = 0
	p.cursor = source.Cursor{
		Topic: p.topic.SourceName, TopicID: p.topic.SourceID, Epoch: -1,
		Queue: source.Queue{Broker: p.placed.Broker, Number: p.placed.Queue},
	}
	if p.job == trailing {
		p.cursor.Offset = lateOffset(store.Records(), p.queue, p.placed)
		return nil
	}
	if p.writer, err = store.Mirrors().Writer(p.queue, Generation); err != nil {
		return err
	}
	bounds, err := store.Bounds(p.queue)
	p.cursor.Offset, p.start = int64(p.writer.End()), int64(bounds.Start)
	if err != nil || bounds.Start == bounds.End {
		return err
	}
	if last, ok := store.Search().MirroredEpoch(p.queue, math.MaxInt32); ok {
		p.cursor.Epoch = last.Epoch
	}
	if p.placed.Broker == "" {
		return nil
	}
	got, err := store.Read(ctx, p.queue, bounds.End-1, rocketcore.ReadOptions{MinOne: true, MaxBatches: 1})
	defer got.Release()
	if len(got.Batches) == 1 && got.Batches[0].Batch.Count() == 1 {
		p.cursor.Timestamp = got.Batches[0].Batch.MaxTimestamp()
	}
	return err
}

// take stores a chunk, advances the cursor, and returns the size of the chunk's batches.
func (p *partition) take(ctx context.Context, chunk *source.Chunk) (bytes int, err error) {
	if chunk.Err != nil {
		return 0, chunk.Err
	}
	if from := max(p.cursor.Offset, p.placed.Start); chunk.Start > from {
		err := p.report(ctx, false, chunk.Start-from, fmt.Sprintf(
			"the source deleted offsets %d to %d before they were copied", from, chunk.Start-1))
		if err != nil {
			return 0, err
		}
	}
	if err := p.reportContents(ctx, chunk); err != nil {
		return 0, err
	}
	records := 0
	for i := range chunk.Batches {
		bytes += len(chunk.Batches[i].Batch)
		records += chunk.Batches[i].Batch.Count()
	}
	if p.job == trailing {
		err = p.appendLate(ctx, chunk)
	} else {
		p.copy(chunk)
	}
	if err != nil {
		return 0, err
	}
	if records > 0 {
		p.copier.counters.records.With(p.copier.mirror.Name).Add(float64(records))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sourceEnd = chunk.End
	p.verified = true
	p.err = ""
	p.denied = false
	p.produced = max(p.produced, chunk.Produced)
	return bytes, nil
}

// reportContents stores the events of a chunk. That precedes storing the chunk, so a crash loses none.
func (p *partition) reportContents(ctx context.Context, chunk *source.Chunk) error {
	for _, offset := range chunk.Oversized {
		err := p.report(ctx, false, 1, fmt.Sprintf("the message at offset %d is %s", offset, undeliverableEvent))
		if err != nil {
			return err
		}
	}
	// A failover may have left earlier messages behind.
	late := p.job == trailing && chunk.Produced > max(p.placed.SourceEnd, 0)
	if !late || time.Since(p.lateWrite) < lateWriteInterval {
		return nil
	}
	err := p.copier.propose(ctx, &controller.ReportMirror{Reports: []controller.MirrorReport{{
		TopicID: p.topic.TopicID, Events: []image.MirrorEvent{{Partition: -1, Text: lateWriteEvent}},
	}}})
	if err == nil {
		p.lateWrite = time.Now()
	}
	return err
}

// copy proposes a chunk's batches. The writer's Wait reports errors.
func (p *partition) copy(chunk *source.Chunk) {
	w := p.writer
	restart := func(offset int64) {
		w.Restart(message.Offset(offset))
		p.start = offset
	}
	switch {
	case chunk.Start > p.cursor.Offset:
		restart(chunk.Start)
	case p.start == p.cursor.Offset && len(chunk.Batches) > 0 && chunk.Batches[0].Base < w.End():
		restart(int64(chunk.Batches[0].Base)) // the source starts inside a batch
	}
	for _, b := range chunk.Batches {
		w.Append(b)
	}
	w.SkipTo(message.Offset(chunk.Next))
	p.cursor.Offset, p.sourceStart = int64(w.End()), chunk.Start
}

// fail takes the partition out of its session. If a retry cannot help, it fails the topic.
func (p *partition) fail(ctx context.Context, err error) {
	p.dropped = true
	p.setError(err)
	_, broken := errors.AsType[*source.BrokenError](err)
	if broken || errors.Is(err, rocketcore.ErrTooLarge) || errors.Is(err, rocketcore.ErrInvalidBatch) {
		_ = p.report(ctx, true, 0, err.Error()) // if this fails, the next session finds the same cause
	}
}

// setError records why the partition is not being copied. The manager logs it.
func (p *partition) setError(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.verified, p.err = false, text.Message(err.Error())
	p.denied = errors.Is(err, source.ErrDenied)
}

// report stores an event in the metadata.
func (p *partition) report(ctx context.Context, failed bool, lost int64, event string) error {
	event = text.Short(fmt.Sprintf("partition %d: %s", p.queue.Number, event), image.MaxMirrorText/2)
	p.copier.Log.Error("mirrored topic is incomplete", "mirror", p.topic.Mirror, "topic", p.topic.Name, "reason", event)
	return p.copier.propose(ctx, &controller.ReportMirror{Reports: []controller.MirrorReport{{
		TopicID: p.topic.TopicID, Failed: failed,
		Events: []image.MirrorEvent{{Partition: p.queue.Number, Lost: lost, Text: event}},
	}}})
}

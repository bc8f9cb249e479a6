package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Consume reads all records that are in the topics when it starts. p may be nil.
func Consume(ctx context.Context, o Options, p *Progress) (Result, error) {
	if p == nil {
		p = NewProgress()
	}
	b, err := o.connect(ctx)
	if err != nil {
		return Result{}, err
	}
	defer b.close()
	var took time.Duration
	var bytes int64
	if kafka, ok := b.(*kafkaBroker); ok && o.Raw {
		took, bytes, err = kafka.readRaw(ctx, p)
	} else {
		took, bytes, err = o.read(ctx, b, p)
	}
	if err == nil && p.Records.Load() == 0 {
		err = fmt.Errorf("topic %s is empty", o.Topic)
	}
	r := o.result("consume", p, took, false)
	r.Bytes = bytes
	return r, err
}

// read consumes record by record and counts the value bytes.
func (o *Options) read(ctx context.Context, b broker, p *Progress) (time.Duration, int64, error) {
	var began time.Time
	var records int64
	var bytes atomic.Int64
	err := b.follow(ctx, o.topics(), true, func(there int64) {
		began, records = time.Now(), there
	}, func(value []byte) bool {
		bytes.Add(int64(len(value)))
		return p.Records.Add(1) < records
	})
	return time.Since(began), bytes.Load(), err
}

// EndToEnd produces at Options.Rate and consumes the records. Latency is measured from a record's scheduled send time
// to its receipt or, with Options.Delay, from its scheduled delivery time. p may be nil.
func EndToEnd(ctx context.Context, o Options, p *Progress) (Result, error) {
	if o.Rate <= 0 {
		return Result{}, errors.New("measuring latency requires a fixed rate")
	}
	if p == nil {
		p = NewProgress()
	}
	b, err := o.connect(ctx)
	if err != nil {
		return Result{}, err
	}
	defer b.close()
	if err := o.createAll(ctx, b); err != nil {
		return Result{}, err
	}
	r := reader{run: rand.Uint64() | 1, progress: p, done: make(chan struct{}), ready: make(chan struct{})}
	reading, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var following sync.WaitGroup
	var broken error
	following.Go(func() {
		broken = b.follow(reading, o.topics(), false, func(int64) { close(r.ready) }, r.take)
		stop(broken)
	})
	select {
	case <-r.ready:
	case <-reading.Done():
		following.Wait()
		return Result{}, broken
	}
	written := &Progress{stall: p.stall}
	took, err := o.write(reading, b, r.run, written)
	p.Rejected.Store(written.Rejected.Load())
	if err == nil {
		err = r.await(reading, written.Records.Load(), o.Delay)
	}
	stop(errDone)
	following.Wait()
	description := "latency"
	if o.Delay > 0 {
		description = "delay"
	}
	return o.result(description, p, took, true), err
}

// reader receives the records of one run.
type reader struct {
	run      uint64
	progress *Progress
	ready    chan struct{}

	wanted atomic.Int64 // 0 until all records are produced
	done   chan struct{}
	once   sync.Once
}

func (r *reader) take(value []byte) bool {
	at, own := stampOf(value, r.run)
	if !own {
		return true
	}
	r.progress.Times.Add(time.Since(at))
	if n, wanted := r.progress.Records.Add(1), r.wanted.Load(); wanted > 0 && n >= wanted {
		r.finish()
	}
	return true
}

func (r *reader) finish() { r.once.Do(func() { close(r.done) }) }

// stallTimeout is how long to wait for outstanding records or responses.
const stallTimeout = 30 * time.Second

// await waits until all produced records have been received.
func (r *reader) await(ctx context.Context, written int64, delay time.Duration) error {
	r.wanted.Store(written)
	if r.progress.Records.Load() >= written {
		r.finish()
	}
	select {
	case <-r.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(delay + stallTimeout):
		return fmt.Errorf("%d records were acknowledged, but %d were not received within %v", written,
			written-r.progress.Records.Load(), stallTimeout)
	}
}

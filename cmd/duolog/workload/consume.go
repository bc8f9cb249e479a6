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

// Consume reads everything that the topics have when it begins. p may be nil.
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

// read takes record after record, and counts the bytes of their values.
func (o *Options) read(ctx context.Context, b broker, p *Progress) (time.Duration, int64, error) {
	var began time.Time
	var records int64
	var bytes atomic.Int64
	err := b.follow(ctx, o.topics(), true, func(there int64) { began, records = time.Now(), there }, func(value []byte) bool {
		bytes.Add(int64(len(value)))
		return p.Records.Add(1) < records
	})
	return time.Since(began), bytes.Load(), err
}

// EndToEnd writes at Options.Rate and reads what it writes: the latency is from when a record was due to be written until a
// consumer has it. With Options.Delay it is from when the delayed message fell due. p may be nil.
func EndToEnd(ctx context.Context, o Options, p *Progress) (Result, error) {
	if o.Rate <= 0 {
		return Result{}, errors.New("a latency is only worth something at a fixed rate")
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
	written := &Progress{trouble: p.trouble}
	took, err := o.write(reading, b, r.run, written)
	p.Refused.Store(written.Refused.Load())
	if err == nil {
		err = r.await(reading, written.Records.Load(), o.Delay)
	}
	stop(errDone)
	following.Wait()
	what := "latency"
	if o.Delay > 0 {
		what = "delay"
	}
	return o.result(what, p, took, true), err
}

// reader takes the records of one run in.
type reader struct {
	run      uint64
	progress *Progress
	ready    chan struct{}

	wanted atomic.Int64 // 0 until all is written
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

// patience is how long the last records may take to arrive.
const patience = 30 * time.Second

// await waits until everything that was written has come.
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
	case <-time.After(delay + patience):
		return fmt.Errorf("of %d records that were acknowledged, %d have not come after %v", written, written-r.progress.Records.Load(), patience)
	}
}

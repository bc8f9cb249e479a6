package workload

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"time"
)

// stampBytes is the size of a record's prefix: the run id, and the scheduled send or delivery time in nanoseconds.
const stampBytes = 16

// filler returns an incompressible record value.
func filler(size int) []byte {
	r := rand.New(rand.NewPCG(1, 2))
	b := make([]byte, max(size, stampBytes))
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func stamped(fill []byte, run uint64, at time.Time) []byte {
	value := make([]byte, len(fill))
	copy(value, fill)
	binary.BigEndian.PutUint64(value, run)
	binary.BigEndian.PutUint64(value[8:], uint64(at.UnixNano()))
	return value
}

// stampOf returns the time in a record's prefix, or false if the record belongs to another run.
func stampOf(value []byte, run uint64) (time.Time, bool) {
	if len(value) < stampBytes || binary.BigEndian.Uint64(value) != run {
		return time.Time{}, false
	}
	return time.Unix(0, int64(binary.BigEndian.Uint64(value[8:]))), true
}

// Produce produces for Options.Time, at maximum rate or at Options.Rate. p may be nil.
func Produce(ctx context.Context, o Options, p *Progress) (Result, error) {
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
	var took time.Duration
	if kafka, ok := b.(*kafkaBroker); ok && o.Raw {
		took, err = kafka.writeRaw(ctx, p)
	} else {
		took, err = o.write(ctx, b, 0, p)
	}
	r := o.result("produce", p, took, true)
	r.Pending = p.sent.Load() - r.Records
	return r, err
}

// flushTimeout is how long a workload waits for outstanding responses after its time is up.
const flushTimeout = 2 * time.Second

// write runs all producers. If run is not 0, records are stamped with their scheduled time.
func (o *Options) write(ctx context.Context, b broker, run uint64, p *Progress) (time.Duration, error) {
	topics := o.topics()
	clients := make([]producer, max(o.Clients, 1))
	for i := range clients {
		c, err := b.producer(ctx, topics, p)
		if err != nil {
			return 0, err
		}
		defer c.close()
		clients[i] = c
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &failures{stop: cancel}
	go p.awaitProgress(ctx, func(ctx context.Context) error { return b.probeWrite(ctx, topics[0]) }, cancel)
	began := time.Now()
	var all sync.WaitGroup
	for i, c := range clients {
		all.Go(func() {
			w := writer{
				options: o, producer: c, topics: topics, run: run, progress: p, failures: f, fill: filler(o.Size),
			}
			w.write(ctx, began, i, len(clients))
			f.note(flush(ctx, c))
		})
	}
	all.Wait()
	return time.Since(began), failed(ctx)
}

// flush waits for outstanding responses. A slow broker does not prolong the workload: later responses are not counted.
func flush(ctx context.Context, c producer) error {
	waiting, stop := context.WithTimeout(ctx, flushTimeout)
	defer stop()
	if err := c.flush(waiting); ctx.Err() != nil || waiting.Err() == nil {
		return err
	}
	return nil
}

// writer drives one producer.
type writer struct {
	*failures
	options  *Options
	producer producer
	topics   []string
	run      uint64
	progress *Progress
	fill     []byte
}

// write sends records until the time is up or all are sent. At a fixed rate, the send times are interleaved across
// clients.
func (w *writer) write(ctx context.Context, began time.Time, number, of int) {
	done := w.onResponse
	for i := number; ctx.Err() == nil; i += of {
		if w.options.Records > 0 && int64(i) >= w.options.Records {
			return
		}
		now := time.Since(began) // reads one clock, where time.Now reads two
		turn := now
		if w.options.Rate > 0 {
			turn = time.Duration(float64(i) / w.options.Rate * float64(time.Second))
		}
		if turn >= w.options.Time {
			return
		}
		time.Sleep(turn - now)
		at := began.Add(turn)
		value, due := w.fill, time.Time{}
		if w.options.Delay > 0 {
			due = time.Now().Add(w.options.Delay).Truncate(time.Millisecond)
			value = stamped(w.fill, w.run, due)
		} else if w.run != 0 {
			value = stamped(w.fill, w.run, at)
		}
		w.progress.sent.Add(1)
		w.producer.send(ctx, record{w.topics[i/of%len(w.topics)], value, at, due, done})
	}
}

// onResponse counts a record whose scheduled send time was at.
func (w *writer) onResponse(at time.Time, err error) {
	if err != nil {
		w.note(err)
		return
	}
	w.progress.Records.Add(1)
	if w.run == 0 { // otherwise the reader measures latency
		w.progress.Times.Add(time.Since(at))
	}
}

package workload

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestStallReportsReason checks that a workload fails when in-flight records get no response, but not when it is idle.
func TestStallReportsReason(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, began := NewProgress(), time.Now()
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		go p.awaitProgress(ctx, func(context.Context) error { return errors.New("the disk is full") }, cancel)
		time.Sleep(10 * stallTimeout) // no records in flight
		if ctx.Err() != nil || p.StallReason() != "" {
			t.Fatalf("an idle load ended: %v, %q", context.Cause(ctx), p.StallReason())
		}
		p.sent.Add(1)
		<-ctx.Done()
		if err := context.Cause(ctx); err.Error() != "the broker has accepted no record for 30s: the disk is full" {
			t.Errorf("the load ended with %v", err)
		}
		if waited := time.Since(began) - 10*stallTimeout; waited < stallTimeout-time.Second ||
			waited > stallTimeout+2*time.Second {
			t.Errorf("after %v", waited)
		}
	})
}

// TestProbeWrite checks that the probe returns the broker's error message.
func TestProbeWrite(t *testing.T) {
	b := duolog.Start(t, duolog.Options{MaxMessageBytes: 10_000})
	for size, want := range map[int]string{100: "", 20_000: "limit"} {
		o := Options{Protocol: Kafka, Address: b.Kafka(), Topic: "bench", Queues: 1, Size: size}
		k, err := o.connect(t.Context())
		must.OK(t, err)
		defer k.close()
		must.OK(t, o.createAll(t.Context(), k))
		err = k.probeWrite(t.Context(), "bench")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

// slowBroker accepts every record and responds after latency.
type slowBroker struct {
	broker
	latency time.Duration
}

func (b slowBroker) probeWrite(context.Context, string) error { return nil }

func (b slowBroker) producer(context.Context, []string, *Progress) (producer, error) {
	return &slowProducer{latency: b.latency}, nil
}

type slowProducer struct {
	latency time.Duration
	waiting sync.WaitGroup
}

func (p *slowProducer) send(ctx context.Context, r record) {
	p.waiting.Go(func() {
		select {
		case <-time.After(p.latency):
			r.done(r.at, nil)
		case <-ctx.Done():
			r.done(r.at, ctx.Err())
		}
	})
}

func (p *slowProducer) flush(ctx context.Context) error {
	responded := make(chan struct{})
	go func() { p.waiting.Wait(); close(responded) }()
	select {
	case <-responded:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *slowProducer) close() { p.waiting.Wait() }

// TestLoadEndsOnTime checks that a slow broker gets only flushTimeout for its outstanding responses.
func TestLoadEndsOnTime(t *testing.T) {
	for _, c := range []struct {
		answer, took time.Duration
		records      int64
	}{
		{500 * time.Millisecond, 10*time.Second + 400*time.Millisecond, 100},
		{5 * time.Minute, 10*time.Second - 100*time.Millisecond + flushTimeout, 0},
	} {
		bubble.Test(t, func(t *testing.T) {
			o, p := Options{Time: 10 * time.Second, Rate: 10, Size: 100, Topic: "bench"}, NewProgress()
			took, err := o.write(t.Context(), slowBroker{latency: c.answer}, 0, p)
			if err != nil || took.Round(100*time.Millisecond) != c.took || p.Records.Load() != c.records {
				t.Errorf("latency %v: took %v, %d records, %v; want %v, %d", c.answer, took, p.Records.Load(),
					err, c.took, c.records)
			}
		})
	}
}

// TestInFlightLimit checks that in-flight records are limited by their size, unless InFlight is set.
func TestInFlightLimit(t *testing.T) {
	for _, c := range []struct{ size, said, want int }{{100, 0, 20_000}, {1000, 0, 20_000}, {100_000, 0, 200},
		{32 << 20, 0, 1}, {100_000, 5000, 5000}} {
		if got := (&Options{Size: c.size, InFlight: c.said}).inFlight(kafkaInFlight); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

package system

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/history"
	"github.com/duolog/duolog/test/harness/node"
)

var crowd = flag.Int("timers", 2000, "number of delayed messages due within one second")

// fastRetries are client options for detecting changes quickly.
var fastRetries = []kgo.Opt{
	kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(20 * time.Millisecond),
	kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.FetchMaxWait(time.Second),
}

// sendCrowd produces a burst of delayed messages with distinct due times spread over one second. It returns the topic
// and the start of that second once all are stored. If storing takes too long, it retries with a longer delay.
func sendCrowd(t *testing.T, n *node.Node) (topic string, begin time.Time) {
	t.Helper()
	for delay := 3 * time.Second; ; delay *= 2 {
		topic = "crowd-" + delay.String()
		begin = sendCrowdFor(t, n, topic, delay)
		if time.Until(begin) > 0 {
			return topic, begin
		}
	}
}

func sendCrowdFor(t *testing.T, n *node.Node, topic string, delay time.Duration) time.Time {
	t.Helper()
	producer := connect(t, []string{n.Kafka}, append(fastRetries, kgo.DefaultProduceTopic(topic))...)
	begin := time.Now().Add(delay)
	var records []*kgo.Record
	for i := range *crowd {
		due := begin.Add(time.Duration(i) * time.Second / time.Duration(*crowd)).UnixMilli()
		value := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(i)), uint64(due))
		records = append(records, &kgo.Record{Value: append(value, make([]byte, 100)...), Headers: []kgo.RecordHeader{
			{Key: "TIMER_DELIVER_MS", Value: strconv.AppendInt(nil, due, 10)},
		}})
	}
	must.OK(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	return begin
}

// arrivals records the delayed messages that a consumer received.
type arrivals struct {
	*history.Tally
	lateness []time.Duration
}

// take counts records and compares each arrival time with its due time.
func (a *arrivals) take(t *testing.T, records []*kgo.Record) {
	now := time.Now()
	for _, r := range records {
		i, due := binary.BigEndian.Uint64(r.Value), time.UnixMilli(int64(binary.BigEndian.Uint64(r.Value[8:])))
		a.Got(fmt.Sprint(i))
		if now.Before(due) {
			t.Errorf("message %d came %v early", i, due.Sub(now))
		}
		a.lateness = append(a.lateness, now.Sub(due))
	}
}

// check verifies that every message arrived exactly once.
func (a *arrivals) check(t *testing.T) {
	t.Helper()
	must.OK(t, a.Check(1, history.Numbers(0, *crowd)))
}

// consumeCrowd reads a topic from the start until all messages have arrived, then checks that no more follow.
func consumeCrowd(t *testing.T, n *node.Node, topic string, got *arrivals) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	c := connect(t, []string{n.Kafka},
		append(fastRetries, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	for len(got.lateness) < *crowd && ctx.Err() == nil {
		got.take(t, c.PollFetches(ctx).Records())
	}
	more, stop := context.WithTimeout(ctx, 200*time.Millisecond)
	defer stop()
	got.take(t, c.PollFetches(more).Records())
}

func TestCrowdIsPunctual(t *testing.T) {
	t.Parallel()
	n := start(t.Context(), t, node.Options{DataDir: t.TempDir()})
	got := &arrivals{Tally: history.NewTally()}
	topic, _ := sendCrowd(t, n)
	consumeCrowd(t, n, topic, got)
	got.check(t)
	slices.Sort(got.lateness)
	at := func(p float64) time.Duration { return got.lateness[int(p*float64(len(got.lateness)-1))] }
	t.Logf("%d messages due within a second came late by: median %v, p99 %v, most %v", *crowd, at(.5), at(.99), at(1))
}

func TestKillDuringDelayedDelivery(t *testing.T) {
	t.Parallel()
	n := start(t.Context(), t, node.Options{DataDir: t.TempDir()})
	topic, begin := sendCrowd(t, n)
	middle := time.NewTimer(time.Until(begin.Add(400 * time.Millisecond)))
	defer middle.Stop()
	<-middle.C
	n.Kill()
	n = start(t.Context(), t, n.Again())
	got := &arrivals{Tally: history.NewTally()}
	consumeCrowd(t, n, topic, got)
	got.check(t)
}

//go:build !race

package system

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/history"
)

// retries is the number of redeliveries before a message is dead-lettered.
const retries = 3

// TestDeadLetters fails every message while consumers are killed. Each attempt must produce one copy in the retry
// topic, and each message one dead letter, even if a killed consumer already reported the failure.
func TestDeadLetters(t *testing.T) {
	t.Parallel()
	w := openForConsumers(t)
	var failures atomic.Int64
	judge := func(delivery) string {
		failures.Add(1)
		return failed
	}
	joined := 0
	start := func() *consumerProcess {
		r := w.role(joined)
		r.Retries = retries
		joined++
		return join(t, r, judge)
	}
	// Create the retry topic first: clients query its route at startup and then only every 30 s.
	before := start()
	w.exists("retry." + group)
	before.leave()
	w.produce(0, *messages)
	present := []*consumerProcess{start(), start(), start()}
	all := int64(*messages * (retries + 1))
	for i := range *changes {
		step := all * int64(i+1) / int64(*changes+1)
		eventually(t.Context(), t, "more has failed", func() bool { return failures.Load() >= step })
		principal := w.random.IntN(len(present))
		present[principal].crash()
		present[principal] = start()
	}
	if err := w.tally("retry."+group, *messages*retries).Check(retries, history.Numbers(0, *messages)); err != nil {
		t.Errorf("copies to try again: %v", err)
	}
	if err := w.tally("dlq."+group, *messages).Check(1, history.Numbers(0, *messages)); err != nil {
		t.Errorf("dead letters: %v", err)
	}
	t.Logf("%d messages failed %d times, %d consumers were killed", *messages, failures.Load(), *changes)
}

func (w *testBroker) exists(name string) {
	w.t.Helper()
	eventually(w.t.Context(), w.t, "there is a topic "+name, func() bool {
		topics, err := w.admin.ListTopics(w.t.Context(), name)
		return err == nil && topics[name].Err == nil && len(topics[name].Partitions) > 0
	})
}

// tally reads a topic until it has want records, and counts them by value.
func (w *testBroker) tally(name string, want int) *history.Tally {
	w.t.Helper()
	w.exists(name)
	c := connect(w.t, []string{w.kafka}, kgo.ConsumeTopics(name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	got := history.NewTally()
	read := func(wait time.Duration) {
		ctx, cancel := context.WithTimeout(w.t.Context(), wait)
		defer cancel()
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got.Got(string(r.Value)) })
	}
	eventually(w.t.Context(), w.t, name+" has all", func() bool {
		read(time.Second)
		return got.Records()+got.Again() >= want
	})
	read(500 * time.Millisecond) // expect no further records
	return got
}

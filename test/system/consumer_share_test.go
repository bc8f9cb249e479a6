//go:build !race

package system

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/IBM/sarama"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/history"
)

// groupReads tracks the records that a group read, and each queue's last reader.
type groupReads struct {
	*history.Tally
	mu      sync.Mutex // guards readers
	readers [queues]*consumerProcess
}

func (r *groupReads) judge(d delivery) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Got(d.body)
	r.readers[d.queue] = d.member
	return consumed
}

// shared reports whether each queue has had a distinct reader since the last call.
func (r *groupReads) shared() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := map[*consumerProcess]bool{}
	for i, m := range r.readers {
		seen[m], r.readers[i] = true, nil
	}
	return len(seen) == queues && !seen[nil]
}

// TestShare has a group of four consume from three sarama producers while members join and leave. All records must be
// read, exactly once when the group is stable, and Kafka's tools must show the committed offsets.
func TestShare(t *testing.T) {
	t.Parallel()
	w := openForConsumers(t)
	r := &groupReads{Tally: history.NewTally()}
	joined := 0
	start := func() *consumerProcess {
		joined++
		return join(t, w.role(joined), r.judge)
	}
	present := []*consumerProcess{start(), start(), start(), start()}
	stop := w.write(3)
	for range *changes {
		before := r.Records()
		eventually(t.Context(), t, "the group reads", func() bool { return r.Records() > before+100 })
		principal := w.random.IntN(len(present))
		present[principal].leave()
		present[principal] = start()
	}
	written := stop()
	eventually(t.Context(), t, "all is read", func() bool { return r.Records() == written })
	repeated := r.Again()

	for r.shared(); !r.shared(); { // the group is stable when each of four members has one queue
		w.produce(written, queues)
		written += queues
		eventually(t.Context(), t, "a record of each queue is read", func() bool { return r.Records() == written })
	}
	w.produce(written, 400)
	eventually(t.Context(), t, "the rest is read", func() bool { return r.Records() == written+400 })
	if err := r.Check(1, history.Numbers(written, written+400)); err != nil {
		t.Errorf("by a group that had settled: %v", err)
	}
	for _, m := range present {
		m.leave()
	}
	// The client commits without waiting for its last callbacks, so another member must reread those messages.
	start()
	eventually(t.Context(), t, "the group has committed all", func() bool { return w.lag() == 0 })
	t.Logf("%d records, %d of them read again by %d members that came and went", written+400, repeated, joined)
}

// write starts sarama producers that write numbers. stop ends them and returns the count.
func (w *testBroker) write(producers int) (stop func() int) {
	w.t.Helper()
	var next atomic.Int64
	var writing sync.WaitGroup
	done := make(chan struct{})
	for i := range producers {
		cfg := sarama.NewConfig()
		cfg.ClientID, cfg.Producer.Return.Successes, cfg.Producer.RequiredAcks = fmt.Sprint("writer-", i), true,
			sarama.WaitForAll
		p, err := sarama.NewSyncProducer([]string{w.kafka}, cfg)
		must.OK(w.t, err)
		writing.Go(func() {
			defer func() { _ = p.Close() }() // all sends have completed
			pace := time.NewTicker(5 * time.Millisecond)
			defer pace.Stop()
			for {
				select {
				case <-pace.C:
				case <-done:
					return
				}
				number := next.Add(1) - 1
				if _, _, err := p.SendMessage(&sarama.ProducerMessage{Topic: topic,
					Value: sarama.StringEncoder(fmt.Sprint(number))}); err != nil {
					w.t.Errorf("sarama: %v", err)
					return
				}
			}
		})
	}
	return func() int {
		close(done)
		writing.Wait()
		return int(next.Load())
	}
}

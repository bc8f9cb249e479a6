package system

import (
	"context"
	"flag"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/node"
)

var pending = flag.Int("pending", 50_000, "number of long-delayed messages pending while memory is measured")

// maxPendingRSS is a node's memory limit with ten million pending timers.
const maxPendingRSS = 400 << 20

// TestPendingTakesNoMemory schedules messages with distinct due times within forty days, and checks the node's memory
// during ingestion and after a SIGKILL restart.
func TestPendingTakesNoMemory(t *testing.T) {
	t.Parallel()
	n := start(t.Context(), t, node.Options{DataDir: t.TempDir()})
	producer := connect(t, []string{n.Kafka}, append(fastRetries, kgo.DefaultProduceTopic("days"),
		kgo.MaxBufferedRecords(40_000), kgo.ProducerLinger(5*time.Millisecond))...)
	began, failed := time.Now(), atomic.Pointer[error]{}
	r := rand.New(rand.NewPCG(1, 2))
	for range *pending {
		due := began.Add(time.Hour + time.Duration(r.Int64N(int64(39*24*time.Hour)))).UnixMilli()
		producer.Produce(t.Context(), &kgo.Record{Value: make([]byte, 100), Headers: []kgo.RecordHeader{
			{Key: "TIMER_DELIVER_MS", Value: strconv.AppendInt(nil, due, 10)},
		}}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.CompareAndSwap(nil, &err)
			}
		})
	}
	must.OK(t, producer.Flush(t.Context()))
	if err := failed.Load(); err != nil {
		t.Fatal(*err)
	}
	took := time.Since(began)
	producer.Close()
	look := func(when string) {
		t.Helper()
		if got := metric(t, n.HTTP, "duolog_timer_pending"); got != float64(*pending) {
			t.Errorf("%s: %v messages are pending, want %d", when, got, *pending)
		}
		now, peak, err := n.RSS()
		must.OK(t, err)
		t.Logf("%s: %d pending, stored in %v; resident %d MiB, at most %d MiB", when, *pending,
			took.Round(time.Millisecond), now>>20, peak>>20)
		if peak > maxPendingRSS {
			t.Errorf("%s: the node took %d MiB, the limit is %d", when, peak>>20, int64(maxPendingRSS)>>20)
		}
	}
	look("after they came in")
	n.Kill()
	n = start(t.Context(), t, n.Again())
	t.Logf("ready after %v", n.Ready)
	soon := connect(t, []string{n.Kafka},
		append(fastRetries, kgo.DefaultProduceTopic("soon"), kgo.ConsumeTopics("soon"))...)
	record := kgo.StringRecord("soon")
	record.Headers = []kgo.RecordHeader{{Key: "TIMER_DELAY_MS", Value: []byte("100")}}
	must.OK(t, soon.ProduceSync(t.Context(), record).FirstErr())
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	for got := 0; got == 0; { // proves that the future timers were reloaded
		fetches := soon.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatal("a message that is due soon does not come")
		}
		got = fetches.NumRecords()
	}
	look("after a restart")
}

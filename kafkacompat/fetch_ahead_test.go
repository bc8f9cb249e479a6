package kafkacompat

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
)

type tally struct {
	metrics.Counter
	n atomic.Int64
}

func (c *tally) Inc() { c.n.Add(1) }

// backlog is a partition of ten batches, of which one fetch returns three.
type backlog struct {
	*testServer
	c            net.Conn
	topic        *image.Topic
	used, wasted tally
}

func newBacklog(t *testing.T, o setup, kept time.Duration) *backlog {
	b := &backlog{testServer: openNode(t, o)}
	a := b.front.ahead
	a.mu.Lock()
	a.used, a.wasted, a.ttl = &b.used, &b.wasted, kept
	a.mu.Unlock()
	b.topic, b.c = b.node.create("orders", 1), b.dial(t)
	for range 10 {
		b.add(t)
	}
	return b
}

func (b *backlog) add(t *testing.T) {
	mustProduce(t, b.c, b.topic, 0, aBatchNow(message.BuildOptions{}, strings.Repeat("x", 300<<10)))
}

// fetch summarizes the result of a fetch with the given size limit.
func (b *backlog) fetch(t *testing.T, from int64, bytes int32) string {
	req := fetchRequest(b.topic, 0, from, 0)
	req.Topics[0].Partitions[0].PartitionMaxBytes = bytes
	got := fetchOne(t, b.c, 12, req)
	// responses are ordered, so the fetch has been released
	roundTrip(t, b.c, kmsg.NewPtrApiVersionsRequest(), 0, kmsg.NewPtrApiVersionsResponse())
	return fmt.Sprintf("error %d, %v of %d to %d", got.ErrorCode, offsets(t, got.RecordBatches), got.LogStartOffset,
		got.HighWatermark)
}

// waiting returns the number of read-ahead results that wait for their fetch.
func (b *backlog) waiting() int {
	b.front.ahead.mu.Lock()
	defer b.front.ahead.mu.Unlock()
	return len(b.front.ahead.reads)
}

// A read-ahead does not change the next response, regardless of what happened in between.
func TestReadAheadDoesNotChangeResponse(t *testing.T) {
	deleteUpTo := func(offset int64) func(*testing.T, *backlog) {
		return func(t *testing.T, b *backlog) {
			req := kmsg.NewPtrDeleteRecordsRequest()
			req.TimeoutMillis = 60_000
			req.Topics = []kmsg.DeleteRecordsRequestTopic{
				{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
			}
			roundTrip(t, b.c, req, 2, kmsg.NewPtrDeleteRecordsResponse())
		}
	}
	for name, c := range map[string]struct {
		meanwhile func(*testing.T, *backlog)
		from      int64
		bytes     int32
		want      string
		used      int64
	}{
		"as foreseen": {nil, 3, 1 << 20, "error 0, [3 4 5] of 0 to 10", 1},
		"more has come": {func(t *testing.T, b *backlog) {
			b.add(t)
		}, 3, 1 << 20, "error 0, [3 4 5] of 0 to 11", 1},
		"older ones are gone": {deleteUpTo(3), 3, 1 << 20, "error 0, [3 4 5] of 3 to 10", 1},
		"these are gone":      {deleteUpTo(4), 3, 1 << 20, "error 1, [] of 4 to 10", 0},
		"smaller request":     {nil, 3, 700 << 10, "error 0, [3 4] of 0 to 10", 0},
		"another offset":      {nil, 4, 1 << 20, "error 0, [4 5 6] of 0 to 10", 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBacklog(t, setup{}, time.Hour)
			if got := b.fetch(t, 0, 1<<20); got != "error 0, [0 1 2] of 0 to 10" || b.waiting() != 1 {
				t.Fatalf("%s, and %d reads ahead", got, b.waiting())
			}
			if c.meanwhile != nil {
				c.meanwhile(t, b)
			}
			if got := b.fetch(t, c.from, c.bytes); got != c.want || b.used.n.Load() != c.used {
				t.Errorf("%s by %d reads ahead, want %s by %d", got, b.used.n.Load(), c.want, c.used)
			}
		})
	}
}

func TestReadAheadIsBounded(t *testing.T) {
	b := newBacklog(t, setup{Options: Options{FetchMemoryBytes: 16 << 20, MaxFetchBytes: 16 << 20}}, time.Hour)
	b.fetch(t, 5, 1<<20)
	if b.waiting() != 0 {
		t.Error("the last two batches are read ahead, before a third may have come")
	}
	for _, from := range []int64{0, 1, 2} {
		b.fetch(t, from, 1<<20)
	}
	if got := b.waiting(); got != 2 {
		t.Errorf("%d reads of 1 MiB wait in 2 MiB", got)
	}
}

func TestReadAheadExpires(t *testing.T) {
	b := newBacklog(t, setup{}, time.Nanosecond)
	free := b.front.ahead.free
	b.fetch(t, 0, 1<<20)
	bubble.Eventually(t, func() bool { return b.wasted.n.Load() == 1 })
	if b.waiting() != 0 || b.front.ahead.free != free {
		t.Errorf("%d reads wait, and %d of %d bytes are free", b.waiting(), b.front.ahead.free, free)
	}
}

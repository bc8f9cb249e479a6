//go:build !race

package system

import (
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// TestLongPollWakes parks a pull before each message, and reports the latency from the message's acknowledgement to the
// pull response.
func TestLongPollWakes(t *testing.T) {
	t.Parallel()
	w := openForConsumers(t)
	c, err := client.Dial(t.Context(), w.nameServer)
	must.OK(t, err)
	defer c.Close()
	all, err := c.Queues(t.Context(), topic)
	must.OK(t, err)
	const rounds = 300
	var late []time.Duration
	for i := range rounds {
		q := all[i%queues]
		responded := make(chan time.Time, 1)
		queried := make(chan struct{})
		go func() {
			close(queried)
			page, err := c.Pull(t.Context(), q,
				client.PullOptions{Offset: int64(i / queues), Max: 1, Wait: 30 * time.Second})
			if err != nil || len(page.Messages) != 1 {
				t.Errorf("a pull that waited: %+v, %v", page, err)
			}
			responded <- time.Now()
		}()
		<-queried
		<-time.After(2 * time.Millisecond) // most pulls are parked by then; the others find the message already stored
		w.produce(i, 1)
		stored := time.Now()
		late = append(late, (<-responded).Sub(stored))
	}
	slices.Sort(late)
	at := func(p float64) time.Duration { return late[int(p*float64(rounds-1))].Round(time.Microsecond) }
	t.Logf("%d pulls had their message after its acknowledgement by: median %v, p90 %v, p99 %v, most %v", rounds,
		at(.5), at(.9), at(.99), at(1))
}

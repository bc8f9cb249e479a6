//go:build !race

package rocketmq

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/primitive"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/embedded"
)

// TestGoClientDelays sends messages delayed by level, by time and by the other timer properties, and checks that a push
// consumer receives each once and not early.
func TestGoClientDelays(t *testing.T) {
	t.Parallel()
	levels := []time.Duration{time.Second, 2 * time.Second, 3 * time.Second}
	n := embedded.Open(t, config.Options{RocketMQ: config.RocketMQOptions{DelayLevels: "1s 2s 3s"}})
	create(t, n, "T", 2)
	box := newInbox()
	startConsumer(t, n, "cg", "a", "T", "*", box)
	p := startProducer(t, n)
	// Delays are measured by the shard's clock, which is never behind the last message.
	create(t, n, "clock", 1)
	c := dial(t, n)
	clock := func() int64 {
		t.Helper()
		sent, err := p.SendSync(t.Context(), primitive.NewMessage("clock", []byte("tick")))
		must.OK(t, err)
		tick, err := c.View(t.Context(), sent.OffsetMsgID)
		must.OK(t, err)
		return tick.Stored.UnixMilli()
	}
	due := map[string]int64{}
	var bodies []string
	level := map[string]string{"level 18": "+03"} // as seen by consumers
	send := func(body string, delay time.Duration, set func(m *primitive.Message)) {
		m := primitive.NewMessage("T", []byte(body))
		set(m)
		due[body] = clock() + delay.Milliseconds()
		bodies = append(bodies, body)
		if r, err := p.SendSync(context.Background(), m); err != nil || r.Status != primitive.SendOK {
			t.Fatal(r, err)
		}
	}
	for i, d := range levels {
		for j := range 4 {
			body := fmt.Sprintf("level %d.%d", i+1, j)
			level[body] = "+0" + strconv.Itoa(i+1)
			send(body, d, func(m *primitive.Message) { m.WithDelayTimeLevel(i + 1) })
		}
	}
	send("level 18", levels[2], func(m *primitive.Message) { m.WithDelayTimeLevel(18) })
	at := time.Now().Add(300 * time.Millisecond)
	send("at a time", 300*time.Millisecond, func(m *primitive.Message) { m.WithDelayTimestamp(at) })
	due["at a time"] = at.UnixMilli()
	send("in ms", 120*time.Millisecond, func(m *primitive.Message) { m.WithProperty("TIMER_DELAY_MS", "120") })
	send("in s", time.Second, func(m *primitive.Message) { m.WithProperty("TIMER_DELAY_SEC", "1") })
	send("past", 0, func(m *primitive.Message) { m.WithDelayTimestamp(at.Add(-time.Hour)) })
	send("plain", 0, func(*primitive.Message) {})
	for _, m := range box.await(len(bodies)) {
		body := string(m.Body)
		if m.StoreTimestamp < due[body] {
			t.Errorf("%q was delivered %d ms early", body, due[body]-m.StoreTimestamp)
		}
		if m.Topic != "T" || m.GetProperty(primitive.PropertyDelayTimeLevel) != level[body] {
			t.Errorf("%q came in topic %q with properties %v", body, m.Topic, m.GetProperties())
		}
	}
	box.once(t, bodies...)
}

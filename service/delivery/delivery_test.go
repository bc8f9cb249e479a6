package delivery_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/servicetest"
)

// record returns a record with headers of the form name=value.
func record(headers ...string) *message.Record {
	r := &message.Record{Value: []byte("v")}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, message.Header{Key: name, Value: []byte(value)})
	}
	return r
}

func TestSourceOf(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		orders := s.CreateTopic("orders", 1)
		s.CreateTopic("dead", 1, controller.TakesDeadLetters, "true")
		retry := s.CreateTopic(route.RetryTopic("billing"), 1).Name
		discardedFrom := func(q message.Queue) rocketcore.Found {
			return rocketcore.Found{Prepared: 1, OriginalQueue: q}
		}
		for _, c := range []struct {
			name, topic string
			found       rocketcore.Found
			record      *message.Record
			want        string
		}{
			{name: "ordinary topic", topic: "orders", record: record("RETRY_TOPIC=a")},
			{name: "no header", topic: retry, record: record()},
			{name: "retry", topic: retry, record: record("RETRY_TOPIC=a"), want: "a"},
			{name: "repeated header", topic: retry, record: record("RETRY_TOPIC=a", "RETRY_TOPIC=b"), want: "b"},
			{name: "precedence", topic: retry, record: record("DUOLOG_SOURCE_TOPIC=a", "RETRY_TOPIC=b"), want: "a"},
			{name: "configured topic", topic: "dead", record: record("__dlq.errors.topic=a"), want: "a"},
			{"discarded", "dead", discardedFrom(s.Queue(orders, 0).Queue), record("RETRY_TOPIC=a"), "orders"},
			{"source deleted", "dead", discardedFrom(message.Queue{Number: 1}), record(), delivery.UnknownSource},
		} {
			if got := delivery.SourceOf(s.Image(), s.Resolve(c.topic).Topic, &c.found, c.record); got != c.want {
				t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			}
		}
	})
}

// A consumer that copies a delivered record with its headers must not delay the copy.
func TestKafkaBatchHidesElapsedDelays(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		queue := s.Queue(s.CreateTopic("orders", 1), 0).Queue
		for _, c := range []struct{ stored, want []string }{
			{[]string{"trace=1"}, []string{"trace=1"}},
			{[]string{"DELAY=3", "trace=1"}, []string{"ORIGINAL_DELAY=3", "trace=1"}},
			{[]string{"DELAY=soon"}, []string{"DELAY=soon"}},
			{[]string{"ORIGINAL_DELAY=1", "DELAY=2"}, []string{"ORIGINAL_DELAY=2"}},
			{[]string{"TIMER_DELIVER_MS=4000"}, []string{"TIMER_DELIVER_MS=4000"}},
			{[]string{"TIMER_DELIVER_MS=9000"}, []string{"TIMER_DELIVER_MS=5000"}}, // delivered early
		} {
			found := rocketcore.Found{Queue: queue, Count: 1, Due: 5000, Time: 5000}
			found.Batch = message.Build([]message.Record{*record(c.stored...)}, message.BuildOptions{})
			records, err := delivery.KafkaBatch(s.Env, &found).Records(message.Limits{})
			must.OK(t, err)
			var got []string
			for _, h := range records[0].Headers {
				got = append(got, h.Key+"="+string(h.Value))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%q: got %q, want %q", c.stored, got, c.want)
			}
		}
	})
}

func TestConvert(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		topic := s.CreateTopic("orders", 2)
		plain := &message.Attributes{Form: message.FormPlain}
		queue, original := s.Queue(topic, 0).Queue, s.Queue(topic, 1).Queue
		for _, c := range []struct {
			name           string
			found          rocketcore.Found
			record         *message.Record
			property, want string
		}{
			{"header", rocketcore.Found{}, record("trace=1"), "trace", "1"},
			{"elapsed delay", rocketcore.Found{Due: 1}, record("DELAY=3"), "DELAY", message.MarkElapsed("3")},
			{"timer", rocketcore.Found{Due: 1, Time: 7}, record("TIMER_OUT_MS=1"), delivery.TimerDequeue, "7"},
			{"committed", rocketcore.Found{Prepared: 1, OriginalQueue: queue}, record(), delivery.Prepared, "true"},
			{"discarded", rocketcore.Found{Prepared: 1, OriginalQueue: original}, record(), delivery.RealQueue, "1"},
		} {
			c.found.Queue, c.found.BaseOffset = queue, 10
			c.record.OffsetDelta = 2
			converted := delivery.Convert(s.Env, "orders", 0, &c.found, c.record, plain)
			if got, _ := converted.Property(c.property); got != c.want || converted.Offset != 12 {
				t.Errorf("%s: %s is %q at offset %d, want %q", c.name, c.property, got, converted.Offset, c.want)
			}
			var set delivery.Message
			set.Set(s.Env, "orders", 0, &c.found, c.record, plain)
			if got, want := string(set.AppendTable(nil)), string(converted.AppendTable(nil)); got != want {
				t.Errorf("%s: Set gives the properties %q, and Convert %q", c.name, got, want)
			}
		}
	})
}

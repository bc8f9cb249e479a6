package deadletter_test

import (
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/servicetest"
)

const group = "billing"

var (
	retryTopic = route.RetryTopic(group)
	deadTopic  = image.DeadLetterTopic(group)
)

// count returns the number of messages in a topic of one partition, which need not exist.
func count(s *servicetest.Fixture, name string) int64 {
	if t := s.Resolve(name).Topic; t != nil {
		return s.End(t, 0)
	}
	return 0
}

// failed stores a message and returns the report of its failure.
func failed(s *servicetest.Fixture) *deadletter.SendBack {
	stored := s.WriteRecord(s.CreateTopic("orders", 1), 0, message.Record{Value: []byte("v")})
	return &deadletter.SendBack{
		QueueRef: s.Ref("orders", 0), Group: group, Position: int64(stored.Position), MaxReconsumeTimes: -1,
	}
}

func TestSendBack(t *testing.T) {
	const clientDefault = 16
	for _, c := range []struct {
		name         string
		configs      []string
		level, limit int32
		retryAfter   time.Duration // 0: no retry
		dead         int64
	}{
		{name: "default level", limit: -1, retryAfter: 10 * time.Second},
		{name: "client's level", level: 2, limit: -1, retryAfter: 5 * time.Second},
		{name: "negative level", level: -1, limit: -1, dead: 1},
		{name: "client's limit", limit: 0, dead: 1},
		{name: "group's limit", configs: []string{controller.RetryMax, "0"}, limit: clientDefault, dead: 1},
		{name: "client overrides", configs: []string{controller.RetryMax, "0"}, limit: 1, retryAfter: 10 * time.Second},
		{name: "dropped", configs: []string{controller.RetryQueues, "0"}, limit: -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := servicetest.New(t, servicetest.Options{})
				if c.configs != nil {
					s.ConfigureGroup(group, c.configs...)
				}
				report := failed(s)
				report.Level, report.MaxReconsumeTimes = c.level, c.limit
				for range 2 { // the second report is a duplicate
					must.OK(t, s.DeadLetters.SendBack(t.Context(), report))
				}
				retries := int64(0)
				if c.retryAfter > 0 {
					retries = 1
					time.Sleep(c.retryAfter - time.Second)
				}
				if count(s, retryTopic) != 0 {
					t.Error("the retry is early")
				}
				time.Sleep(3 * time.Second)
				if got, dead := count(s, retryTopic), count(s, deadTopic); got != retries || dead != c.dead {
					t.Errorf("%d retries and %d dead letters, want %d and %d", got, dead, retries, c.dead)
				}
			})
		})
	}
}

func TestSendBackRejections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Authorize: true})
		valid := failed(s)
		for _, c := range []struct {
			name   string
			change func(*deadletter.SendBack)
			want   fault.Kind
		}{
			{"no group", func(b *deadletter.SendBack) { b.Group = "" }, fault.Invalid},
			{"no message", func(b *deadletter.SendBack) { b.Position += 1 << 20 }, fault.Internal},
			{"no Read", func(b *deadletter.SendBack) { b.Caller.Principal = "User:alice" }, fault.Unauthorized},
		} {
			report := *valid
			report.Level = -1
			c.change(&report)
			err := s.DeadLetters.SendBack(t.Context(), &report)
			if fault.KindOf(err) != c.want || count(s, deadTopic) != 0 {
				t.Errorf("%s: got %v, and %d dead letters", c.name, err, count(s, deadTopic))
			}
		}
	})
}

func TestExhaustedLeases(t *testing.T) {
	named := func(topic string, more ...string) []string { return append(more, controller.DeadLetterTopic, topic) }
	for _, c := range []struct {
		name                string
		configs             []string
		topic, header, body string // of the dead letter; the header names the source
	}{
		{"default topic", nil, deadTopic, delivery.DeadTopic, "v"},
		{"configured topic", named("dead"), "dead", delivery.ErrorsTopic, ""},
		{"with the record", named("dead", controller.DeadLetterCopy, "true"), "dead", delivery.ErrorsTopic, "v"},
		{"topic that takes no dead letters", named("orders"), deadTopic, delivery.DeadTopic, "v"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := servicetest.New(t, servicetest.Options{})
				s.Write(s.CreateTopic("orders", 1), 0, "v")
				s.CreateTopic("dead", 1, controller.TakesDeadLetters, "true")
				s.ConfigureGroup(group, append(c.configs, controller.RetryMax, "1")...)
				for i, want := range []int{1, 1, 0} {
					read := consume.Read{QueueRef: s.Ref("orders", 0), Group: group}
					popped, err := s.Consume.Pop(t.Context(), &consume.Pop{Read: read, Invisible: time.Second})
					if err != nil || popped.Found != want {
						t.Fatalf("pop %d: %d messages, %v", i, popped.Found, err)
					}
					time.Sleep(2 * time.Second)
				}
				var source, body string
				read := consume.Read{QueueRef: s.Ref(c.topic, 0), Group: route.ToolsGroup}
				read.Take = func(m *delivery.Message) bool {
					for name, value := range rocketfmt.Properties(string(m.AppendTable(nil))) {
						if name == c.header {
							source = value
						}
					}
					body = string(m.Body)
					return true
				}
				pulled, err := s.Consume.Pull(t.Context(), &consume.Pull{Read: read})
				if err != nil || pulled.Messages != 1 || source != "orders" || body != c.body {
					t.Errorf("%d dead letters from %q with the body %q, %v", pulled.Messages, source, body, err)
				}
			})
		})
	}
}

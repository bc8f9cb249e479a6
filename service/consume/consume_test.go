package consume_test

import (
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/servicetest"
)

const group = "billing"

// withOrders returns a service whose topic orders has the messages a, b and c. They were stored a second apart, from
// the returned time, and their tags and keys equal their bodies.
func withOrders(t *testing.T) (s *servicetest.Fixture, first int64) {
	s = servicetest.New(t, servicetest.Options{})
	topic := s.CreateTopic("orders", 1)
	first = time.Now().UnixMilli()
	for _, v := range [][]byte{[]byte("a"), []byte("b"), []byte("c")} {
		s.WriteRecord(topic, 0, message.Record{Key: v, Value: v, Headers: []message.Header{{Key: "TAGS", Value: v}}})
		bubble.Sleep(time.Second)
	}
	return s, first
}

func read(s *servicetest.Fixture) consume.Read {
	return consume.Read{QueueRef: s.Ref("orders", 0), Group: group}
}

func bodies(messages []delivery.Message) string {
	var all strings.Builder
	for i := range messages {
		all.Write(messages[i].Body)
	}
	return all.String()
}

func TestPull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := withOrders(t)
		for _, c := range []struct {
			name       string
			offset     int64
			max        int
			kind, expr string
			status     consume.Status
			want       string
			next       int64
		}{
			{name: "all", status: consume.Found, want: "abc", next: 3},
			{name: "limited", offset: 1, max: 1, status: consume.Found, want: "b", next: 2},
			{name: "tags", kind: "TAG", expr: "a || c", status: consume.Found, want: "ac", next: 3},
			{name: "SQL", kind: "SQL92", expr: "TAGS = 'b'", status: consume.Found, want: "b", next: 3},
			{name: "no match", kind: "TAG", expr: "z", status: consume.NoMatchedMessage, next: 3},
			{name: "at the end", offset: 3, status: consume.OffsetOverflowOne, next: 3},
			{name: "beyond the end", offset: 9, status: consume.OffsetOverflowBad, next: 3},
		} {
			pull := &consume.Pull{Read: read(s), Offset: c.offset}
			pull.MaxMessages = c.max
			pull.SubscriptionType, pull.Subscription = c.kind, c.expr
			got, err := s.Consume.Pull(t.Context(), pull)
			if err != nil || got.Status != c.status || bodies(got.Copies) != c.want || got.Next != c.next {
				t.Errorf("%s: %s %q, next %d, %v", c.name, got.Status, bodies(got.Copies), got.Next, err)
			}
		}
	})
}

func TestReadRejections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := withOrders(t)
		s.CreateTopic("write-only", 1, controller.Perm, "2")
		s.ConfigureGroup("paused", controller.ConsumeEnable, "false")
		s.ConfigureGroup("restricted", controller.ForbiddenTopics, "orders")
		for _, c := range []struct {
			topic, group, sql string
			queue             int32
			want              fault.Kind
		}{
			{topic: "orders", want: fault.Invalid},
			{topic: "invoices", group: group, want: fault.UnknownTopic},
			{topic: "invoices", group: "paused", want: fault.Forbidden}, // the group is checked first
			{topic: "orders", group: group, queue: 1, want: fault.Invalid},
			{topic: "write-only", group: group, want: fault.Forbidden},
			{topic: "orders", group: "restricted", want: fault.Forbidden},
			{topic: "orders", group: group, sql: "a = ", want: fault.InvalidFilter},
		} {
			r := consume.Read{QueueRef: s.Ref(c.topic, c.queue), Group: c.group}
			if c.sql != "" {
				r.SubscriptionType, r.Subscription = "SQL92", c.sql
			}
			_, pullErr := s.Consume.Pull(t.Context(), &consume.Pull{Read: r})
			_, popErr := s.Consume.Pop(t.Context(), &consume.Pop{Read: r, Invisible: time.Second})
			if fault.KindOf(pullErr) != c.want || fault.KindOf(popErr) != c.want {
				t.Errorf("%+v: pull: %v, pop: %v", c, pullErr, popErr)
			}
		}
	})
}

func TestPullWaitsForMessage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := withOrders(t)
		written := make(chan struct{})
		time.AfterFunc(time.Second, func() {
			defer close(written)
			s.Write(s.Resolve("orders").Topic, 0, "d")
		})
		pull := &consume.Pull{Read: read(s), Offset: 3}
		pull.Suspend = 30 * time.Second
		got, err := s.Consume.Pull(t.Context(), pull)
		<-written
		if err != nil || bodies(got.Copies) != "d" || got.Waited >= pull.Suspend {
			t.Errorf("got %q after %v, %v", bodies(got.Copies), got.Waited, err)
		}
	})
}

func TestAcknowledge(t *testing.T) {
	for _, c := range []struct {
		name string
		ack  consume.Ack
		wait time.Duration
		want string // of the next pop
	}{
		{"accept", consume.Ack{}, 15 * time.Second, "bc"},
		{"extend", consume.Ack{Extend: true, Invisible: time.Minute}, 15 * time.Second, "bc"},
		{"shorten", consume.Ack{Extend: true, Invisible: time.Second}, 2 * time.Second, "a"},
		{"return", consume.Ack{Extend: true, Undelivered: true}, 0, "a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, _ := withOrders(t)
				pop := func() consume.Popped {
					popped, err := s.Consume.Pop(t.Context(), &consume.Pop{Read: read(s), Invisible: 10 * time.Second})
					must.OK(t, err)
					return popped
				}
				c.ack.QueueRef, c.ack.Group = s.Ref("orders", 0), group
				c.ack.Handle, c.ack.Offsets = pop().Handle, []int64{0}
				must.OK(t, s.Consume.Acknowledge(t.Context(), &c.ack))
				time.Sleep(c.wait)
				if got := bodies(pop().Copies); got != c.want {
					t.Errorf("popped %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestSeek(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, first := withOrders(t)
		for _, c := range []struct {
			topic       string
			boundary    consume.Boundary
			after, want int64
		}{
			{"orders", consume.Start, 0, 0},
			{"orders", consume.End, 0, 3},
			{"orders", consume.AtOrAfter, 500, 1},
			{"orders", consume.AtOrAfter, 9000, 3},
			{"orders", consume.AtOrBefore, 1500, 1},
			{"orders", consume.AtOrBefore, -500, 0},
			{"invoices", consume.End, 0, 0},
		} {
			seek := &consume.Seek{QueueRef: s.Ref(c.topic, 0), Boundary: c.boundary, Time: first + c.after}
			if got, err := s.Consume.Seek(t.Context(), seek); err != nil || got != c.want {
				t.Errorf("%+v: got %d, %v", c, got, err)
			}
		}
	})
}

func TestCommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := withOrders(t)
		r := &consume.GroupOffset{QueueRef: s.Ref("orders", 0), Group: group}
		if _, err := s.Consume.Committed(t.Context(), r); fault.KindOf(err) != fault.NotFound {
			t.Errorf("a new group has an offset: %v", err)
		}
		for _, c := range []struct {
			offset, want int64
			kind         fault.Kind
		}{{2, 2, ""}, {1, 1, ""}, {-1, 1, fault.Invalid}} {
			r.Offset = c.offset
			commitErr := s.Consume.Commit(r)
			got, err := s.Consume.Committed(t.Context(), r)
			if fault.KindOf(commitErr) != c.kind || err != nil || got != c.want {
				t.Errorf("commit of %d: %v; the offset is %d, %v", c.offset, commitErr, got, err)
			}
		}
	})
}

func TestQueryAndView(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := withOrders(t)
		for key, want := range map[string]fault.Kind{"b": "", "z": fault.NotFound, "": fault.Invalid} {
			query := &consume.Query{QueueRef: s.Ref("orders", 0), Key: key, End: time.Now().UnixMilli()}
			found, err := s.Consume.Query(t.Context(), query)
			if fault.KindOf(err) != want || err == nil && bodies(found.Messages) != key {
				t.Fatalf("key %q: found %q, %v", key, bodies(found.Messages), err)
			}
			for _, m := range found.Messages {
				view := &consume.View{QueueRef: s.Ref("orders", 0), Position: m.Position}
				if got, err := s.Consume.View(t.Context(), view); err != nil || got.Offset != m.Offset {
					t.Errorf("the message at %v has offset %d, %v", m.Position, got.Offset, err)
				}
			}
		}
	})
}

package produce_test

import (
	"context"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/servicetest"
	"github.com/duolog/duolog/service/topics"
)

// item returns a message whose properties are pairs of a name and a value.
func item(properties ...string) produce.Item {
	var encoded []byte
	for i := 0; i < len(properties); i += 2 {
		encoded = rocketfmt.AppendProperty(encoded, properties[i], properties[i+1])
	}
	return produce.Item{Body: []byte("v"), Properties: string(encoded)}
}

func send(
	t *testing.T, s *servicetest.Fixture, topic string, queue int32, items ...produce.Item,
) (produce.Sent, error) {
	return s.Produce.Start(&produce.Send{
		QueueRef: s.Ref(topic, queue), ProducerGroup: "shop", Items: items, Batch: len(items) > 1,
		Template: topics.Template{Topic: route.TemplateTopic},
	}).Wait(t.Context())
}

func TestSendChecks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Configure: func(o *env.Options) { o.MaxBatch = 2 }})
		s.CreateTopic("orders", 1)
		plain, delayed := item(), item(message.PropertyDelay, "1")
		for _, c := range []struct {
			name, topic string
			queue       int32
			items       []produce.Item
			want        fault.Kind
		}{
			{"message", "orders", 0, []produce.Item{plain}, ""},
			{"any queue", "orders", -1, []produce.Item{plain}, ""},
			{"batch", "orders", 0, []produce.Item{plain, plain}, ""},
			{"new topic", "invoices", 0, []produce.Item{plain}, ""},
			{"no topic name", "", 0, []produce.Item{plain}, fault.Invalid},
			{"illegal topic name", "a b", 0, []produce.Item{plain}, fault.Invalid},
			{"system topic", image.OffsetsTopic, 0, []produce.Item{plain}, fault.Forbidden},
			{"empty batch", "orders", 0, nil, fault.InvalidMessage},
			{"long batch", "orders", 0, []produce.Item{plain, plain, plain}, fault.InvalidMessage},
			{"delay in a batch", "orders", 0, []produce.Item{plain, delayed}, fault.InvalidMessage},
			{"batch of retries", route.RetryTopic("billing"), 0, []produce.Item{plain, plain}, fault.InvalidMessage},
		} {
			if _, err := send(t, s, c.topic, c.queue, c.items...); fault.KindOf(err) != c.want {
				t.Errorf("%s: got %v of kind %q, want %q", c.name, err, fault.KindOf(err), c.want)
			}
		}
	})
}

func TestDelayedSend(t *testing.T) {
	for _, c := range []struct {
		name   string
		recall bool
		want   int64
	}{{"delivered", false, 1}, {"recalled", true, 0}} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := servicetest.New(t, servicetest.Options{})
				topic := s.CreateTopic("orders", 1)
				sent, err := send(t, s, "orders", 0, item("TIMER_DELAY_SEC", "5"))
				must.OK(t, err)
				time.Sleep(4 * time.Second)
				if s.End(topic, 0) != 0 {
					t.Fatal("the message was delivered early")
				}
				if c.recall {
					recall := &produce.Recall{QueueRef: s.Ref("orders", 0), Handle: sent.RecallHandle}
					_, err := s.Produce.Recall(t.Context(), recall)
					must.OK(t, err)
				}
				time.Sleep(3 * time.Second)
				if got := s.End(topic, 0); got != c.want {
					t.Errorf("%d messages were delivered, want %d", got, c.want)
				}
			})
		})
	}
}

func halfMessage() produce.Item {
	return item(delivery.Prepared, "true", delivery.ProducerGroup, "shop")
}

func TestEndTransaction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Authorize: true})
		topic := s.CreateTopic("orders", 1)
		for _, c := range []struct {
			name, user string
			decision   int32
			want       fault.Kind
			delivered  int64
		}{
			{"commit", servicetest.Admin, rocketfmt.SysTransactionCommit, "", 1},
			{"rollback", servicetest.Admin, rocketfmt.SysTransactionRollback, "", 0},
			{"unknown", servicetest.Admin, 0, "", 0},
			{"invalid decision", servicetest.Admin, 1, fault.Invalid, 0},
			{"no permission on the topic", "alice", rocketfmt.SysTransactionCommit, fault.Unauthorized, 0},
		} {
			before := s.End(topic, 0)
			sent, err := send(t, s, "orders", 0, halfMessage())
			must.OK(t, err)
			end := &produce.EndTransaction{
				QueueRef: s.Ref("orders", 0), Group: "shop", Number: sent.QueueOffset, Position: int64(sent.Position),
				Decision: c.decision,
			}
			end.Caller = *servicetest.Caller(c.user)
			err = s.Produce.EndTransaction(t.Context(), end)
			if delivered := s.End(topic, 0) - before; fault.KindOf(err) != c.want || delivered != c.delivered {
				t.Errorf("%s: delivered %d messages, error %v", c.name, delivered, err)
			}
		}
	})
}

func TestResumeChecks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{
			Authorize: true, Configure: func(o *env.Options) { o.TransactionChecks = 1 },
		})
		topic := s.CreateTopic("orders", 1)
		s.Deny("mallory", image.Write, image.TopicResource, "orders")
		ordinary := s.WriteRecord(topic, 0, message.Record{Value: []byte("v")}).Position
		_, err := send(t, s, "orders", 0, halfMessage())
		must.OK(t, err)
		checking, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s.Produce.RunChecks(checking, func(string, image.UUID) []produce.Producer { return nil })
		discarded := stored(t, s, s.Resolve(route.DiscardTopic).Topic, 0).Position

		store := s.Queue(topic, 0).Store
		for _, c := range []struct {
			name, user string
			at         message.Position
			want       fault.Kind
			prepared   int
		}{
			{"ordinary message", "alice", ordinary, fault.Internal, 0},
			{"denied topic", "mallory", discarded, fault.Unauthorized, 0},
			{"discarded message", "alice", discarded, "", 1},
		} {
			err := s.Produce.ResumeChecks(t.Context(), servicetest.Caller(c.user), store, c.at)
			if prepared := store.HalfMessages().Count(); fault.KindOf(err) != c.want || prepared != c.prepared {
				t.Errorf("%s: %d messages are prepared, error %v", c.name, prepared, err)
			}
		}
	})
}

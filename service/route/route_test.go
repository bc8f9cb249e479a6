package route_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/servicetest"
)

func TestFind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Shards: 2})
		s.CreateTopic("orders", 4)
		s.CreateTopic("narrow", 4, controller.ReadQueues, "1", controller.WriteQueues, "1")
		a, b := servicetest.Broker(0), servicetest.Broker(1)
		for _, c := range []struct {
			name, topic, broker string
			port                image.ShardID // the shard of the port at which the request arrives
			queue               int32
			want                string // a broker, or the kind of the error
		}{
			{"by name", "orders", b, image.NoShard, 1, b},
			{"name before port", "orders", a, 1, 0, a},
			{"by port", "orders", "", 1, 0, b},
			{"first led shard", "orders", "", image.NoShard, 0, a},
			{"unknown broker", "orders", "elsewhere", 1, 0, b},
			{"unknown topic", "invoices", a, image.NoShard, 0, string(fault.UnknownTopic)},
			{"queue ids are per broker", "orders", a, image.NoShard, 2, string(fault.Invalid)},
			{"hidden queue", "narrow", a, image.NoShard, 1, string(fault.Invalid)},
		} {
			ref := s.Ref(c.topic, c.queue)
			ref.Broker = c.broker
			ref.Caller.Shard = c.port
			at, err := s.Router.Find(s.Image(), &ref)
			got := string(fault.KindOf(err))
			if err == nil {
				got = at.Shard.Name
			}
			if got != c.want {
				t.Errorf("%s: got %s (%v), want %s", c.name, got, err, c.want)
			}
			if err != nil {
				continue
			}
			if located, _ := route.Locate(s.Image(), at.Queue); located.Shard != at.Shard || at.LocalID() != c.queue {
				t.Errorf("%s: the partition is queue %d of %s", c.name, at.LocalID(), located.Shard.Name)
			}
		}
	})
}

func TestRoute(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Shards: 2})
		s.CreateTopic("orders", 4)
		s.CreateTopic("read-only", 4, controller.Perm, "4", controller.WriteQueues, "1")
		s.ConfigureGroup("billing", controller.RetryMax, "3")
		for topic, want := range map[string]string{ // read queues, write queues and permission of each broker
			"orders":                    "broker-a 2 2 6, broker-b 2 2 6",
			"read-only":                 "broker-a 2 1 4, broker-b 2 1 4",
			route.TemplateTopic:         "broker-a 8 8 7, broker-b 8 8 7",
			env.DefaultClusterName:      "broker-a 16 16 7, broker-b 16 16 7",
			servicetest.Broker(1):       "broker-b 1 1 7",
			route.RetryTopic("billing"): "broker-a 0 0 6, broker-b 0 0 6",
			route.RetryTopic("unknown"): "",
			"invoices":                  "",
		} {
			found, err := s.Router.Route(s.Image(), servicetest.Caller("alice"), s.Resolve(topic))
			var brokers []string
			for _, b := range found.Brokers {
				brokers = append(brokers, fmt.Sprintf("%s %d %d %d", b.Name, b.Read, b.Write, b.Perm))
			}
			got := strings.Join(brokers, ", ")
			if got != want || (fault.KindOf(err) == fault.UnknownTopic) != (want == "") {
				t.Errorf("%s: got %q, %v; want %q", topic, got, err, want)
			}
		}
	})
}

func TestMessageIDsNameTheirShard(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Shards: 2})
		topic := s.CreateTopic("orders", 2)
		for partition := range int32(2) {
			shard := s.Queue(topic, partition).Shard
			position := s.WriteRecord(topic, partition, message.Record{Value: []byte("v")}).Position
			host := s.Router.ShardHost(s.Image(), servicetest.Caller("alice").Endpoint, shard)
			got, at, err := route.ShardOfID(s.Image(), rocketfmt.OffsetMessageID(host, int64(position)))
			if err != nil || got.ID != shard.ID || at != position {
				t.Errorf("partition %d: got %v at %v, %v", partition, got, at, err)
			}
		}
	})
}

func TestRequireGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Configure: func(o *env.Options) { o.NoAutoCreateGroups = true }})
		s.ConfigureGroup("configured", controller.RetryMax, "3")
		s.CreateTopic(route.RetryTopic("older"), 1)
		for group, want := range map[string]fault.Kind{
			"configured":     "",
			"older":          "",
			route.ToolsGroup: "",
			"new":            fault.UnknownGroup,
			"":               fault.Invalid,
			"a.b":            fault.Invalid,
			strings.Repeat("g", route.MaxGroupName+1): fault.Invalid,
		} {
			if err := s.Router.RequireGroup(s.Image(), group); fault.KindOf(err) != want {
				t.Errorf("%q: got %v, want %q", group, err, want)
			}
		}
	})
}

func TestPopRetryOrigin(t *testing.T) {
	for name, want := range map[string]string{
		"%RETRY%billing_orders": "orders",
		"%RETRY%billing+orders": "orders",
		"%RETRY%billing":        "",
		"%RETRY%billing_":       "",
		"%RETRY%billing2_x":     "",
		"orders":                "",
	} {
		if got, ok := route.PopRetryOrigin("billing", name); ok != (want != "") || ok && got != want {
			t.Errorf("%s: got %q, %v", name, got, ok)
		}
	}
}

package topics_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/servicetest"
	"github.com/duolog/duolog/service/topics"
)

// partitions returns the partition count of a topic, or 0 if it does not exist.
func partitions(s *servicetest.Fixture, name string) int {
	if t := s.Resolve(name).Topic; t != nil {
		return len(t.Queues)
	}
	return 0
}

func TestAutoCreate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Shards: 2})
		template := topics.Template{Topic: route.TemplateTopic}
		for _, c := range []struct {
			name     string
			template topics.Template
			enabled  bool
			want     int // partitions on both brokers; 0: rejected
		}{
			{"default", template, true, 16},
			{"fewer-queues", topics.Template{Topic: route.TemplateTopic, Queues: 3}, true, 6},
			{"more-queues", topics.Template{Topic: route.TemplateTopic, Queues: 30}, true, 16},
			{"tool", topics.Template{Topic: route.TemplateTopic, DefaultPartitions: true}, true, 5},
			{"one-broker", topics.Template{Topic: servicetest.Broker(1)}, true, 1},
			{"bad-template", topics.Template{Topic: "default"}, true, 0},
			{"disabled", template, false, 0},
			{route.RetryTopic("billing"), template, true, 0},
			{route.TemplateTopic, template, true, 0},
			{route.TraceTopic, topics.Template{}, false, 2},
			{env.DefaultClusterName, topics.Template{}, false, 32},
		} {
			o := *s.Options()
			o.AutoCreate = c.enabled
			o.DefaultPartitions = 5
			must.OK(t, s.Configure(o))
			err := topics.AutoCreate(t.Context(), s.Router, servicetest.Caller("alice"), s.Resolve(c.name), c.template)
			rejected := fault.KindOf(err) == fault.UnknownTopic
			if got := partitions(s, c.name); got != c.want || rejected != (c.want == 0) {
				t.Errorf("%s: %d partitions, error %v; want %d", c.name, got, err, c.want)
			}
		}
	})
}

func TestCreatable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		s.CreateTopic("orders", 1)
		for _, c := range []struct{ names, want []string }{
			{[]string{"b", "a"}, []string{"b", "a"}},
			{[]string{"a", "orders", "a"}, []string{"a"}},
			{[]string{"", "a b", "..", "%RETRY%g"}, nil},
		} {
			if got := topics.Creatable(s.Image(), slices.Values(c.names)); !slices.Equal(got, c.want) {
				t.Errorf("%q: got %q, want %q", c.names, got, c.want)
			}
		}
	})
}

func TestAutoCreationToleratesExistingTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		s.CreateTopic("orders", 1)
		rejected, err := topics.AutoCreateAll(t.Context(), s, []string{"orders", "invoices", "a b"}, 3)
		must.OK(t, err)
		if len(rejected) != 1 || !errors.Is(rejected[0], controller.ErrInvalidTopicName) {
			t.Errorf("rejected %v", rejected)
		}
		for _, name := range []string{"orders", "sensors"} {
			_, err := topics.AutoCreateMapped(t.Context(), s, name, 4)
			must.OK(t, err)
		}
		must.OK(t, topics.CreateOffsetsTopic(t.Context(), s, 2, controller.Defaults{}))
		for name, want := range map[string]int{"orders": 1, "invoices": 3, "sensors": 4, image.OffsetsTopic: 2} {
			if got := partitions(s, name); got != want {
				t.Errorf("%s has %d partitions, want %d", name, got, want)
			}
		}
	})
}

func TestEnsureInternalOnlyGrows(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{Shards: 2})
		for _, c := range []struct{ perBroker, want int32 }{{0, 2}, {1, 2}, {3, 6}, {2, 6}} {
			got, err := topics.EnsureInternal(t.Context(), s.Router, route.RetryTopic("billing"), c.perBroker)
			must.OK(t, err)
			if len(got.Queues) != int(c.want) || !got.Internal {
				t.Errorf("%d per broker: %d partitions, internal %v", c.perBroker, len(got.Queues), got.Internal)
			}
		}
	})
}

func TestGrowthKeepsOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := servicetest.New(t, servicetest.Options{})
		s.Ordering.StoresMQTT = func(t *image.Topic) bool { return t.Name == "mqtt" }
		fifo := []string{image.MessageType, image.FIFOMessages}
		for _, c := range []struct {
			name                        string
			configs                     []string
			used, validateOnly, limited bool
		}{
			{name: "plain", used: true},
			{name: "fifo", configs: fifo, used: true, limited: true},
			{name: "mqtt", used: true, limited: true},
			{name: "unused", configs: fifo},
			{name: "validated", configs: fifo, used: true, validateOnly: true},
		} {
			topic := s.CreateTopic(c.name, 2, c.configs...)
			if c.used {
				s.Write(topic, 1, "v")
			}
			must.OK(t, s.Ordering.BeforeGrowth(t.Context(), topic, c.validateOnly))
			limit, limited := s.Resolve(c.name).Topic.OrderingLimit()
			if limited != c.limited || limited && limit != 2 {
				t.Errorf("%s: limit %d, %v", c.name, limit, limited)
			}
		}
	})
}

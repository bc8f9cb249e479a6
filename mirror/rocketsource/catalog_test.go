package rocketsource

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/delivery"
)

func selecting(names ...string) *source.Selection {
	return &source.Selection{
		Includes: func(name string) bool { return slices.Contains(names, name) },
		Excludes: func(name string) bool { return name == "%DLQ%billing" },
	}
}

// catalogScript describes a broker whose queues all have the offsets 3 to 10.
func catalogScript(topics map[string]remoting.TopicConfig, offsets string) script {
	return script{
		remoting.GetAllTopicConfig:           topicsOf(topics),
		remoting.GetAllConsumerOffset:        body(`{"offsetTable":{` + offsets + `}}`),
		remoting.GetBrokerConfig:             body("storePathRootDir=C:\\users\nfileReservedTime=48\n"),
		remoting.GetMinOffset:                number("offset", 3),
		remoting.GetMaxOffset:                number("offset", 10),
		remoting.GetEarliestMessageStoreTime: number("timestamp", 500),
	}
}

func TestCatalogSelectsTopicsOfGroups(t *testing.T) {
	topics := map[string]remoting.TopicConfig{}
	for name := range strings.FieldsSeq(
		"orders logs TBW102 %RETRY%billing %DLQ%billing %RETRY%billing_orders %RETRY%audit") {
		topics[name] = writable(2)
	}
	s := catalogScript(topics, `"orders@billing":{0:5},"logs@audit":{0:1}`)
	serve(t, s, func(t *testing.T, d *Destination, b *server) {
		c, err := d.Catalog(t.Context(), selecting("orders"))
		must.OK(t, err)
		got := map[string]string{}
		for _, topic := range c.Topics {
			got[topic.SourceName] = topic.Name
		}
		for _, topic := range c.Skipped {
			got[topic.Name] = topic.Reason
		}
		want := map[string]string{
			"orders": "orders", "%RETRY%billing": "%RETRY%billing",
			"%RETRY%billing_orders": image.PopRetryTopic("billing", "orders"),
			"logs":                  "not selected", "%RETRY%audit": "not selected", "%DLQ%billing": "excluded",
			"TBW102": "system topic",
		}
		if !maps.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		orders := c.Topics[len(c.Topics)-1]
		second := source.Partition{Queue: source.Queue{Broker: "broker-a", Number: 1}, Start: 3, End: 10, Oldest: 500}
		if orders.Partitions[1] != second || orders.Configs[image.RetentionMs] != "172800000" || len(c.Gaps) > 0 {
			t.Errorf("got %+v with the gaps %v", orders, c.Gaps)
		}

		before := len(b.requests(remoting.GetEarliestMessageStoreTime))
		_, err = d.Catalog(t.Context(), selecting("orders"))
		must.OK(t, err)
		if after := len(b.requests(remoting.GetEarliestMessageStoreTime)); after != before {
			t.Errorf("the second catalog has read %d unchanged store times", after-before)
		}
	})
}

func TestCatalogReportsUndisclosedParts(t *testing.T) {
	s := catalogScript(map[string]remoting.TopicConfig{"orders": writable(1)}, "")
	s[remoting.GetBrokerClusterInfo] = listing(map[string]string{"broker-a": "east", "broker-b": "west"})
	s[remoting.GetBrokerConfig] = status(remoting.NoPermission)
	s[remoting.GetMinOffset] = status(remoting.SystemError)
	serve(t, s, func(t *testing.T, d *Destination, _ *server) {
		d.config.Clusters = []string{"west"}
		c, err := d.Catalog(t.Context(), selecting("orders"))
		must.OK(t, err)
		got := fmt.Sprint(c.Clusters, c.Brokers, len(c.Topics[0].Partitions), c.Topics[0].Partitions[0].End)
		if want := "[east west] [broker-b] 1 -1"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if len(c.Gaps) != 1 || c.Gaps[0].Name != "settings:broker-b" {
			t.Errorf("the gaps are %v", c.Gaps)
		}
	})
}

func TestCatalogCountsPendingMessages(t *testing.T) {
	to := func(topic string) remoting.Message {
		return remoting.Message{Properties: delivery.RealTopic + "\x01" + topic + "\x02"}
	}
	// Level 1 is delivered up to offset 7, and half messages are checked up to offset 9.
	backlog := queue(7, to("orders"), to("logs"), to("orders"))
	for _, c := range []struct {
		name                 string
		promoted             bool
		pull                 handler
		orders, unattributed mirrorapi.Pending
	}{
		{"before a promotion", false, backlog, mirrorapi.Pending{Delayed: 4}, mirrorapi.Pending{Delayed: 3, Half: 1}},
		{"after a promotion", true, backlog, mirrorapi.Pending{Delayed: 6, Half: 1}, mirrorapi.Pending{}},
		{"unreadable", true, status(remoting.NoPermission), mirrorapi.Pending{Delayed: 4},
			mirrorapi.Pending{Delayed: 3, Half: 1}},
	} {
		s := catalogScript(map[string]remoting.TopicConfig{"orders": writable(1), scheduleTopic: writable(1)},
			`"`+halfTopic+"@"+halfGroup+`":{0:9}`)
		s[remoting.GetTimerMetrics] = body(`{"timingCount":{"orders":{"count":4},"logs":{"count":9}}}`)
		s[remoting.GetAllDelayOffset] = body(`{"offsetTable":{1:7}}`)
		s[remoting.PullMessage] = c.pull
		serve(t, s, func(t *testing.T, d *Destination, _ *server) {
			selection := selecting("orders")
			selection.Promoted = c.promoted
			got, err := d.Catalog(t.Context(), selection)
			must.OK(t, err)
			if got.Topics[0].Pending != c.orders || got.Unattributed != c.unattributed {
				t.Errorf("%s: the topic has %+v, and others %+v", c.name, got.Topics[0].Pending, got.Unattributed)
			}
		})
	}
}

func TestTopicRestrictions(t *testing.T) {
	for _, c := range []struct {
		change               func(*remoting.TopicConfig)
		unsupported, warning string
		readOnly             bool // of the second queue
	}{
		{change: func(*remoting.TopicConfig) {}},
		{func(c *remoting.TopicConfig) { c.Attributes = map[string]string{"queue.type": "BatchCQ"} },
			"BatchCQ", "", false},
		{func(c *remoting.TopicConfig) { c.Perm = rocketfmt.PermWrite }, "denies reading", "", false},
		{func(c *remoting.TopicConfig) { c.WriteQueues = 3 }, "raise readQueueNums", "", false},
		{func(c *remoting.TopicConfig) { c.Perm = rocketfmt.PermRead }, "", "is read-only", true},
		{func(c *remoting.TopicConfig) { c.WriteQueues = 1 }, "", "in 1 of 2 queues", true},
	} {
		config := writable(2)
		c.change(&config)
		b := brokerState{page: page{Topics: map[string]remoting.TopicConfig{"orders": config}}}
		topic := source.Topic{SourceName: "orders"}
		warnings := strings.Join(b.addTo(&topic), "")
		matches := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if !matches(topic.Unsupported, c.unsupported) || !matches(warnings, c.warning) {
			t.Errorf("%+v: unsupported %q, warnings %q", config, topic.Unsupported, warnings)
		}
		if topic.Partitions[1].ReadOnly != c.readOnly {
			t.Errorf("%+v: the partitions are %+v", config, topic.Partitions)
		}
	}
}

func TestGroupsAndMembers(t *testing.T) {
	members := map[string]handler{
		"push":   body(`{"connectionSet":[{}],"subscriptionTable":{"logs":{}}}`),
		"pull":   body(`{"connectionSet":[{}]}`),
		"idle":   status(remoting.ConsumerNotOnline),
		"secret": status(remoting.NoPermission),
	}
	serve(t, script{
		remoting.GetAllConsumerOffset: body(`{"offsetTable":{"orders@pull":{0:5,1:-1},"orders@idle":{0:2},` +
			`"orders@secret":{},"orders@CID_RMQ_SYS_TRANS":{0:1}}}`),
		remoting.GetAllSubscriptionGroupConfig: body(`{"subscriptionGroupTable":` +
			`{"push":{"groupName":"push","retryMaxTimes":3,"attributes":{"a":"b"}}}}`),
		remoting.GetConsumerConnectionList: func(r *remoting.Command) *remoting.Command {
			return members[fieldsOf(r, "consumerGroup")](r)
		},
	}, func(t *testing.T, d *Destination, _ *server) {
		groups, err := d.Groups(t.Context())
		must.OK(t, err)
		must.OK(t, d.Members(t.Context(), groups))
		var got []string
		for _, g := range groups {
			got = append(got, fmt.Sprintf("%s offsets=%d reads=%v denied=%v retries=%s warns=%v", g.Name,
				len(g.Offsets), g.Reads, g.Denied, g.Configs[controller.RetryMax], g.Warning != ""))
		}
		want := []string{
			"idle offsets=1 reads=[] denied=false retries= warns=false",
			"pull offsets=1 reads=[orders] denied=false retries= warns=false",
			"push offsets=0 reads=[logs] denied=false retries=3 warns=true",
			"secret offsets=0 reads=[] denied=true retries= warns=false",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

package broker

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/group"
)

// Tools read all configs of a resource, change one, and write them all back. Both alter requests accept every described
// value unchanged, without effect.
func TestConfigsCanBeWrittenBack(t *testing.T) {
	for name, change := range map[string]func(o *config.Options){
		"defaults": func(*config.Options) {},
		"no limits": func(o *config.Options) {
			o.Topics.RetentionTime = -1
			o.Topics.RetentionBytes = -1
			o.Kafka.FetchSessions = -1
			o.Monitoring.MetricsTopics = -1
			o.Monitoring.SlowRequest = -1
		},
		"settings of its own": func(o *config.Options) {
			o.Topics.RetentionTime = 90 * time.Minute
			o.Topics.RetentionBytes = 1 << 20
			o.Storage.SegmentBytes = 32 << 20
			o.Topics.Partitions = 3
			o.Topics.TimestampBeforeMs = 5000
			o.Topics.TimestampAfterMs = 6000
			o.Topics.LogAppendTime = true
			o.Topics.MaxMessageBytes = 1 << 20
			o.Kafka.NoAutoCreate, o.Kafka.NoDeleteTopics, o.Kafka.Groups = true, true, group.Options{MaxMembers: 12}
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(vfs.NewMemory())
			o.Placement.ShardsPerNode = 2 // so that two RocketMQ brokers can have different configs
			change(&o)
			b := open(t, o)
			client, err := kgo.NewClient(kgo.SeedBrokers(b.Addresses()[0].Bound))
			must.OK(t, err)
			defer client.Close()
			w := writer{t, client}
			shard, _ := b.meta.Image().Shard(0)
			own := map[string]*string{
				"retention.ms": kmsg.StringPtr("7000"), "rocketmq.perm/" + shard.Name: kmsg.StringPtr("4"),
				"rocketmq.alias": kmsg.StringPtr("orders-eu"),
			}
			admin := kadm.NewClient(client)
			for topic, configs := range map[string]map[string]*string{"orders": nil, "orders.eu": own} {
				if made, err := admin.CreateTopic(testContext(t), 2, 1, configs, topic); err != nil {
					t.Fatal(err, made.ErrMessage)
				}
			}
			for _, of := range []configResource{
				{kmsg.ConfigResourceTypeTopic, "orders"}, {kmsg.ConfigResourceTypeTopic, "orders.eu"},
				{kmsg.ConfigResourceTypeGroupConfig, "billing"},
				{kmsg.ConfigResourceTypeBroker, "1"}, {kmsg.ConfigResourceTypeBroker, ""},
			} {
				before := w.describe(of)
				for _, write := range []func(configResource, map[string]*string) string{w.change, w.replace, w.change} {
					if wrong := write(of, before); wrong != "" {
						t.Errorf("%v %q: %s", of.kind, of.name, wrong)
					}
					if after := w.describe(of); !maps.EqualFunc(after, before, same) {
						t.Errorf("%v %q: %s", of.kind, of.name, differing(before, after))
					}
				}
			}
		})
	}
}

// configResource is a resource that has configs.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

type writer struct {
	t      *testing.T
	client *kgo.Client
}

func (w writer) describe(of configResource) map[string]*string {
	w.t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: of.kind, ResourceName: of.name}}
	resp, err := req.RequestWith(testContext(w.t), w.client)
	if err != nil || resp.Resources[0].ErrorCode != 0 {
		w.t.Fatalf("%+v, %v", resp, err)
	}
	all := map[string]*string{}
	for _, c := range resp.Resources[0].Configs {
		all[c.Name] = c.Value
	}
	return all
}

// change writes with IncrementalAlterConfigs and returns the error text.
func (w writer) change(of configResource, values map[string]*string) string {
	w.t.Helper()
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: of.kind, ResourceName: of.name}
	for name, value := range values {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value})
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(testContext(w.t), w.client)
	must.OK(w.t, err)
	return wrong(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

// replace writes with AlterConfigs.
func (w writer) replace(of configResource, values map[string]*string) string {
	w.t.Helper()
	r := kmsg.AlterConfigsRequestResource{ResourceType: of.kind, ResourceName: of.name}
	for name, value := range values {
		r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: value})
	}
	req := kmsg.NewPtrAlterConfigsRequest()
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(testContext(w.t), w.client)
	must.OK(w.t, err)
	return wrong(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

func wrong(code int16, message *string) string {
	if code == 0 {
		return ""
	}
	return fmt.Sprint("error ", code, ": ", *message)
}

func same(a, b *string) bool { return a == b || a != nil && b != nil && *a == *b }

func differing(before, after map[string]*string) (out []string) {
	text := func(value *string) string {
		if value == nil {
			return "null"
		}
		return *value
	}
	for name := range before {
		if !same(before[name], after[name]) {
			out = append(out, fmt.Sprintf("%s=%s became %s", name, text(before[name]), text(after[name])))
		}
	}
	for name := range after {
		if _, had := before[name]; !had {
			out = append(out, fmt.Sprintf("%s=%s is new", name, text(after[name])))
		}
	}
	return out
}

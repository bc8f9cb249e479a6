package mirror

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
)

func (n *node) alterGroup(group, name, value string) {
	n.t.Helper()
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	response, err := r.RequestWith(n.t.Context(), n.kafka())
	must.OK(n.t, err)
	must.OK(n.t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

// work checks that the share group "workers" receives one record of "orders" next, and acknowledges it.
func (n *node) work(want string) {
	n.t.Helper()
	worker := n.kafka(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
	defer worker.Close()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	var got []*kgo.Record
	for len(got) == 0 && ctx.Err() == nil {
		got = worker.PollFetches(ctx).Records()
	}
	if len(got) != 1 || string(got[0].Value) != want {
		n.t.Fatalf("the share group received %d records, want only %q", len(got), want)
	}
	got[0].Ack(kgo.AckAccept)
}

// withShareGroup runs a test with a share group at the source that reads committed records and has caught up.
func withShareGroup(t *testing.T, test func(t *testing.T, source, target *node), settings ...string) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start(settings...)
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.alterGroup("workers", "share.auto.offset.reset", "earliest")
		source.alterGroup("workers", "share.isolation.level", "read_committed")
		source.produce("orders", "a")
		source.work("a")
		test(t, source, target)
	})
}

func TestCopiesAndComparesGroupConfigs(t *testing.T) {
	withShareGroup(t, func(t *testing.T, source, target *node) {
		target.mirror(source, "kafka")
		target.verify("")

		source.alterGroup("workers", "share.delivery.count.limit", "3")
		target.alterGroup("workers", "share.renew.acknowledge.enable", "false")
		target.verify("", "group-config:workers:share.delivery.count.limit",
			"group-config:workers:share.renew.acknowledge.enable")
		target.api("POST /mirrors/old/promote", "409",
			"duolog group alter workers --config=share.delivery.count.limit=3")
		target.alterGroup("workers", "share.delivery.count.limit", "3")
		target.promote("?accept=group-config:workers:share.renew.acknowledge.enable")

		transact(t, target.kafka(kgo.TransactionalID("payer")), kgo.TryAbort, "aborted")
		target.produce("orders", "b")
		target.work("b")
	})
}

func TestReportsUnreadableGroupConfigs(t *testing.T) {
	withShareGroup(t, func(t *testing.T, source, target *node) {
		source.commit("billing", 1)
		for _, rule := range []string{
			`"action":"all","resource":"topic:*"`, `"action":"all","resource":"cluster"`,
			`"action":"describe","resource":"group:*"`,
		} {
			source.api(`POST /acls {"user":"ANONYMOUS",` + rule + `}`)
		}
		source.stop()
		source.start("super.users=User:admin")
		target.api(source.request("kafka", ""), `"created":true`, "the configs of 2 groups are not copied")
		settle()
		target.verify("", "group-config:workers")
	}, authorized...)
}

package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
)

// figures are a group's totals on one surface. A figure that the surface does not have is notShown.
type figures struct{ members, lag, skipped, lagMs int64 }

const notShown = -1

// surfaces reads the figures of groups through every tool.
type surfaces struct {
	cliRunner
	http   string
	kafka  *kgo.Client
	rocket *rocketclient.Client
}

func sumProgress(t *testing.T, text string) figures {
	var d admin.GroupDescription
	must.OK(t, json.Unmarshal([]byte(text), &d))
	f := figures{members: int64(len(d.Members))}
	for _, p := range d.Offsets {
		f.lag += p.Lag
		f.skipped += p.Skipped
		f.lagMs = max(f.lagMs, p.LagMs)
	}
	return f
}

// sumMatches adds up the numbers that a pattern captures.
func sumMatches(pattern, text string) (sum float64) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.ParseFloat(match[1], 64) // a wrong sum fails the comparison
		sum += n
	}
	return sum
}

func (s *surfaces) all(group string, share bool) map[string]figures {
	t := s.t
	all := map[string]figures{
		"group describe": sumProgress(t, s.ok("group", "describe", group, "-o", "json")),
		"GET /group":     sumProgress(t, get(t, s.http+"/api/v1/group?group="+group)),
		"mqadmin":        s.mqadmin(group),
	}
	var list struct {
		Items []struct {
			Group                        string
			Members, Lag, Skipped, LagMs int64
		}
	}
	must.OK(t, json.Unmarshal([]byte(get(t, s.http+"/api/v1/groups")), &list))
	all["GET /groups"] = figures{}
	for _, row := range list.Items {
		if row.Group == group {
			all["GET /groups"] = figures{row.Members, row.Lag, row.Skipped, row.LagMs}
		}
	}
	page := get(t, s.http+"/metrics")
	metric := func(name string) float64 { return sumMatches(`(?m)^`+name+`\{.*group="`+group+`".*\} (\S+)$`, page) }
	all["duolog metrics"] = figures{
		int64(metric("duolog_group_members")), int64(metric("duolog_group_lag_records")),
		int64(metric("duolog_group_skipped_records")), int64(1000*metric("duolog_group_lag_seconds") + 0.5),
	}
	all["Kafka metrics"] = figures{
		int64(metric("kafka_consumergroup_members")), int64(metric("kafka_consumergroup_lag")), notShown, notShown,
	}
	all["RocketMQ metrics"] = figures{
		notShown, int64(metric("rocketmq_consumer_lag_messages")), notShown,
		int64(metric("rocketmq_consumer_lag_latency_milliseconds")),
	}
	if share {
		described, err := kadm.NewClient(s.kafka).DescribeShareGroupOffsets(t.Context(), group)
		must.OK(t, err)
		f := figures{notShown, 0, notShown, notShown}
		described[group].Offsets.Each(func(o kadm.ShareOffset) { f.lag += o.Lag })
		all["kafka-share-groups.sh"] = f
	} else if f, committed := s.kafkaTool(group); committed {
		all["kafka-consumer-groups.sh"] = f
	}
	return all
}

// kafkaTool does the arithmetic of kafka-consumer-groups.sh, which shows no lag for a group without offsets.
func (s *surfaces) kafkaTool(group string) (f figures, committed bool) {
	client := kadm.NewClient(s.kafka)
	offsets, err := client.FetchOffsets(s.t.Context(), group)
	must.OK(s.t, err)
	ends, err := client.ListEndOffsets(s.t.Context(), "orders")
	must.OK(s.t, err)
	f = figures{notShown, 0, notShown, notShown}
	for partition, o := range offsets["orders"] {
		f.lag += ends["orders"][partition].Offset - o.At
	}
	return f, len(offsets) > 0
}

// mqadmin sends the requests of consumerProgress and consumerConnection, and does their arithmetic.
func (s *surfaces) mqadmin(group string) figures {
	t, f := s.t, figures{skipped: notShown}
	// The tool finds the brokers through the route of the group's retry topic.
	_, err := s.rocket.Call(t.Context(),
		remoting.NewRequest(remoting.GetRouteInfoByTopic).Field("topic", "%RETRY%"+group))
	must.OK(t, err)
	brokers, err := s.rocket.Brokers(t.Context())
	must.OK(t, err)
	for _, b := range brokers {
		stats, err := s.rocket.CallBroker(t.Context(), b,
			remoting.NewRequest(remoting.GetConsumeStats).Field("consumerGroup", group))
		must.OK(t, err)
		f.lag += int64(sumMatches(`"brokerOffset":(\d+)`, string(stats.Body)) -
			sumMatches(`"consumerOffset":(\d+)`, string(stats.Body)))
		response, err := s.rocket.CallBroker(t.Context(), b,
			remoting.NewRequest(remoting.QueryConsumeTimeSpan).Field("group", group).Field("topic", "orders"))
		must.OK(t, err)
		var spans remoting.TimeSpans
		must.OK(t, json.Unmarshal(response.Body, &spans))
		for _, span := range spans.Spans {
			f.lagMs = max(f.lagMs, span.Delay)
		}
	}
	response, err := s.rocket.CallBroker(t.Context(), brokers[0],
		remoting.NewRequest(remoting.GetConsumerConnectionList).Field("consumerGroup", group),
		remoting.ConsumerNotOnline)
	must.OK(t, err)
	f.members = int64(strings.Count(string(response.Body), `"clientId"`))
	return f
}

// All surfaces agree for every kind of group, although records were trimmed, carry old timestamps, and belong to an
// open transaction.
func TestFiguresAgreeOnAllSurfaces(t *testing.T) {
	n := startNode(t, "--data-dir", t.TempDir(), "--listeners", freePorts, "--shards-per-node", "3")
	ctx := t.Context()
	kafka := func(options ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.addresses["PLAINTEXT"]),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		must.OK(t, err)
		t.Cleanup(c.Close)
		return c
	}
	rocket, err := rocketclient.Dial(ctx, n.addresses["ROCKETMQ"])
	must.OK(t, err)
	defer func() { _ = rocket.Close() }()
	s := &surfaces{cliRunner{t, n.addresses["PLAINTEXT"]}, "http://" + n.addresses["HTTP"], kafka(), rocket}

	s.ok("topic", "create", "orders", "--partitions", "3")
	began := time.Now()
	for i := range int32(30) {
		r := &kgo.Record{Topic: "orders", Partition: i % 3, Timestamp: began.Add(-24 * time.Hour)}
		must.OK(t, s.kafka.ProduceSync(ctx, r).FirstErr())
	}
	stored := time.Now()
	open := kafka(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	must.OK(t, open.BeginTransaction())
	must.OK(t, open.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())

	// The groups are at offset 2 of each partition.
	var offsets kadm.Offsets
	alter := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	alter.GroupID, alter.Topics = "share", []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "orders"}}
	for partition := range int32(3) {
		offsets.AddOffset("orders", partition, 2, -1)
		alter.Topics[0].Partitions = append(alter.Topics[0].Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: partition, StartOffset: 2})
	}
	for _, group := range []string{"classic", "consumer", "push", "pop", "offsets"} {
		must.OK(t, kadm.NewClient(s.kafka).CommitAllOffsets(ctx, group, offsets))
	}
	altered, err := alter.RequestWith(ctx, s.kafka)
	must.OK(t, err)
	must.OK(t, kerr.ErrorForCode(altered.ErrorCode))

	for _, group := range []string{"classic", "uncommitted"} {
		member := kafka(kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		must.OK(t, member.PollFetches(ctx).Err())
	}
	beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	beat.Group, beat.MemberID, beat.RebalanceTimeoutMillis = "consumer", "first", 60_000
	beat.SubscribedTopicRegex, beat.Topics = new("ord.*"), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	joined, err := beat.RequestWith(ctx, s.kafka)
	must.OK(t, err)
	must.OK(t, kerr.ErrorForCode(joined.ErrorCode))
	for _, group := range []string{"share", "latest"} {
		beat := kmsg.NewPtrShareGroupHeartbeatRequest()
		beat.GroupID, beat.MemberID, beat.SubscribedTopicNames = group, "first", []string{"orders"}
		joined, err := beat.RequestWith(ctx, s.kafka)
		must.OK(t, err)
		must.OK(t, kerr.ErrorForCode(joined.ErrorCode))
	}
	consumer := func(group string, kind remoting.ConsumeType) string {
		return fmt.Sprintf(`{"groupName":%q,"consumeType":%q,"messageModel":"CLUSTERING",`+
			`"subscriptionDataSet":[{"topic":"orders","subString":"*","subVersion":1}]}`, group, kind)
	}
	heartbeat := remoting.NewRequest(remoting.HeartBeat)
	heartbeat.Body = []byte(`{"clientID":"c","consumerDataSet":[` + consumer("push", remoting.ConsumePassively) + "," +
		consumer("pop", remoting.ConsumePop) + `]}`)
	_, err = rocket.Call(ctx, heartbeat)
	must.OK(t, err)
	queues, err := rocket.Queues(ctx, "orders")
	must.OK(t, err)
	for _, q := range queues {
		if q.Partition != 2 {
			continue
		}
		// Messages in flight count as lag.
		_, err = rocket.Call(ctx, remoting.NewRequest(remoting.PopMessage).Field("consumerGroup", "pop").
			Field("topic", "orders").Field("bname", q.Broker).IntField("queueId", int64(q.Number)).
			Field("maxMsgNums", "3").Field("invisibleTime", "3600000").Field("pollTime", "0").Field("initMode", "0"))
		must.OK(t, err)
	}
	s.ok("topic", "trim", "orders", "--offset", "6", "-p", "0")

	const lag, skipped = 4 + 9 + 8, 4
	for group, want := range map[string]figures{
		"classic":     {members: 1, lag: lag, skipped: skipped},
		"consumer":    {members: 1, lag: lag, skipped: skipped},
		"share":       {members: 1, lag: lag, skipped: skipped},
		"push":        {members: 1, lag: lag, skipped: skipped},
		"pop":         {members: 1, lag: lag, skipped: skipped},
		"offsets":     {lag: lag, skipped: skipped},
		"uncommitted": {members: 1, lag: 4 + 11 + 10},
		"latest":      {members: 1},
	} {
		least := time.Since(stored).Milliseconds() - 1
		all := s.all(group, group == "share")
		most := time.Since(began).Milliseconds() + 1
		if want.lag == 0 {
			least, most = 0, 0
		}
		for surface, got := range all {
			differs := func(got, want int64) bool { return got != notShown && got != want }
			if differs(got.members, want.members) || got.lag != want.lag || differs(got.skipped, want.skipped) ||
				got.lagMs != notShown && (got.lagMs < least || got.lagMs > most) {
				t.Errorf("group %s in %s: %+v, want %+v with a time lag of %d to %d ms", group, surface, got, want,
					least, most)
			}
		}
	}
	// A consumer still learns that records were deleted.
	named := kmsg.NewPtrOffsetFetchRequest()
	named.Group = "offsets"
	named.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
	fetched, err := named.RequestWith(ctx, s.kafka)
	must.OK(t, err)
	if got := fetched.Topics[0].Partitions[0].Offset; got != 2 {
		t.Errorf("a consumer gets offset %d, want the committed offset 2", got)
	}
	table := strings.Join(strings.Fields(s.ok("group", "describe", "offsets")), " ")
	want := regexp.MustCompile(`SKIPPED offsets - Empty 0 21 \S+ 4 .* SKIPPED orders 0 2 10 4 \S+ - 4 `)
	if !want.MatchString(table) {
		t.Errorf("the group is described as %s", table)
	}
}

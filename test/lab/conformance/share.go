package conformance

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareScenarios test share groups (KIP-932).
func shareScenarios() []scenario {
	return []scenario{
		{"java/share", javaShare},
		{"java/share-explicit", javaShareExplicit},
		{"franz-go/share", franzShare},
		{"franz-go/share-limit", franzShareLimit},
		{"franz-go/share-lost-member", shareLostMember},
		{"java/share-lapses", shareLapses},
		{"java/share-transactions", shareTransactions(firstByJava)},
		{"franz-go/share-transactions", shareTransactions(firstByFranz)},
		{"tools/console-share-consumer", consoleShare},
		{"tools/share-groups", shareGroupsTool},
	}
}

// shareFromStart makes a share group start at the earliest offset. By default it receives only records produced after
// its first member joins.
func (s *stage) shareFromStart(group string) {
	s.configure(kmsg.ConfigResourceTypeGroupConfig, group, "share.auto.offset.reset", "earliest")
	// the maximum, for slow machines
	s.configure(kmsg.ConfigResourceTypeGroupConfig, group, "share.record.lock.duration.ms", "60000")
}

// configure sets a config of a topic or a group.
func (s *stage) configure(kind kmsg.ConfigResourceType, of, name, value string) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kind, of
	config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	config.Name, config.Value = name, &value
	resource.Configs = append(resource.Configs, config)
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(s.ctx, s.franz())
	s.check(err, "configure %s", of)
	s.equal("the error of "+name, resp.Resources[0].ErrorCode, int16(0))
}

// awaitShareLag waits until a share group has the given lag on each partition. It checks the lag because Apache Kafka
// reports the start offset one acknowledgement late.
func (s *stage) awaitShareLag(group, topic string, lags ...int64) {
	s.eventually("lag of "+group, lags, func() (any, error) {
		groups, err := s.admin().DescribeShareGroupOffsets(s.ctx, group)
		if err != nil {
			return nil, err
		}
		left := make([]int64, len(lags))
		for p := range lags {
			o, _ := groups[group].Offsets.Lookup(topic, int32(p))
			left[p] = o.Lag
		}
		return left, groups.Error()
	})
}

// javaShare checks that one member receives each record of three partitions exactly once.
func javaShare(s *stage) {
	topic := s.newTopic("topic", samplePartitions)
	group := s.own("group")
	records := samples(topic, "zstd", sampleCount)
	written := writeFranz(s, records)
	s.shareFromStart(group)
	read := s.java("", "share", topic, group, fmt.Sprint(len(records)))
	s.sameRecords("records of a share group", s.decodeLines(read.stdout), written)
	s.awaitShareLag(group, topic, 0, 0, 0)
}

// produceValues writes values to the only partition of a topic.
func (s *stage) produceValues(topic string, values ...string) {
	records := make([]*kgo.Record, len(values))
	for i, v := range values {
		records[i] = &kgo.Record{Topic: topic, Value: []byte(v)}
	}
	s.check(s.franz().ProduceSync(s.ctx, records...).FirstErr(), "write to %s", topic)
}

// javaShareExplicit uses every acknowledgement type.
func javaShareExplicit(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.own("group")
	s.produceValues(topic, "a", "release", "b", "reject", "renew", "c")
	s.shareFromStart(group)
	s.expect(s.found(s.java("", "share-explicit", topic, group, "6")),
		"lock", "true",
		"values", `["a","b","c","reject","release","renew"]`,
		"again", `["release 2"]`,
		"renewed", "true")
	s.awaitShareLag(group, topic, 0)
}

// franzShare runs two members on one partition. A released record is redelivered to either member.
func franzShare(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.own("group")
	var values []string
	for i := range 200 {
		values = append(values, fmt.Sprintf("v%03d", i))
	}
	s.produceValues(topic, values...)
	s.shareFromStart(group)
	members := []*kgo.Client{
		s.franz(kgo.ShareGroup(group), kgo.ConsumeTopics(topic)),
		s.franz(kgo.ShareGroup(group), kgo.ConsumeTopics(topic)),
	}
	type got struct {
		value string
		times int32
	}
	records := make(chan got)
	for _, m := range members {
		go func() {
			for {
				fetches := m.PollFetches(s.ctx)
				if fetches.IsClientClosed() || s.ctx.Err() != nil {
					return
				}
				fetches.EachRecord(func(r *kgo.Record) {
					status := kgo.AckAccept
					if r.DeliveryCount() == 1 && strings.HasSuffix(string(r.Value), "7") {
						status = kgo.AckRelease
					}
					r.Ack(status)
					select {
					case records <- got{string(r.Value), r.DeliveryCount()}:
					case <-s.ctx.Done():
					}
				})
			}
		}()
	}
	var once, again []string
	for len(once)+len(again) < 220 {
		select {
		case r := <-records:
			if r.times == 1 {
				once = append(once, r.value)
			} else {
				again = append(again, fmt.Sprint(r.value, " ", r.times))
			}
		case <-s.ctx.Done():
			s.fatal("%d records came once, %d again: %v", len(once), len(again), s.ctx.Err())
		}
	}
	slices.Sort(once)
	s.equal("first deliveries", once, values)
	s.equal("number of redeliveries", len(again), 20)
	for _, r := range again {
		s.matches("redelivered record", r, `^v\d\d7 2$`)
	}
	s.awaitShareLag(group, topic, 0)
	for _, m := range members {
		m.Close()
	}
}

// consoleShare consumes with the console share consumer.
func consoleShare(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.own("group")
	s.produceValues(topic, "one", "two", "three")
	s.shareFromStart(group)
	out := s.mustTool("consumer.ConsoleShareConsumer", "--topic", topic, "--group", group, "--max-messages", "3",
		"--formatter-property", "print.delivery=true")
	s.equal("console share consumer output", out, "Delivery:1\tone\nDelivery:1\ttwo\nDelivery:1\tthree\n")
	s.awaitShareLag(group, topic, 0)
}

const shareTool = "consumer.group.ShareGroupCommand"

// shareGroupsTool describes a share group with and without a member, resets its offsets, and deletes it.
func shareGroupsTool(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.own("group")
	s.produceValues(topic, "one", "two", "three")
	s.shareFromStart(group)
	member := s.franz(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	for n := 0; n < 3; {
		fetches := member.PollFetches(s.ctx)
		s.check(fetches.Err0(), "a member polls")
		n += fetches.NumRecords()
	}
	member.MarkAcks(kgo.AckAccept)
	s.check(member.FlushAcks(s.ctx), "a member acknowledges")
	s.awaitShareLag(group, topic, 0)
	s.matches("list --state", s.mustTool(shareTool, "--list", "--state"), `^GROUP +STATE *$`, `^`+group+` +Stable *$`)
	s.matches("describe --members", s.mustTool(shareTool, "--describe", "--group", group, "--members"),
		`^GROUP +CONSUMER-ID +HOST +CLIENT-ID +#PARTITIONS +ASSIGNMENT *$`, `^`+group+
			` +\S+ +/127\.0\.0\.1 +conformance +1 +`+topic+`:0 *$`)
	r := s.tool("", shareTool, "--delete", "--group", group)
	s.contains("delete of a live group", r.all(), "Share group '"+group+"' is not EMPTY.")
	member.Close()
	s.until("the group has no members", func() bool {
		groups, err := s.admin().DescribeShareGroups(s.ctx, group)
		s.check(err, "describe %s", group)
		return groups[group].GroupState == "Empty"
	})
	r = s.tool("", shareTool, "--describe", "--members", "--group", group)
	s.contains("describe --members", r.all(), "Share group '"+group+"' has no active members.")
	s.matches("describe", s.mustTool(shareTool, "--describe", "--group", group),
		`^GROUP +TOPIC +PARTITION +START-OFFSET +LAG *$`, `^`+group+` +`+topic+` +0 +\d +0 *$`)
	s.sameRows("reset",
		s.mustTool(shareTool, "--reset-offsets", "--group", group, "--topic", topic, "--to-earliest", "--execute"),
		[]string{"GROUP TOPIC PARTITION NEW-OFFSET", fmt.Sprintf("%s %s 0 0", group, topic)})
	s.awaitShareLag(group, topic, 3)
	s.matches("delete-offsets", s.mustTool(shareTool, "--delete-offsets", "--group", group, "--topic", topic),
		`^`+topic+` +Successful *$`)
	s.contains("delete", s.mustTool(shareTool, "--delete", "--group", group),
		"Deletion of requested share groups ('"+group+"') was successful.")
	s.lacks("list", s.mustTool(shareTool, "--list"), group+"\n")
}

// nextShared waits for the next record of a member that fetches one record at a time.
func (s *stage) nextShared(member *kgo.Client) *kgo.Record {
	for {
		fetches := member.PollRecords(s.ctx, 1)
		s.check(fetches.Err0(), "poll")
		if records := fetches.Records(); len(records) > 0 {
			return records[0]
		}
	}
}

// franzShareLimit renews and releases a record until it reaches the group's delivery limit.
func franzShareLimit(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.own("group")
	s.shareFromStart(group)
	s.configure(kmsg.ConfigResourceTypeGroupConfig, group, "share.delivery.count.limit", "3")
	s.produceValues(topic, "bad")
	member := s.franz(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	for delivery := range int32(3) {
		r := s.nextShared(member)
		s.equal("the delivery count", r.DeliveryCount(), delivery+1)
		for _, how := range []kgo.AckStatus{kgo.AckRenew, kgo.AckRelease} {
			r.Ack(how)
			s.check(member.FlushAcks(s.ctx), "%v", how)
		}
	}
	s.produceValues(topic, "next")
	s.equal("next record", string(s.nextShared(member).Value), "next")
}

// shareLapses stalls a member that holds a record. The Java consumer receives the record after the acquisition lock
// expires.
func shareLapses(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.own("group")
	s.shareFromStart(group)
	s.configure(kmsg.ConfigResourceTypeGroupConfig, group, "share.record.lock.duration.ms", "15000")
	s.produceValues(topic, "lapses")
	hangs := s.shareSession(group, topic)
	began := time.Now()
	s.equal("the first delivery", hangs.fetch(), "0-0, delivery 1")
	out := s.mustTool("consumer.ConsoleShareConsumer", "--topic", topic, "--group", group, "--max-messages", "1",
		"--formatter-property", "print.delivery=true")
	s.matches("a later delivery", out, `^Delivery:[2-5]\tlapses$`)
	s.equal("redelivered only after the lock expired", time.Since(began) > 14*time.Second, true)
}

// shareLostMember disconnects a member while it holds a record.
func shareLostMember(s *stage) {
	topic := s.newTopic("topic", 1)
	group := s.own("group")
	s.shareFromStart(group)
	s.produceValues(topic, "left behind")
	lost := s.shareSession(group, topic)
	s.equal("the first delivery", lost.fetch(), "0-0, delivery 1")
	lost.client.Close()
	s.equal("the delivery count",
		s.nextShared(s.franz(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))).DeliveryCount(), int32(2))
}

// inTransaction writes a value in a transaction of its own.
func (s *stage) inTransaction(topic, value string, end kgo.TransactionEndTry) {
	producer := s.franz(kgo.TransactionalID(s.own(value)))
	s.check(producer.BeginTransaction(), "begin a transaction")
	s.check(producer.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(), "write %s", value)
	s.check(producer.EndTransaction(s.ctx, end), "end the transaction")
}

// shareTransactions tests a read_committed share group. first returns the first value that a member receives.
func shareTransactions(first func(s *stage, topic, group string) string) func(*stage) {
	return func(s *stage) {
		topic := s.newTopic("topic", 1)
		group := s.own("group")
		s.shareFromStart(group)
		s.configure(kmsg.ConfigResourceTypeGroupConfig, group, "share.isolation.level", "read_committed")
		s.inTransaction(topic, "aborted", kgo.TryAbort)
		s.inTransaction(topic, "committed", kgo.TryCommit)
		s.equal("the first record", first(s, topic, group), "committed")
	}
}

func firstByJava(s *stage, topic, group string) string {
	return *s.decodeLines(s.java("", "share", topic, group, "1").stdout)[0].Value
}

func firstByFranz(s *stage, topic, group string) string {
	return string(s.nextShared(s.franz(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))).Value)
}

// shareDeadLetters rejects a record of an aborted transaction, then another record after the group has configured a
// dead-letter topic (KIP-1191, in Apache Kafka since 4.4).
func shareDeadLetters(s *stage) {
	// a partition for each shard
	topic := s.newTopic("topic", 1)
	named := s.newTopic("named", int32(s.runner.nodes))
	group := s.own("group")
	s.shareFromStart(group)
	s.inTransaction(topic, "first", kgo.TryAbort)
	first := s.shareSession(group, topic)
	s.equal("the record", first.fetch(), "0-0, delivery 1")
	first.acknowledge(0, kgo.AckReject) // no fetch follows
	s.equal("the dead letter", *s.fetchAll(1, "dlq."+group)[0].Value, "first")
	s.contains("a resend to the group", s.run("", s.runner.binary, "dlq", "resend", group, "--bootstrap",
		s.runner.kafka).all(), "is a share group", "--to "+topic)
	s.matches("the list of dead letters", s.duolog("dlq", "list"), `^`+group+` +1 `)
	s.configure(kmsg.ConfigResourceTypeTopic, named, "errors.deadletterqueue.group.enable", "true")
	s.configure(kmsg.ConfigResourceTypeGroupConfig, group, "errors.deadletterqueue.topic.name", named)
	s.configure(kmsg.ConfigResourceTypeGroupConfig, group, "errors.deadletterqueue.copy.record.enable", "true")
	s.produceValues(topic, "second")
	member := s.franz(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	s.nextShared(member).Ack(kgo.AckReject)
	s.check(member.FlushAcks(s.ctx), "reject")
	letter := s.fetchAll(1, named)[0]
	s.equal("the dead letter in the group's own topic", *letter.Value, "second")
	var headers []string
	for _, h := range letter.Headers {
		headers = append(headers, strings.TrimPrefix(*h[0], "__dlq.errors.")+"="+*h[1])
	}
	s.equal("its headers", headers, []string{
		"topic=" + topic, "partition=0", "offset=2", "group=" + group, "delivery.count=1",
		"message=Offset rejected by client.",
	})
}

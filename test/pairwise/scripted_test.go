package pairwise

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// These tests cover sequences that random rounds rarely or never produce.

func scripted(t *testing.T, test func(*scenario), with ...feature) {
	bubble.Test(t, func(t *testing.T) { test(newScenario(t, rand.New(rand.NewPCG(1, 1)), with...)) })
}

// next returns the next records of a consumer, which must arrive within a minute.
func (s *scenario) next(c *kgo.Client) []*kgo.Record {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	fetches := c.PollFetches(ctx)
	s.ok(fetches.Err())
	return fetches.Records()
}

func (s *scenario) pullAt(q client.Queue, offset int64) []client.Message {
	page, err := s.remoting.Pull(s.ctx, q, client.PullOptions{Offset: offset, Max: 1})
	s.ok(err)
	return page.Messages
}

func TestFetchReachesStableOffsetAfterCompaction(t *testing.T) {
	scripted(t, func(s *scenario) {
		w := s.writers[0]
		w.write([]*record{s.newRecord(false)}, false)
		w.write([]*record{s.newRecord(true)}, true)(false)
		bubble.Sleep(2 * time.Second)
		w.write([]*record{s.newRecord(true)}, true) // stays open
		bubble.Sleep(10 * time.Second)
		if all, _ := s.fetchAll(s.kafkaName, 0, false); len(all) != 2 {
			s.t.Fatalf("%d records, want 2: the aborted one is not compacted", len(all))
		}
		if all, next := s.fetchAll(s.kafkaName, 0, true); len(all) != 1 || next != 3 {
			s.t.Errorf("%d committed records up to offset %d, want 1 up to 3", len(all), next)
		}
	}, compaction, transactions)
}

// A consumer that sets the same delay again on its copy gets that delay.
func TestCopyCanBeDelayedAgain(t *testing.T) {
	for _, h := range [][2]string{{"DELAY", "2"}, {"TIMER_DELAY_SEC", "2"}, {"TIMER_DELAY_MS", "2000"}} {
		scripted(t, func(s *scenario) {
			header := kgo.RecordHeader{Key: h[0], Value: []byte(h[1])}
			properties, headers := map[string]string{}, []kgo.RecordHeader(nil)
			for end := int64(0); end < 6; end += 2 {
				properties[h[0]] = h[1]
				s.send(s.queue, "producers", "remoting", properties)
				s.ok(s.kafka.ProduceSync(s.ctx,
					&kgo.Record{Topic: s.kafkaName, Headers: append(headers, header)}).FirstErr())
				bubble.Sleep(time.Second)
				if early, _ := s.fetchAll(s.kafkaName, end, false); len(early) > 0 {
					s.t.Fatalf("%s: copy %d was not delayed", h[0], end/2)
				}
				bubble.Sleep(2 * time.Second)
				found, _ := s.fetchAll(s.kafkaName, end, false)
				properties, headers = s.pullAt(s.queue, end)[0].Properties, found[1].Headers
				if len(headers) != 1 || headers[0].Key != "ORIGINAL_"+h[0] || string(headers[0].Value) != h[1] ||
					properties[h[0]] != "+0"+h[1] {
					s.t.Fatalf("%s: headers %q, properties %q", h[0], headers, properties)
				}
			}
		})
	}
}

// A consumer's copy of a retry is not delayed, and if it fails, its own retry belongs to the copy's topic.
func TestCopyOfRetryHasItsOwnOrigin(t *testing.T) {
	scripted(t, func(s *scenario) {
		retry := func(q client.Queue, group string) client.Message {
			_, position, err := rocketfmt.ParseOffsetMessageID(s.pullAt(q, 0)[0].OffsetID)
			s.ok(err)
			_, err = s.call(q, remoting.NewRequest(remoting.ConsumerSendMessageBack).Field("group", group).
				IntField("offset", position).IntField("delayLevel", 1).Field("originTopic", q.Topic))
			s.ok(err)
			bubble.Sleep(2 * time.Second)
			retries := s.queuesOf("%RETRY%" + group)
			at := slices.IndexFunc(retries, func(r client.Queue) bool { return r.Broker == q.Broker })
			return s.pullAt(retries[at], 0)[0]
		}
		r := s.newRecord(false)
		s.writers[1].write([]*record{r}, false)
		first := retry(s.queue, "first")
		s.forward(r, s.deliveryOf(&first).forward)
		if got := retry(s.queuesOf(copiesTopic)[0], "second").Properties; got["RETRY_TOPIC"] != copiesTopic ||
			got["ORIGIN_MESSAGE_ID"] == first.Properties["ORIGIN_MESSAGE_ID"] {
			s.t.Errorf("the copy's retry has properties %q", got)
		}
	})
}

// With KIP-848, franz-go learns its assignment again from the response to a full heartbeat.
func TestRegexConsumerResumesAfterPurge(t *testing.T) {
	scripted(t, func(s *scenario) {
		c := s.newKafkaClient(kgo.ConsumerGroup("g"), kgo.ConsumeRegex(), kgo.ConsumeTopics("^events$"),
			kgo.ServerSideBalancer(), kgo.MetadataMaxAge(5*time.Second))
		for range 2 {
			r := s.newRecord(false)
			s.writers[0].write([]*record{r}, false)
			if got := s.next(c); string(got[len(got)-1].Value) != r.id {
				s.t.Fatalf("received %q, want %s", got[len(got)-1].Value, r.id)
			}
			s.ok(c.CommitUncommittedOffsets(s.ctx))
			c.PurgeTopicsFromClient(s.kafkaName)
		}
	})
}

func TestShareGroupResetDoesNotExpire(t *testing.T) {
	scripted(t, func(s *scenario) {
		s.writers[0].write([]*record{s.newRecord(false), s.newRecord(false)}, false)
		_, err := s.admin.AlterBrokerConfigs(s.ctx, []kadm.AlterConfig{
			{Name: "offsets.retention.minutes", Value: new("1")},
			{Name: "offsets.retention.check.interval.ms", Value: new("1000")},
		})
		s.ok(err)
		var offsets kadm.Offsets
		offsets.AddOffset(s.kafkaName, 0, 1, -1)
		s.ok(s.admin.CommitAllOffsets(s.ctx, "consumers", offsets))
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{
			GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
				Topic: s.kafkaName, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}},
			}},
		}).RequestWith(s.ctx, s.kafka)
		s.ok(err)
		s.ok(kerr.ErrorForCode(resp.ErrorCode))
		bubble.Sleep(11 * time.Minute)
		if s.committedOffset(&reader{group: "consumers"}) > 0 {
			s.t.Fatal("the offset of a consumer group has not expired")
		}
		c := s.newKafkaClient(kgo.ShareGroup("workers"), kgo.ConsumeTopics(s.kafkaName))
		if got := s.next(c); got[0].Offset != 1 {
			s.t.Errorf("the share group starts at offset %d, want 1", got[0].Offset)
		}
	})
}

// A reset that no RocketMQ consumer has picked up does not undo a later change of the offset.
func TestCommitSupersedesPendingReset(t *testing.T) {
	scripted(t, func(s *scenario) {
		s.writers[0].write([]*record{s.newRecord(false), s.newRecord(false), s.newRecord(false)}, false)
		s.startGroup("billing")
		s.ok(s.remoting.ResetOffset(s.ctx, s.queue, "billing", 1))
		var offsets kadm.Offsets
		offsets.AddOffset(s.kafkaName, 0, 2, -1)
		s.ok(s.admin.CommitAllOffsets(s.ctx, "billing", offsets))
		page, err := s.remoting.Pull(s.ctx, s.queue, client.PullOptions{Group: "billing", Offset: 2, Max: 1})
		s.ok(err)
		if len(page.Messages) != 1 || page.Next != 3 {
			s.t.Errorf("the pull returns %d messages and the next offset %d, want 1 and 3", len(page.Messages), page.Next)
		}
	})
}

func TestFilterMatchesDeadLetterHeaders(t *testing.T) {
	scripted(t, func(s *scenario) {
		_, err := s.admin.CreateTopic(s.ctx, 1, -1,
			map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, "dlq.shared")
		s.ok(err)
		s.writers[0].write([]*record{s.newRecord(false)}, false)
		for _, group := range []string{"billing", "shipping"} {
			s.alter(kmsg.ConfigResourceTypeGroupConfig, group, map[string]*string{
				"share.auto.offset.reset": new("earliest"), "errors.deadletterqueue.topic.name": new("dlq.shared"),
			})
			c := s.newKafkaClient(kgo.ShareGroup(group), kgo.ConsumeTopics(s.kafkaName))
			s.next(c)[0].Ack(kgo.AckReject)
			s.ok(c.FlushAcks(s.ctx))
			bubble.Sleep(time.Second)
		}
		s.alter(kmsg.ConfigResourceTypeGroupConfig, "audit",
			map[string]*string{"consumer.filter": new(`"__dlq.errors.group" = 'shipping'`)})
		got := s.next(s.newKafkaClient(kgo.ConsumerGroup("audit"), kgo.ClientID("audit"),
			kgo.ConsumeTopics("dlq.shared")))
		if len(got) != 1 || got[0].Offset != 1 {
			s.t.Errorf("received %d dead letters from offset %d, want only the second", len(got), got[0].Offset)
		}
	})
}

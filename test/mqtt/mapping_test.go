package mqtt

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mqtt"
	"github.com/duolog/duolog/protocol/remoting"
	rocket "github.com/duolog/duolog/protocol/remoting/client"
)

func record(topic, text string, headers ...kgo.RecordHeader) *kgo.Record {
	key, value, _ := strings.Cut(text, "=")
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Headers: headers}
}

func (c *cluster) produce(k *kgo.Client, records ...*kgo.Record) {
	c.t.Helper()
	must.OK(c.t, k.ProduceSync(c.t.Context(), records...).FirstErr())
}

func TestRulesMapNamesToTopics(t *testing.T) {
	run(t, 3, []string{"mqtt.topic.rules=orders/#=orders:strip,+/temperature=sensors"}, func(c *cluster) {
		s, p := c.connect(0, "s").subscribe("#", 1), c.connect(1, "p")
		first := p.message("orders/42=paid", 2)
		first.Properties.User = []mqtt.UserProperty{{Name: "trace", Value: "1"}}
		p.complete(first).publish(1, "7/temperature=21", "other=x")
		s.receiveUnordered("orders/42=paid q1", "7/temperature=21 q1", "other=x q1")
		equal(c.t, c.records("orders", 1), []string{"42=paid trace:1 mqtt.client.id:p mqtt.qos:2"})
		equal(c.t, c.records("sensors", 1), []string{"7/temperature=21 mqtt.client.id:p"})
		equal(c.t, c.records("mqtt", 1), []string{"other=x mqtt.client.id:p"})

		// Keys that are no names, or that belong to another topic, are skipped.
		c.produce(c.kafka(), record("orders", "43=new"), record("mqtt", "orders/44=forged"), record("mqtt", "a/+=x"),
			record("mqtt", "\xff=x"), &kgo.Record{Topic: "mqtt"}, record("sensors", "other=forged"))
		s.receive("orders/43=new q1")
		c.expectMetric(`dropped_total{reason="invalid_key"}`, 5)
	})
}

// Connected, offline and shared subscribers follow new rules, new partitions and a recreated topic.
func TestLayoutChanges(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		online, member := c.connect(0, "online").subscribe("a/#", 1), c.connect(1, "member").subscribe("$share/g/a/#", 1)
		c.connect(2, "offline", persistent).subscribe("a/#", 1).disconnect()
		p := c.connect(2, "p")
		for i, change := range []func(){
			func() {},
			func() { c.set("mqtt.topic.rules", "a/#=first") },
			func() { c.api(`PATCH /topics/first {"partitions":5}`) },
			func() { c.api("DELETE /topics/first") },
		} {
			change()
			format := "a/%d=" + fmt.Sprint(i)
			p.publish(1, numbered(format, 10)...)
			want := numbered(format+" q1", 10)
			online.receiveUnordered(want...)
			member.receiveUnordered(want...)
			c.resume(i%3, "offline").receiveUnordered(want...).disconnect()
		}
	})
}

// A name has the partition that a Kafka producer selects for the same key, and one retained message after the names
// are spread over added partitions.
func TestPartitioning(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		p := c.connect(0, "p").retain(numbered("name/%d=old", 20)...)
		c.api(`PATCH /topics/mqtt {"partitions":6}`)
		c.api(`PATCH /topics/mqtt {"unset":["ordering.partitions"]}`)
		p.retain(numbered("name/%d=new", 20)...).idle()
		c.connect(1, "s").subscribe("#", 1).receiveUnordered(numbered("name/%d=new q1 retain", 20)...)
		kafka := kgo.StickyKeyPartitioner(nil).ForTopic("mqtt")
		k := c.kafka(kgo.ConsumeTopics("mqtt"))
		for read := 0; read < 40; {
			for _, r := range k.PollFetches(c.t.Context()).Records() {
				if want := kafka.Partition(r, 6); string(r.Value) == "new" && int(r.Partition) != want {
					c.t.Errorf("%s is in partition %d, want %d", r.Key, r.Partition, want)
				}
				read++
			}
		}
	})
}

func TestRecordsOfKafka(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		c.createTopic("mqtt", 1)
		s, member := c.connect(1, "s").subscribe("#", 2), c.connect(2, "member").subscribe("$share/g/#", 1)
		k := c.kafka(kgo.ProducerBatchCompression(kgo.ZstdCompression()))
		c.produce(k, record("mqtt", "late=x", kgo.RecordHeader{Key: "TIMER_DELAY_MS", Value: []byte("30000")}))
		c.produce(k, record("mqtt", "plain="+strings.Repeat("x", 500), kgo.RecordHeader{Key: "h", Value: []byte("v")},
			kgo.RecordHeader{Key: "binary", Value: []byte{255}}))
		plain := "plain=" + strings.Repeat("x", 40) + " q1"
		if got := fmt.Sprint(take[*mqtt.Publish](s, plain).Properties.User); got != "[{h v}]" {
			c.t.Errorf("the user properties are %s", got)
		}
		transactional := c.kafka(kgo.TransactionalID("t"))
		for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			must.OK(c.t, transactional.BeginTransaction())
			c.produce(transactional, record("mqtt", fmt.Sprint("committed=", commit)))
			s.idle()
			must.OK(c.t, transactional.EndTransaction(c.t.Context(), commit))
		}
		s.receive("committed=true q1").expectNothing(15 * time.Second).receive("late=x q1")
		member.receiveUnordered(plain, "committed=true q1", "late=x q1")
	})
}

func TestRecordsOfRocketMQ(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		ctx, r := c.t.Context(), c.rocket()
		s := c.connect(0, "s").subscribe("#", 1).publish(1, "from/mqtt=x").receive("from/mqtt=x q1")
		queues, err := r.Queues(ctx, "mqtt")
		must.OK(c.t, err)
		found, err := r.Find(ctx, "mqtt", rocket.Query{Key: "from/mqtt"})
		if err != nil || len(found) != 1 || string(found[0].Body) != "x" {
			c.t.Errorf("a search for the key finds %+v: %v", found, err)
		}
		send := func(key string, flag int32, more ...rocket.Property) {
			m := &rocket.Outgoing{Properties: append(more, rocket.Property{Name: "KEYS", Value: key})}
			request := remoting.NewRequest(remoting.SendMessageV2).Field("a", "producers").Field("b", "mqtt").
				IntField("e", 0).IntField("f", int64(flag)).IntField("g", 1).Field("i", m.EncodedProperties()).
				Field("n", queues[0].Broker)
			request.Body = []byte("x")
			_, err := r.Call(ctx, request)
			must.OK(c.t, err)
		}
		send("late", 0, rocket.Property{Name: "TIMER_DELAY_MS", Value: "30000"})
		for _, key := range []string{"rolled/back", "committed"} {
			send(key, int32(rocketfmt.SysTransactionPrepared), rocket.Property{Name: "TRAN_MSG", Value: "true"},
				rocket.Property{Name: "PGROUP", Value: "producers"})
		}
		send("plain", 0)
		s.receive("plain=x q1")
		halves, err := admin.HalfMessages(ctx, r, "", 10)
		must.OK(c.t, err)
		for _, h := range halves {
			_, err := admin.Resolve(ctx, r, h.Location(), h.Keys == "committed")
			must.OK(c.t, err)
		}
		s.receive("committed=x q1").expectNothing(20 * time.Second).receive("late=x q1")
	})
}

func TestRetentionPassesOfflineSession(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		s, p := c.connect(0, "s", persistent).subscribe("a", 1), c.connect(0, "p").retain("r=kept").publish(1, "a=0")
		s.expect("a=0 q1").drop()
		p.publish(1, "a=1", "a=2")
		c.api("POST /topics/mqtt/purge")
		p.publish(1, "a=3")
		c.resume(0, "s").receive("a=3 q1").subscribe("r", 1).receive("r=kept q1 retain")
		c.expectMetric(`dropped_total{reason="retention"}`, 3)
	})
}

func TestSchemaValidation(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		c.api(`POST /topics {"name":"mqtt","partitions":3,"configs":{"confluent.value.schema.validation":"true"}}`)
		c.api(`POST /registry/subjects/mqtt-value/versions {"schema":"\"string\""}`)
		const valid, unregistered = "a=\x00\x00\x00\x00\x01\x02x", "a=\x00\x00\x00\x00\x02\x02x"
		reader, k := c.connect(1, "reader").subscribe("#", 1), c.connect(2, "k")
		for _, text := range []string{"a=plain", unregistered} {
			k.send(k.message(text, 1)).expect("PUBACK implementation specific error")
		}
		c.connect(0, "gone", will("w", 0)).drop()
		reader.idle()
		c.expectMetric(`dropped_total{reason="will_rejected"}`, 1)
		k.publish(1, valid)
		reader.receive(valid + " q1").idle()
	})
}

package mqtt

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/protocol/mqtt"
)

func TestQoSAcrossVersionsAndNodes(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		versions := []connectOption{v311, func(*mqtt.Connect) {}}
		for i := range 2 * 2 * 3 * 3 {
			from, to, published, granted := versions[i%2], versions[i/2%2], byte(i/4%3), byte(i/12)
			subscriber := c.connect(i%3, fmt.Sprint("s", i), to).subscribe("a/+", granted)
			c.connect((i+1)%3, fmt.Sprint("p", i), from).publish(published, "a/b=1", "b=2", "a/b=3").disconnect()
			qos := min(published, granted)
			subscriber.receive(fmt.Sprint("a/b=1 q", qos), fmt.Sprint("a/b=3 q", qos)).disconnect()
		}
		c.expectMetric(`published_total{qos="2"}`, 36)
		c.expectMetric(`delivered_total{qos="2"}`, 8)
		c.api("GET /overview", `"mqttIn":1.`, `"mqttOut":1.`)
		for _, gauge := range []string{"connections", "subscriptions", "sessions", "queued_bytes", "catching_up"} {
			c.expectMetric(gauge, 0)
		}
	})
}

// Each filter selects the same names from live and from retained messages.
func TestFilters(t *testing.T) {
	names := []string{"$SYS/a", "/", "/a", "a", "a b/温度", "a/", "a//c", "a/b", "a/b/c"}
	run(t, 1, nil, func(c *cluster) {
		publisher := c.connect(0, "publisher")
		for _, name := range names {
			publisher.retain(name + "=old")
		}
		for filter, want := range map[string][]string{
			"#": names[1:], "a/#": {"a", "a/", "a//c", "a/b", "a/b/c"}, "+": {"a"}, "a/+": {"a/", "a/b"},
			"+/+": {"/", "/a", "a b/温度", "a/", "a/b"}, "a/+/c": {"a//c", "a/b/c"}, "$SYS/#": {"$SYS/a"},
			"+/a": {"/a"}, "a b/温度": {"a b/温度"}, "A": nil,
		} {
			subscriber := c.connect(0, "subscriber").subscribe(filter, 1)
			var retained, live []string
			for _, name := range want {
				retained, live = append(retained, name+"=old q1 retain"), append(live, name+"=new q1")
			}
			for _, name := range names {
				publisher.publish(1, name+"=new")
			}
			subscriber.receive(append(retained, live...)...).disconnect()
		}
	})
}

func TestSubscriptionOptions(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		k, other := c.connect(0, "k"), c.connect(0, "other").retain("a=old")
		subscribe := func(s mqtt.Subscription, id ...uint32) *client {
			request := &mqtt.Subscribe{ID: 1, Subscriptions: []mqtt.Subscription{s}}
			request.Properties.SubscriptionIDs = id
			return k.send(request).expect(fmt.Sprint("SUBACK ", s.QoS))
		}
		subscribe(mqtt.Subscription{Filter: "a", RetainHandling: mqtt.SendRetainedIfNew}).receive("a=old q0 retain")
		subscribe(mqtt.Subscription{Filter: "a", RetainHandling: mqtt.SendRetainedIfNew}).idle()
		subscribe(mqtt.Subscription{Filter: "a"}).receive("a=old q0 retain")
		other.retain("a=new")
		k.receive("a=new q0")
		subscribe(mqtt.Subscription{Filter: "a", NoLocal: true, RetainAsPublished: true, RetainHandling: 2}, 7).idle()
		k.publish(1, "a=own").idle()
		other.retain("a=")
		k.receive("a= q0 retain")

		subscribe(mqtt.Subscription{Filter: "+", QoS: 1}, 8).idle()
		other.publish(1, "a=both")
		ids := take[*mqtt.Publish](k, "a=both q1").Properties.SubscriptionIDs
		slices.Sort(ids)
		if !slices.Equal(ids, []uint32{7, 8}) {
			c.t.Errorf("overlapping subscriptions have the identifiers %v", ids)
		}
		k.idle().send(&mqtt.Unsubscribe{ID: 2, Filters: []string{"a", "b", "+"}}).expect("UNSUBACK 0 17 0")
		other.publish(1, "a=late")
		k.idle()
	})
}

func TestPropertiesAndAliases(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		plain := c.connect(0, "plain").subscribe("#", 0)
		aliased := c.connect(0, "aliased", func(p *mqtt.Connect) { p.Properties.TopicAliasMaximum = 1 }).subscribe("#", 0)
		small := c.connect(0, "small", func(p *mqtt.Connect) { p.Properties.MaximumPacketSize = 40 }).subscribe("#", 0)
		k := c.connect(0, "k")
		want := mqtt.Properties{
			PayloadFormat: 1, MessageExpiry: new(uint32(60)), ContentType: "text/plain", ResponseTopic: "reply",
			CorrelationData: []byte{0, 255},
			User:            []mqtt.UserProperty{{Name: "u", Value: "1"}, {Name: "mqtt.qos", Value: "0"}, {Name: "u"}},
		}
		first, second := k.message("a=1", 1), k.message("=2", 1)
		first.Properties = want
		first.Properties.TopicAlias, second.Properties.TopicAlias = 3, 3
		k.complete(first).complete(second).publish(1, "b=3")
		if got := take[*mqtt.Publish](plain, "a=1 q0").Properties; !reflect.DeepEqual(got, want) {
			c.t.Errorf("properties are %+v, want %+v", got, want)
		}
		plain.receive("a=2 q0", "b=3 q0")
		aliased.receive("a=1 q0", "=2 q0", "b=3 q0")
		small.receive("a=2 q0", "b=3 q0")
		c.expectMetric(`dropped_total{reason="too_large"}`, 1)
	})
}

func TestMessageExpiry(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		c.connect(0, "s", persistent).subscribe("#", 1).disconnect()
		k := c.connect(0, "k")
		for _, seconds := range []uint32{10, 100} {
			p := k.message(fmt.Sprint(seconds, "=v"), 1)
			p.Retain, p.Properties.MessageExpiry = true, &seconds
			k.complete(p)
		}
		bubble.Sleep(30 * time.Second)
		if left := *take[*mqtt.Publish](c.resume(0, "s"), "100=v q1").Properties.MessageExpiry; left != 70 {
			c.t.Errorf("the remaining lifetime is %d s, want 70", left)
		}
		c.connect(0, "late").subscribe("#", 1).receive("100=v q1 retain")
		bubble.Sleep(3 * time.Minute)
		c.expectMetric("retained_messages", 0)
	})
}

func TestReceiveMaximumOfClient(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		s := c.connect(0, "s", window(2)).subscribe("a", 1)
		c.connect(0, "p").publish(1, numbered("a=%d", 4)...)
		first := take[*mqtt.Publish](s, "a=0 q1")
		s.expect("a=1 q1").idle().ack(mqtt.TypePubAck, first.ID).expect("a=2 q1").idle()
	})
}

// A subscriber that does not read holds a bounded queue, delays no other client, and later catches up from the log.
func TestSlowSubscriber(t *testing.T) {
	const count, limit = 1500, 32 << 10
	run(t, 1, []string{fmt.Sprint("mqtt.max.queued.bytes=", limit)}, func(c *cluster) {
		unread := c.connect(0, "unread").subscribe("#", 0)
		unacknowledged := c.connect(0, "unacknowledged").subscribe("#", 1)
		fast, p := c.connect(0, "fast").subscribe("#", 1), c.connect(0, "p")
		padding, began := strings.Repeat(".", 500), time.Now()
		for _, text := range numbered("a=%040d", count) {
			p.publish(1, text+padding)
			equal(c.t, fast.collect(1), []string{text + " q1"})
		}
		if elapsed := time.Since(began); elapsed > 10*time.Second {
			c.t.Errorf("the other clients needed %v", elapsed)
		}
		if queued := c.metric("queued_bytes"); queued == 0 || queued > 2*(limit+1000) {
			c.t.Errorf("%v bytes are queued for two slow clients", queued)
		}
		equal(c.t, unread.collect(count), numbered("a=%040d q0", count))
		unacknowledged.receive(numbered("a=%040d q1", count)...)
		c.expectMetric("queued_bytes", 0)
	})
}

// Retained messages of several shards and pages arrive once each, and before newer messages.
func TestManyRetainedMessages(t *testing.T) {
	const count = 300
	run(t, 3, []string{"mqtt.max.queued.bytes=32768"}, func(c *cluster) {
		c.createTopic("mqtt", 3)
		p := c.connect(0, "p").retain(numbered("r/%03d=old"+strings.Repeat(".", 4000), count)...).retain("r/000=")
		s := c.connect(1, "s", window(1)).subscribe("r/#", 1)
		p.publish(1, "r/299=new")
		got := s.collect(count)
		s.idle()
		slices.Sort(got[:count-1])
		equal(c.t, got, append(numbered("r/%03d=old"+strings.Repeat(".", 37)+" q1 retain", count)[1:], "r/299=new q1"))
		c.expectMetric("retained_messages", count-1)
	})
}

func TestSharedSubscription(t *testing.T) {
	const filter = "$share/workers/jobs/#"
	run(t, 3, nil, func(c *cluster) {
		p := c.connect(2, "p").retain("jobs/old=0")
		a := c.connect(0, "a", window(1), persistent).subscribe(filter, 1)
		b := c.connect(1, "b", window(1)).send(subscription(filter, 2)).expect("SUBACK 1")
		other := c.connect(1, "other", v311).subscribe("$share/audit/jobs/#", 1)
		p.publish(1, "jobs/1=x", "unrelated=x", "jobs/2=x")
		other.receive("jobs/1=x q1", "jobs/2=x q1")

		// Each member holds one message. Its lease lasts as long as its connection.
		ofA, ofB := a.next().(*mqtt.Publish), b.next().(*mqtt.Publish)
		if ofA.Topic == ofB.Topic {
			c.t.Fatalf("both members received %s", ofA.Topic)
		}
		b.ack(mqtt.TypePubAck, ofB.ID).expectNothing(time.Minute)
		a.drop()
		b.receive(describe(ofA)).disconnect()

		// The persistent member keeps the subscription alive while it is offline.
		p.publish(1, "jobs/3=x")
		a = c.resume(2, "a").receive("jobs/3=x q1")
		a.send(&mqtt.Unsubscribe{ID: 2, Filters: []string{filter}}).expect("UNSUBACK 0").idle()
		p.publish(1, "jobs/4=x")
		a.subscribe(filter, 1).idle()
		p.publish(1, "jobs/5=x")
		a.receive("jobs/5=x q1")
	})
}

// A message that makes each member disconnect becomes a dead letter. The messages that were sent after it do not.
func TestSharedSubscriptionCountsDeliveries(t *testing.T) {
	const deliveryLimit = 32
	run(t, 1, nil, func(c *cluster) {
		c.connect(0, "member", persistent).subscribe("$share/g/#", 1).disconnect()
		c.connect(0, "p").publish(1, "a=poison", "a=sent", "a=queued")
		for range deliveryLimit {
			c.resume(0, "member", window(2)).expect("a=poison q1", "a=sent q1").drop()
			bubble.Sleep(time.Second)
		}
		c.resume(0, "member").receive("a=sent q1", "a=queued q1")
		c.api("GET /dlq", `"$share/g/#"`)
	})
}

// A member that subscribes before the topic exists receives its first message.
func TestSharedSubscriptionBeforeTopic(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		member := c.connect(0, "member").subscribe("$share/g/#", 1)
		c.connect(1, "p").publish(1, numbered("a=%d", 200)...)
		member.receiveUnordered(numbered("a=%d q1", 200)...)
	})
}

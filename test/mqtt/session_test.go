package mqtt

import (
	"fmt"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/mqtt"
)

func TestPersistentSession(t *testing.T) {
	for name, version := range map[string]connectOption{"3.1.1": v311, "5.0": func(*mqtt.Connect) {}} {
		t.Run(name, func(t *testing.T) {
			run(t, 3, []string{"mqtt.max.session.expiry.seconds=60"}, func(c *cluster) {
				s, p := c.connect(0, "s", version, persistent).subscribe("#", 2), c.connect(1, "p")
				p.publish(1, "a=unacknowledged").publish(2, "a=received")
				first, second := take[*mqtt.Publish](s, "a=unacknowledged q1"), take[*mqtt.Publish](s, "a=received q2")
				s.ack(mqtt.TypePubRec, second.ID).expect("PUBREL").drop()
				p.publish(0, "a=dropped").publish(2, "a=queued")

				s = c.resume(2, "s", version)
				again := take[*mqtt.Publish](s, "a=unacknowledged q1 dup")
				if release := take[*mqtt.Ack](s, "PUBREL"); again.ID != first.ID || release.ID != second.ID {
					c.t.Errorf("packet ids %d and %d became %d and %d", first.ID, second.ID, again.ID, release.ID)
				}
				s.ack(mqtt.TypePubAck, first.ID).ack(mqtt.TypePubComp, second.ID).receive("a=queued q2").disconnect()

				bubble.Sleep(59 * time.Second)
				c.resume(1, "s", version).idle().disconnect()
				bubble.Sleep(61 * time.Second)
				c.connect(1, "s", version, persistent).subscribe("#", 1).disconnect()
				s = c.connect(0, "s", version) // a clean start discards the session
				p.publish(1, "a=unsubscribed")
				s.idle()
			})
		})
	}
}

func TestTakeoverAcrossNodes(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		watcher, p := c.connect(2, "watcher").subscribe("status", 1), c.connect(2, "p")
		old := c.connect(0, "device", persistent, will("status", 0)).subscribe("a", 1)
		p.publish(1, "a=1", "a=2")
		old.ack(mqtt.TypePubAck, take[*mqtt.Publish](old, "a=1 q1").ID).expect("a=2 q1")
		current := c.resume(1, "device").receive("a=2 q1 dup").publish(1, "status=online")
		old.expect("DISCONNECT session taken over", "closed")
		watcher.receive("status=gone q1", "status=online q1")
		p.publish(1, "a=3")
		current.receive("a=3 q1")
		c.expectMetric("takeovers_total", 1)
	})
}

func TestWills(t *testing.T) {
	expiry := func(seconds uint32) connectOption {
		return func(p *mqtt.Connect) { p.CleanStart, p.Properties.SessionExpiry = false, &seconds }
	}
	drop := func(_ *cluster, k *client) { k.drop() }
	const never = -1
	run(t, 3, nil, func(c *cluster) {
		watcher := c.connect(2, "watcher").subscribe("#", 1)
		for i, test := range []struct {
			name    string
			options []connectOption
			end     func(*cluster, *client)
			after   time.Duration
		}{
			{"lost connection", []connectOption{will("w", 0)}, drop, 0},
			{"3.1.1", []connectOption{will("w", 0), v311}, drop, 0},
			{"disconnect", []connectOption{will("w", 0)}, func(_ *cluster, k *client) { k.disconnect() }, never},
			{"disconnect with will", []connectOption{will("w", 0)}, func(_ *cluster, k *client) {
				k.send(&mqtt.Notice{Kind: mqtt.TypeDisconnect, Reason: mqtt.DisconnectWithWill})
			}, 0},
			{"keep-alive", []connectOption{will("w", 0), func(p *mqtt.Connect) { p.KeepAlive = 10 }},
				func(_ *cluster, k *client) { k.expect("DISCONNECT keep alive timeout") }, 15 * time.Second},
			{"delay", []connectOption{will("w", 10), expiry(100)}, drop, 10 * time.Second},
			{"session ends first", []connectOption{will("w", 30), expiry(5)}, drop, 5 * time.Second},
			{"reconnect", []connectOption{will("w", 10), expiry(100)}, func(c *cluster, k *client) {
				k.drop()
				bubble.Sleep(5 * time.Second)
				c.resume(1, "reconnect")
			}, never},
		} {
			k := c.connect(i%3, test.name, test.options...)
			began := time.Now()
			test.end(c, k)
			if test.after == never {
				watcher.expectNothing(2 * time.Minute)
				continue
			}
			equal(c.t, watcher.collect(1), []string{"w=gone q1"})
			if got := time.Since(began); got < test.after || got > test.after+time.Second {
				c.t.Errorf("%s: the will arrived after %v, want %v", test.name, got, test.after)
			}
			watcher.idle()
		}
	})
}

// Whichever node fails, and whichever shards it leads, the other two have all state.
func TestNodeLoss(t *testing.T) {
	for lost := range 3 {
		t.Run(fmt.Sprint("node ", lost+1), func(t *testing.T) {
			run(t, 3, nil, func(c *cluster) {
				left := (lost + 1) % 3
				watcher := c.connect(left, "watcher").subscribe("status", 1)
				s := c.connect(lost, "s", persistent).subscribe("a", 2)
				member := c.connect(lost, "member").subscribe("$share/g/job", 1)
				p := c.connect(lost, "p", persistent, will("status", 0)).retain("r=kept").publish(1, "job=1")
				member.expect("job=1 q1")
				spare := c.connect(left, "spare").subscribe("$share/g/job", 1)

				// One QoS 2 message is at each step of both directions.
				p.publish(2, "a=complete")
				s.receive("a=complete q2")
				p.publish(2, "a=released")
				released := take[*mqtt.Publish](s, "a=released q2")
				s.ack(mqtt.TypePubRec, released.ID).expect("PUBREL")
				unreleased := p.message("a=unreleased", 2)
				p.send(unreleased).expect("PUBREC")
				sent := take[*mqtt.Publish](s, "a=unreleased q2")
				c.crash(lost)

				watcher.receive("status=gone q1")
				spare.receive("job=1 q1")
				unreleased.Dup = true
				p = c.resume(left, "p").complete(unreleased)
				p.complete(&mqtt.Publish{Topic: "a", Payload: []byte("reused id"), QoS: 2, ID: unreleased.ID})
				s = c.resume(left, "s")
				if take[*mqtt.Ack](s, "PUBREL").ID != released.ID ||
					take[*mqtt.Publish](s, "a=unreleased q2 dup").ID != sent.ID {
					c.t.Error("the packet ids have changed")
				}
				s.expect("a=reused id q2").idle()
				c.connect(left, "late").subscribe("r", 1).receive("r=kept q1 retain")
				c.records("mqtt", 7)

				must.OK(c.t, c.start(lost))
				bubble.Sleep(5 * time.Second)
				c.connect(lost, "returned").subscribe("r", 1).receive("r=kept q1 retain")
				watcher.idle()
			})
		})
	}
}

// A client reuses the identifier of a rejected QoS 2 message without PUBREL, even if an earlier copy was stored.
func TestRejectedRepetitionFreesPacketID(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		p := c.connect(0, "p", persistent)
		m := p.message("a=stored", 2)
		m.Retain = true
		p.send(m).expect("PUBREC").drop()
		c.set("mqtt.max.retained.bytes", "1")
		c.api("DELETE /mqtt/retained?name=a")
		m.Dup = true
		c.resume(0, "p").send(m).expect("PUBREC quota exceeded").
			complete(&mqtt.Publish{Topic: "a", Payload: []byte("next"), QoS: 2, ID: m.ID})
		c.records("mqtt", 2)
	})
}

// Clients discard a message after a negative acknowledgement, but resend it after a disconnect.
func TestFullDiskDisconnectsPublishers(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		s, p := c.connect(0, "s").subscribe("a", 1), c.connect(0, "p", persistent).publish(1, "a=1")
		c.set("log.disk.low.watermark", "1")
		c.set("log.disk.high.watermark", "2")
		c.nodes[0].disk.SetCapacity(500 << 20)
		bubble.Sleep(time.Minute)
		p.send(p.message("a=2", 1)).expect("DISCONNECT server busy", "closed")
		c.nodes[0].disk.SetCapacity(1 << 40)
		bubble.Sleep(time.Minute)
		c.resume(0, "p").publish(1, "a=2")
		s.receive("a=1 q1", "a=2 q1")
	})
}

func TestNoAcknowledgementWithoutMajority(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		for survivor := range 3 {
			p := c.connect(survivor, "p").publish(1, "a=stored")
			c.crash((survivor + 1) % 3)
			c.crash((survivor + 2) % 3)
			if got := p.send(p.message("a=unsafe", 1)).next(); got == nil || got.Type() != mqtt.TypeDisconnect {
				c.t.Fatalf("a node without a majority sent %q", describe(got))
			}
			c.crash(survivor)
			c.startAll()
		}
	})
}

func TestRestartKeepsState(t *testing.T) {
	run(t, 1, nil, func(c *cluster) {
		s := c.connect(0, "s", persistent).subscribe("#", 1)
		p := c.connect(0, "p", will("status", 0)).retain("r=1")
		s.receive("r=1 q1")
		c.stop(0)
		p.expect("DISCONNECT server shutting down", "closed")
		c.startAll()
		c.resume(0, "s").receive("status=gone q1")
		c.connect(0, "late").subscribe("#", 1).receive("r=1 q1 retain")
	})
}

func TestAdministration(t *testing.T) {
	run(t, 3, nil, func(c *cluster) {
		watcher := c.connect(0, "watcher").subscribe("status", 1)
		online := c.connect(1, "dev/1", will("status", 0)).subscribe("a/#", 1).subscribe("b", 0)
		c.connect(2, "dev/2", persistent, v311).subscribe("a/#", 1).subscribe("$share/g/b", 1).disconnect()
		p := c.connect(2, "p").retain("r/1=温度", "r/2=\xff", "r/3="+fmt.Sprintf("%02000d", 7)).publish(1, "a/1=x")
		online.expect("a/1=x q1")

		c.api("GET /mqtt/sessions?prefix=dev&limit=1", `"clientId":"dev/1"`, `"connected":true`, `"node":2`,
			`"willTopic":"status"`, `"next":"dev/1"`)
		c.api("GET /mqtt/sessions?prefix=dev&after=dev/1", `"dev/2"`, `"connected":false`, `"3.1.1"`, "!dev/1", "!next")
		c.api("GET /mqtt/session?client=dev/1", `[{"filter":"a/#","qos":1},{"filter":"b","qos":0}]`, `"inFlight":1`)
		c.api("GET /mqtt/session?client=dev/2", `"$share/g/b"`)
		c.api("GET /mqtt/session?client=unknown", "404", "has no MQTT session")
		c.api("GET /clients?search=dev", `"protocol":"mqtt"`, `"dev/1"`)
		for _, id := range []string{"dev/1", "dev/2"} {
			c.api("DELETE /mqtt/subscription?filter=a/%23&client=" + id)
			c.api("DELETE /mqtt/subscription?filter=a/%23&client="+id, "404", "has no subscription")
		}
		p.publish(1, "a/2=x", "b=x")
		online.receive("b=x q0")
		c.resume(0, "dev/2", v311).receive("b=x q1").disconnect()

		c.api("DELETE /mqtt/session?client=dev/1")
		online.expect("DISCONNECT administrative action", "closed")
		watcher.receive("status=gone q1")
		c.api("DELETE /mqtt/session?client=dev/2")
		c.api("GET /mqtt/sessions?prefix=dev", `"sessions":[]`)

		for _, id := range numbered("many/%02d", 40) {
			c.connect(0, id)
		}
		c.api("GET /mqtt/sessions?after=many/10&limit=2", "many/11", `"next":"many/12"`)

		c.api("GET /mqtt/retained?limit=2", `"payload":"温度"`, `"payloadBase64":"/w=="`, `"next":"r/2"`, "!r/3")
		c.api("GET /mqtt/retained?after=r/2", `"bytes":2000,"truncated":true`, `!07"`, "!next")
		c.api("GET /mqtt/retained?filter=r/3", `07"`, "!truncated")
		c.api("GET /mqtt/retained?filter=r%23", "400", "not a valid topic filter")
		c.api("DELETE /mqtt/retained?name=r/1")
		c.api("DELETE /mqtt/retained?name=r/1", "404")
		c.connect(1, "late").subscribe("r/1", 1).idle()
	})
}

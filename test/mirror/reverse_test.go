package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting/client"
)

const (
	copyBack = `POST /mirrors/old/reverse {"copy":true}`
	finish   = `POST /mirrors/old/reverse {"finish":true}`
	force    = `POST /mirrors/old/reverse {"finish":true,"force":true}`
	applied  = `"applied":true`
	finished = `{"name":"orders","state":"finished"`
)

// migrate mirrors and promotes all topics.
func (n *node) migrate(source *node, protocol string) {
	n.t.Helper()
	n.mirror(source, protocol)
	n.api("POST /mirrors/old/promote")
	settle()
	n.status(`"state":"promoted"`)
}

// reversed runs a test for both protocols, after "orders" has moved to the target with one record and is copied back.
func reversed(t *testing.T, test func(t *testing.T, source, target *node, protocol string)) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a")
		target.migrate(source, protocol)
		target.api(copyBack, applied)
		settle()
		test(t, source, target, protocol)
	})
}

// transact writes values to "orders" in one transaction.
func transact(t *testing.T, k *kgo.Client, commit kgo.TransactionEndTry, values ...string) {
	t.Helper()
	must.OK(t, k.BeginTransaction())
	for _, value := range values {
		must.OK(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
	}
	must.OK(t, k.EndTransaction(t.Context(), commit))
}

// records returns the committed records of a topic.
func (n *node) records(topic string) (all []*kgo.Record) {
	k := n.kafka(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer k.Close()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
	defer cancel()
	for ctx.Err() == nil {
		all = append(all, k.PollFetches(ctx).Records()...)
	}
	return all
}

// unconsumed returns the values that a group has yet to receive from partition 0 of "orders".
func (n *node) unconsumed(group string, records []*kgo.Record) (values []string) {
	offsets, err := n.admin().FetchOffsets(n.t.Context(), group)
	must.OK(n.t, err)
	for _, r := range records {
		if r.Offset >= offsets["orders"][0].At {
			values = append(values, string(r.Value))
		}
	}
	return values
}

func (n *node) send(body string, properties ...client.Property) {
	n.t.Helper()
	c, q := n.queue()
	_, err := c.Send(n.t.Context(), q, &client.Outgoing{Body: []byte(body), Flag: 7, Properties: properties})
	must.OK(n.t, err)
}

func delayed(seconds string) client.Property {
	return client.Property{Name: "TIMER_DELAY_SEC", Value: seconds}
}

func TestReverseCopiesCommittedRecordsAndOffsets(t *testing.T) {
	eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
		source.produce("orders", "a")
		target.mirror(source, protocol)
		target.api(copyBack, `"applied":false`, "no selected topic is promoted")
		target.api("POST /mirrors/old/promote")
		settle()
		payer := target.kafka(kgo.TransactionalID("payer"), kgo.TransactionTimeout(10*time.Minute))
		transact(t, payer, kgo.TryCommit, "b", "c")
		transact(t, payer, kgo.TryAbort, "aborted")
		target.produce("orders", "d")
		target.commit("billing", 4)
		target.api(`POST /mirrors/old/reverse {"copy":true,"dryRun":true}`, `"applied":false`, `"offsets":6`, "billing")
		settle()
		source.has("orders", "0=a")

		target.api(copyBack, applied, `"mode":"copy"`)
		settle()
		source.has("orders", "0=a 1=b 2=c 3=d")
		source.isAt("billing", 3)
		target.commit("billing", 2)
		settle()
		source.isAt("billing", 2)
		target.isAt("billing", 2)
		target.has("orders", "0=a 1=b 2=c 6=d")
		target.status(healthy, `"reverseLag":0`, `"state":"reversing"`, `"findings":[]`)

		must.OK(t, payer.BeginTransaction())
		must.OK(t, payer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("e")}).FirstErr())
		target.api(finish, applied)
		settle()
		target.status(`"state":"finishing"`, "has an open transaction")
		target.api("DELETE /mirrors/old", "409", "is finishing")
		err := target.kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
		if !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a producer of a finishing topic got %v", err)
		}
		target.api(`POST /mirrors/old/reverse {"cancel":true}`, applied)
		settle()
		target.produce("orders", "f")
		target.api(finish, applied)
		settle()
		target.commit("billing", 8)
		must.OK(t, payer.EndTransaction(t.Context(), kgo.TryCommit))
		settle()
		target.status(finished, healthy)
		source.has("orders", "0=a 1=b 2=c 3=d 4=e 5=f")
		source.isAt("billing", 5)

		source.produce("orders", "returned")
		source.commit("billing", 7)
		target.stop()
		target.start()
		settle()
		target.status(finished, healthy, `"findings":[]`)
		target.has("orders", "0=a 1=b 2=c 6=d 7=e 8=f")
		source.isAt("billing", 7)
		target.api("DELETE /mirrors/old")
		settle()
		target.produce("orders", "thawed")
	})
}

func TestReverseKeepsKafkaRecords(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1,"configs":{"max.message.bytes":"2000"}}`)
		target.migrate(source, "kafka")
		target.api(`PATCH /topics/orders {"set":{"max.message.bytes":"60000"}}`)
		repeated := []kgo.RecordHeader{{Key: "h"}, {Key: "h"}}
		sent := []*kgo.Record{
			{Key: []byte("k"), Timestamp: time.Now().Add(-time.Hour), Headers: repeated},
			{Key: []byte{}, Value: []byte{}, Headers: []kgo.RecordHeader{{Key: "x", Value: []byte{0, 1}}}},
		}
		for range 10 {
			sent = append(sent, &kgo.Record{Value: make([]byte, 900)})
		}
		sent = append(sent, &kgo.Record{Value: make([]byte, 5000)})
		for _, r := range sent {
			r.Topic = "orders"
		}
		must.OK(t, target.kafka().ProduceSync(t.Context(), sent...).FirstErr())
		target.api(copyBack, applied)
		settle()
		target.status("from offset 12", "raise the topic's max.message.bytes", `"reverseLag":1`)
		source.api(`PATCH /topics/orders {"set":{"max.message.bytes":"6000"}}`)
		bubble.Sleep(time.Minute)
		target.status(healthy)
		describe := func(records []*kgo.Record) (lines []string) {
			for _, r := range records {
				lines = append(lines, fmt.Sprintf("%#v %#v %#v %d", r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli()))
			}
			return lines
		}
		if got, want := describe(source.records("orders")), describe(target.records("orders")); len(got) != len(sent) ||
			!slices.Equal(got, want) {
			t.Errorf("the source has %.200q, want %.200q", got, want)
		}
	})
}

func TestReverseSurvivesLostAndLateRequests(t *testing.T) {
	for _, c := range []struct {
		name  string
		delay time.Duration
		kill  bool
	}{
		{"lost request", -1, false},
		{"lost response", 0, false},
		{"late request", 12 * time.Second, false},
		{"lost request of a killed node", -1, true},
		{"lost response of a killed node", 0, true},
		{"late request of a killed node", 12 * time.Second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			reversed(t, func(t *testing.T, source, target *node, _ string) {
				hit := target.outgoing.cut("second", c.delay)
				target.produce("orders", "first", "second", "third")
				<-hit
				if c.kill {
					target.stop()
					target.start()
				}
				target.produce("orders", "fourth")
				target.commit("billing", 3)
				bubble.Sleep(time.Minute)
				source.has("orders", "0=a 1=first 2=second 3=third 4=fourth")
				target.has("orders", "0=a 1=first 2=second 3=third 4=fourth")
				source.isAt("billing", 3)
				target.status(healthy, `"reverseLag":0`)
			})
		})
	}
}

// Kafka rejects a request of any age. RocketMQ cannot, so the duplicate must be reported.
func TestReverseHandlesVeryLateRequest(t *testing.T) {
	reversed(t, func(t *testing.T, source, target *node, protocol string) {
		hit := target.outgoing.cut("second", 50*time.Second)
		target.produce("orders", "second")
		<-hit
		target.produce("orders", "third")
		bubble.Sleep(2 * time.Minute)
		target.has("orders", "0=a 1=second 2=third")
		if protocol == "kafka" {
			source.has("orders", "0=a 1=second 2=third")
			target.status(healthy)
			return
		}
		target.api(finish, applied)
		settle()
		target.status(`"duplicates":1`, "stored 1 records twice", `"state":"finishing"`)
	})
}

func TestReverseRestoresRecordsThatTheSourceLost(t *testing.T) {
	reversed(t, func(t *testing.T, source, target *node, _ string) {
		target.produce("orders", "b")
		settle()
		source.stop()
		earlier := copyOf(t, source.disk)
		target.produce("orders", "c")
		settle()
		target.status("is not being copied back")
		source.start()
		target.commit("billing", 3)
		settle()
		source.has("orders", "0=a 1=b 2=c")

		source.stop()
		source.disk = earlier
		source.start()
		target.produce("orders", "d")
		bubble.Sleep(time.Minute)
		source.has("orders", "0=a 1=b 2=c 3=d")
		source.isAt("billing", 3)
		target.has("orders", "0=a 1=b 2=c 3=d")
	})
}

// copyOf returns a disk with the same files.
func copyOf(t *testing.T, disk *vfs.Fault) *vfs.Fault {
	other := vfs.NewFault(0)
	var copyDir func(dir string)
	copyDir = func(dir string) {
		must.OK(t, other.MkdirAll(dir))
		entries, err := disk.List(dir)
		must.OK(t, err)
		for _, entry := range entries {
			if content, err := vfs.ReadFile(disk, dir+"/"+entry, 1<<30); err == nil {
				must.OK(t, vfs.WriteFile(other, dir+"/"+entry, content))
			} else {
				copyDir(dir + "/" + entry)
			}
		}
	}
	copyDir("data")
	return other
}

// There are more transactions than a ledger has spans, so most offsets are translated by reading records.
func TestReverseTranslatesOldOffsetsExactly(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		eachProtocol(t, func(t *testing.T, source, target *node, protocol string) {
			target.migrate(source, protocol)
			target.api(fmt.Sprintf(`PATCH /topics/orders {"set":{"cleanup.policy":%q,"segment.ms":"10000",`+
				`"min.cleanable.dirty.ratio":"0","min.compaction.lag.ms":"60000"}}`, policy))
			target.api(copyBack, applied)
			payer := target.kafka(kgo.TransactionalID("payer"), kgo.ProducerLinger(0))
			for i := range 250 {
				must.OK(t, payer.BeginTransaction())
				r := &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i*i%151), Value: fmt.Append(nil, i)}
				must.OK(t, payer.ProduceSync(t.Context(), r).FirstErr())
				must.OK(t, payer.EndTransaction(t.Context(), i%5 != 0))
			}
			bubble.Sleep(30 * time.Second)
			last := &kgo.Record{Topic: "orders", Key: []byte("last"), Value: []byte("ends the active segment")}
			must.OK(t, target.kafka().ProduceSync(t.Context(), last).FirstErr())
			bubble.Sleep(90 * time.Second)
			here, there := target.records("orders"), source.records("orders")
			if len(there) != 201 || (len(here) < 201) != (policy == "compact") {
				t.Fatalf("the target has %d records and the source %d", len(here), len(there))
			}
			for offset := int64(1); offset <= 500; offset += 21 {
				target.commit(fmt.Sprint("group-", offset), offset)
			}
			settle()
			for offset := int64(1); offset <= 500; offset += 21 {
				group := fmt.Sprint("group-", offset)
				want := target.unconsumed(group, here)
				got := slices.DeleteFunc(source.unconsumed(group, there), func(value string) bool { // compacted here
					return !slices.ContainsFunc(here, func(r *kgo.Record) bool { return string(r.Value) == value })
				})
				if !slices.Equal(got, want) {
					t.Errorf("%s, %s: the source has %d records for it, want %d", policy, group, len(got), len(want))
				}
			}
		})
	}
}

func TestReverseFollowsTopicsAndPartitions(t *testing.T) {
	reversed(t, func(t *testing.T, source, target *node, _ string) {
		target.api(`POST /topics {"name":"refunds","partitions":3}`)
		target.api(`PATCH /topics/orders {"partitions":2}`)
		target.produce("refunds", "r")
		added := &kgo.Record{Topic: "orders", Partition: 1, Value: []byte("added")}
		must.OK(t, target.kafka().ProduceSync(t.Context(), added).FirstErr())
		settle()
		settle()
		source.has("refunds", "0=r")
		if got := source.records("orders"); len(got) != 2 || got[0].Partition == got[1].Partition {
			t.Errorf("the source has %v", got)
		}
		target.status(healthy, `{"name":"refunds","state":"reversing","partitions":3`, `"findings":[]`)

		target.api("DELETE /topics/refunds")
		source.api(`POST /topics {"name":"taken","partitions":1}`)
		source.produce("taken", "theirs")
		target.api(`POST /topics {"name":"taken","partitions":1}`)
		target.produce("taken", "ours")
		settle()
		target.status("the source has a topic of that name", `!{"name":"refunds"`)
		source.has("taken", "0=theirs")
	})
}

func TestReverseReportsLossesAndForeignRecords(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		target.migrate(source, "kafka")
		target.produce("orders", "deleted")
		target.api("POST /topics/orders/purge")
		target.produce("orders", "a", "b")
		source.produce("orders", "forgotten")
		target.commit("billing", 2)
		target.api(copyBack, applied, "already deleted 1 offsets", "1 offsets that were never copied here")
		target.api(finish, applied)
		settle()
		target.status(`"state":"finishing"`, `"lost":1,"foreign":1`, "--force")
		target.api(force, applied)
		settle()
		target.status(finished, healthy)
		source.has("orders", "0=forgotten 1=a 2=b")
		source.isAt("billing", 2)
	})
}

func TestReverseLeavesActiveGroupsAlone(t *testing.T) {
	reversed(t, func(t *testing.T, source, target *node, protocol string) {
		join := func(n *node) (leave func()) {
			k := n.kafka(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
			k.PollFetches(t.Context())
			return k.Close
		}
		source.commit("billing", 0)
		leaveSource := join(source)
		target.produce("orders", "b", "c")
		target.commit("billing", 2)
		leaveTarget := join(target)
		target.api(finish, applied)
		settle()
		target.status(`{"name":"billing","state":"active"}`, "has members at the source", "has members here")
		source.isAt("billing", 0)
		leaveSource()
		settle()
		source.isAt("billing", 2)
		target.status(`"state":"finishing"`, "has members here")

		source.commit("billing", 3)
		leaveTarget()
		settle()
		target.status(`"state":"finishing"`, `{"name":"billing","state":"ahead"}`)
		source.isAt("billing", 3)
		source.commit("billing", 2)
		settle()
		target.status(finished)
	})
}

func TestReverseHandlesDelayedMessagesOfBothSides(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		source.send("late-1", delayed("40"))
		source.send("late-2", delayed("120"))
		target.migrate(source, "rocketmq")
		target.send("own-1", client.Property{Name: "TAGS", Value: "t"}, client.Property{Name: "KEYS", Value: "k1 k2"})
		bubble.Sleep(30 * time.Second)
		target.send("own-2", delayed("1"))
		target.send("pending", delayed("600"))
		target.api(copyBack, applied)
		bubble.Sleep(2 * time.Minute)
		target.send("own-3")
		settle()
		target.has("orders", "0=own-1 1=late-1 2=own-2 3=late-2 4=own-3")
		source.has("orders", "0=late-1 1=own-1 2=own-2 3=late-2 4=own-3")
		pull := func(n *node, offset int64) string {
			c, q := n.queue()
			page, err := c.Pull(t.Context(), q, client.PullOptions{Offset: offset, Max: 1})
			must.OK(t, err)
			m := page.Messages[0]
			return fmt.Sprint(m.ID, m.Tag, m.Keys, m.Flag, m.Born)
		}
		if got, want := pull(source, 1), pull(target, 0); got != want || !strings.Contains(got, "k2") {
			t.Errorf("the source has %s, want %s", got, want)
		}

		// No offset of the source is between own-1 and late-1.
		target.commit("billing", 1)
		target.commit("audit", 4)
		target.api(finish, applied)
		settle()
		target.status(`{"name":"billing","state":"inexact"}`, "would receive 1 records", `"state":"finishing"`)
		source.isAt("billing", 0)
		source.isAt("audit", 4)
		target.commit("billing", 2)
		settle()
		source.isAt("billing", 2)
		target.status(finished, healthy, `"reverse":{"lag":0,"delayed":1`)
		target.api("DELETE /mirrors/old", "409", "1 of them delayed")

		source.send("returned")
		bubble.Sleep(10 * time.Minute)
		source.has("orders", "0=late-1 1=own-1 2=own-2 3=late-2 4=own-3 5=returned 6=pending")
		target.status(healthy)
		target.api("DELETE /mirrors/old")
	})
}

func TestReverseCopiesShareGroups(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		target.migrate(source, "kafka")
		worker := target.kafka(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		worker.PollFetches(ctx) // it starts at the end
		transact(t, target.kafka(kgo.TransactionalID("payer")), kgo.TryCommit, "a")
		target.produce("orders", "b")
		for n := 0; n < 2; {
			for _, r := range worker.PollFetches(t.Context()).Records() {
				r.Ack(kgo.AckAccept)
				n++
			}
		}
		worker.Close()
		target.produce("orders", "c")
		target.api(`POST /mirrors/old/reverse {"copy":true,"finish":true}`, applied)
		settle()
		target.status(finished, healthy)
		returned := source.kafka(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))
		ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if got := returned.PollFetches(ctx).Records(); len(got) != 1 || string(got[0].Value) != "c" {
			t.Errorf("the group received %v at the source", got)
		}
	})
}

func TestReverseNamesMissingRights(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		source.start(authorized[0], "allow.everyone.if.no.acl.found=true")
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		target.migrate(source, "kafka")
		target.produce("orders", "a")
		rules := func() *kadm.ACLBuilder {
			return kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral)
		}
		deny := rules().Deny("User:ANONYMOUS").DenyHosts("*").Operations(kadm.OpWrite)
		for _, rule := range []*kadm.ACLBuilder{rules().Allow("User:ANONYMOUS").Operations(kadm.OpAll), deny} {
			_, err := source.admin().CreateACLs(t.Context(), rule)
			must.OK(t, err)
		}
		const lacks = `lacks Write on topic \"orders\"`
		target.api(copyBack, `"applied":false`, lacks)
		_, err := source.admin().DeleteACLs(t.Context(), deny)
		must.OK(t, err)
		target.api(copyBack, applied)
		settle()
		_, err = source.admin().CreateACLs(t.Context(), deny)
		must.OK(t, err)
		target.produce("orders", "b")
		settle()
		target.status(lacks)
		source.has("orders", "0=a")
	})
}

func TestSwapFailsBackAndKeepsDivergedRecords(t *testing.T) {
	eachProtocol(t, func(t *testing.T, primary, standby *node, protocol string) {
		primary.api(`POST /topics {"name":"stock","partitions":1}`)
		primary.produce("orders", "a")
		primary.produce("stock", "s")
		standby.mirror(primary, protocol)
		standby.api("POST /mirrors/old/pause")
		settle()
		// Over RocketMQ's protocol, the standby fetches a missed record later, but not a delayed one.
		diverged, kept := "offsets 1 to 1 of partition 0", "0=a 1=unreplicated"
		if protocol == "kafka" {
			primary.produce("orders", "unreplicated")
		} else {
			diverged, kept = "1 delayed or half messages", "0=a"
			primary.send("unreplicated", delayed("3600"))
		}
		primary.stop()
		standby.api("POST /mirrors/old/failover")
		settle()
		standby.produce("orders", "b")
		standby.commit("billing", 2)
		primary.start()
		settle()

		standby.api("POST /mirrors/old/reverse?topic=stock {}", "400", "--copy")
		standby.api(`POST /mirrors/old/reverse {"dryRun":true}`, `"mode":"swap"`, `"applied":false`, diverged)
		primary.has("orders", kept)
		standby.api("POST /mirrors/old/reverse {}", applied, diverged, "renamed to orders-diverged-1",
			"deleted and copied")
		settle()
		standby.api("GET /mirrors", "200 []")
		primary.status(healthy, `"mirroring":2`)
		primary.has("orders", "0=a 1=b")
		primary.has("stock", "0=s")
		primary.isAt("billing", 2)
		err := primary.kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
		if !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a producer of the former primary got %v", err)
		}
		primary.stop()
		primary.start()
		primary.has("orders-diverged-1", kept)
		primary.produce("orders-diverged-1", "writable")

		// The failback ends with the original roles.
		primary.api("DELETE /topics/orders-diverged-1")
		primary.api("POST /mirrors/old/promote")
		settle()
		primary.produce("orders", "c")
		primary.api("POST /mirrors/old/reverse {}", applied, "!diverged")
		settle()
		standby.status(healthy, `"mirroring":2`)
		standby.has("orders", "0=a 1=b 2=c")
	})
}

func TestSwapRequiresPromotionAndNamesTopicsLeftBehind(t *testing.T) {
	eachProtocol(t, func(t *testing.T, primary, standby *node, protocol string) {
		primary.api(`POST /topics {"name":"dropped","partitions":1}`)
		primary.commit("billing", 0)
		standby.mirror(primary, protocol)
		standby.api("POST /mirrors/old/reverse {}", "409", "promote the whole mirror")
		standby.api("POST /mirrors/old/pause")
		settle()
		primary.api(`POST /topics {"name":"late","partitions":1}`)
		primary.api("DELETE /topics/dropped")
		primary.produce("late", "a")
		standby.status("[paused:orders]")
		standby.api("POST /mirrors/old/failover")
		standby.status(`!"waiting":["[paused`)
		settle()
		standby.api("POST /mirrors/old/reverse {}", applied, `"mode":"swap"`, `late\" exists only`,
			`!orders\" exists only`, `!offsets\" exists only`)
		primary.has("late", "0=a")
	})
}

func TestVerifyDisclosesReversedTopics(t *testing.T) {
	reversed(t, func(t *testing.T, _, target *node, _ string) {
		target.api("GET /mirrors/old/verify?topic=orders", `"topics":1`, "only up to its promotion")
		target.api(finish, applied)
		settle()
		target.status(finished)
		target.api("GET /mirrors/old/verify?topic=orders", `"topics":0`, "is not compared")
	})
}

func TestReverseWaitsForFeatureLevel(t *testing.T) {
	pair(t, func(t *testing.T, source, target *node) {
		target.level = 13
		source.start()
		target.start()
		source.api(`POST /topics {"name":"orders","partitions":1}`)
		target.migrate(source, "kafka")
		target.api(copyBack, "409", "duolog upgrade finalize")
	})
}

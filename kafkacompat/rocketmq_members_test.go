package kafkacompat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
)

// oneNode is a single node that serves RocketMQ clients.
type oneNode struct{ clients *group.Clients }

func (oneNode) Serving() []int32 { return []int32{1} }

func (n oneNode) Clients(ctx context.Context, _ int32, after group.Cursor) (group.Changes, error) {
	return n.clients.After(ctx, after)
}

// consumer returns a RocketMQ client that is a member of groups.
func consumer(session int64, host string, groups ...string) group.Client {
	c := group.Client{ClientKey: group.ClientKey{Node: 1, Session: session}, ID: host + "@41", Host: host}
	for _, name := range groups {
		c.Consumes = append(c.Consumes, group.Consumes{Group: name})
	}
	c.Details = json.RawMessage(strconv.Quote(strings.Join(groups, " ")))
	return c
}

// TestRocketMQMembersAreDescribed: admin requests show RocketMQ consumers as group members, and they prevent the
// group's deletion.
func TestRocketMQMembersAreDescribed(t *testing.T) {
	t.Parallel()
	clients := group.NewClients(1)
	clients.Set(consumer(1, "10.0.0.7", "fresh"), consumer(2, "10.0.0.8", "fresh"), // nothing committed yet
		consumer(3, "10.0.0.9", "known", "mixed"))
	n := openGroupNode(t,
		setup{Groups: quickGroups(), Nodes: func(image.ShardID) group.Nodes { return oneNode{clients} }})
	orders := n.node.create("orders", 2)
	n.loaded()
	for _, name := range []string{"known", "idle"} {
		n.store.Offsets().CommitLater(name, rocketcore.CommittedOffset{
			Queue: message.Queue{Topic: message.TopicID(orders.ID)}, Offset: 1, LeaderEpoch: -1, Rewind: true,
		})
	}
	if err := n.store.Offsets().Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	connect := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.address()),
			kgo.MetadataMinAge(50*time.Millisecond))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	admin := kadm.NewClient(connect())
	assigned := make(chan int, 1)
	m := connect(kgo.ConsumerGroup("mixed"), kgo.ConsumeTopics("orders"),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, all map[string][]int32) {
			select {
			case assigned <- len(all["orders"]):
			default: // already assigned
			}
		}))
	if partitions := <-assigned; partitions != 2 {
		t.Errorf("the only Kafka consumer of the group got %d partitions", partitions)
	}

	for states, want := range map[string]string{
		"": "fresh=Stable/ idle=Empty/ known=Stable/ mixed=Stable/consumer", "Empty": "idle=Empty/",
		"Stable": "fresh=Stable/ known=Stable/ mixed=Stable/consumer", "Dead": "",
	} {
		listed, err := admin.ListGroups(t.Context(), strings.Fields(states)...)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, g := range listed.Sorted() {
			got = append(got, fmt.Sprintf("%s=%s/%s", g.Group, g.State, g.ProtocolType))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: %v", states, got)
		}
	}
	described, err := admin.DescribeGroups(t.Context(), "fresh", "known", "mixed", "idle", "nobody")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]struct {
		state   string
		members int
	}{"fresh": {"Stable", 2}, "known": {"Stable", 1}, "mixed": {"Stable", 2}, "idle": {"Empty", 0}} {
		if got := described[name]; got.Err != nil || got.State != want.state || len(got.Members) != want.members {
			t.Errorf("%s: %+v", name, got)
		}
	}
	if got := described["fresh"].Members[0]; got.MemberID != "10.0.0.7@41" || got.ClientHost != "/10.0.0.7" {
		t.Errorf("%+v", got)
	}
	if got := described["nobody"]; !errors.Is(got.Err, kerr.GroupIDNotFound) {
		t.Errorf("%+v", got)
	}
	for _, name := range []string{"fresh", "known", "mixed"} {
		if gone, err := admin.DeleteGroups(t.Context(), name); err != nil ||
			!errors.Is(gone[name].Err, kerr.NonEmptyGroup) {
			t.Errorf("%s was deleted: %+v, %v", name, gone, err)
		}
	}
	m.Close()
	clients.Set(consumer(3, "10.0.0.9", "mixed"))
	bubble.Eventually(t, func() bool {
		described, err := admin.DescribeGroups(t.Context(), "known")
		return err == nil && len(described["known"].Members) == 0
	})
	if gone, err := admin.DeleteGroups(t.Context(), "known"); err != nil || gone["known"].Err != nil {
		t.Errorf("known: %+v, %v", gone, err)
	}
	if listed, err := admin.ListGroups(t.Context()); err != nil || listed["mixed"].State != "Stable" ||
		len(listed) != 3 {
		t.Errorf("%+v, %v", listed, err)
	}
}

// TestWaitingMembersHoldNoFrames: a JoinGroup may wait for minutes, so it first returns its frame to the listener's
// memory budget.
func TestWaitingMembersHoldNoFrames(t *testing.T) {
	n := openGroupNode(t,
		setup{Groups: group.Options{InitialRebalanceDelay: time.Hour, MaxSessionTimeout: 2 * time.Hour}})
	n.loaded()
	c := n.dial()
	req := joinRequest("billing", "")
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 3_600_000, 3_600_000
	req.Protocols[0].Metadata = make([]byte, 100<<10)
	send(t, c, req, 3)
	bubble.Eventually(t, func() bool {
		host, err := n.front.svc.Coordinators.GroupHost("billing")
		if err != nil {
			return false
		}
		d, err := host.Describe("billing")
		return err == nil && len(d.Members) == 1
	})
	bubble.Eventually(t, func() bool { return n.listener.Budget().Used() == 0 })
	roundTrip(t, n.dial(), kmsg.NewPtrListGroupsRequest(), 3, kmsg.NewPtrListGroupsResponse())
}

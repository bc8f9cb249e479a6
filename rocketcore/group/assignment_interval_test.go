package group

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

// heartbeatHarness is a machine with one group, for checking heartbeat results.
type heartbeatHarness struct {
	t      *testing.T
	m      *Machine
	now    time.Time
	topics fixedTopics
}

func newHeartbeatHarness(t *testing.T) *heartbeatHarness {
	topics := fixedTopics{1, []Topic{{"orders", message.TopicID{1}, 4}, {"bills", message.TopicID{2}, 1}}}
	return &heartbeatHarness{t, New(Options{}.WithDefaults()), epoch, topics}
}

// beat sends a consumer protocol heartbeat and formats the result: the member's epoch, its partitions or "-" if
// unchanged, and the heartbeat interval.
func (i *heartbeatHarness) beat(member string, epoch int32, topics []string, owns ...int32) string {
	i.t.Helper()
	h := &ConsumerHeartbeat{
		Group: "g", Member: member, Epoch: epoch, Rebalance: -1, Topics: topics, Subscribes: topics != nil,
		Owned:   Owned{Known: epoch == 0 || owns != nil},
		Session: 45 * time.Second, Interval: 5 * time.Second, AssignmentInterval: time.Second, Metadata: i.topics,
	}
	for _, n := range owns {
		h.Owned.Queues = append(h.Owned.Queues, message.Queue{Topic: message.TopicID{1}, Number: n})
	}
	result := i.m.ConsumerHeartbeat(i.now, 1, h).Replies[0].Body.(HeartbeatResult)
	if result.Err != nil {
		return result.Err.Error()
	}
	has := "-"
	if result.Assigned {
		has = ""
		for _, q := range result.Queues {
			has += fmt.Sprint(q.Topic[0], "/", q.Number, " ")
		}
	}
	return fmt.Sprintf("%d: %s, %v", result.Epoch, has, result.Interval)
}

// TestAssignmentInterval: the target assignment stays fixed for a second despite membership or subscription changes,
// and the next heartbeat recomputes it (KIP-1263). A client that keeps changing its subscription thus avoids needless
// revocations. The epochs and partitions are those of Apache Kafka 4.3.1, which does not shorten the heartbeat
// interval.
func TestAssignmentInterval(t *testing.T) {
	i := newHeartbeatHarness(t)
	orders, both := []string{"orders"}, []string{"orders", "bills"}
	for n, step := range []struct {
		after  time.Duration
		member string
		epoch  int32
		topics []string
		owns   []int32
		want   string
	}{
		{0, "a", 0, orders, nil, "1: 1/0 1/1 1/2 1/3 , 5s"},
		{300 * time.Millisecond, "b", 0, orders, nil, "1: , 700ms"},
		{100 * time.Millisecond, "a", 1, nil, nil, "1: -, 600ms"},
		{600 * time.Millisecond, "a", 1, nil, nil, "1: 1/0 1/1 , 5s"}, // must revoke two partitions
		{0, "b", 1, nil, nil, "2: -, 200ms"},
		{100 * time.Millisecond, "a", 1, nil, []int32{0, 1}, "2: -, 5s"},
		{100 * time.Millisecond, "b", 2, nil, nil, "2: 1/2 1/3 , 5s"},
		{100 * time.Millisecond, "b", 2, []string{"bills"}, nil, "2: -, 700ms"},
		{100 * time.Millisecond, "b", 2, both, nil, "2: -, 600ms"},
		{600 * time.Millisecond, "b", 2, nil, nil, "4: 1/2 1/3 2/0 , 5s"},
		{0, "b", -1, nil, nil, "-1: -, 0s"},
		{0, "a", 2, nil, nil, "4: -, 1s"},
		{time.Second, "a", 4, nil, nil, "6: 1/0 1/1 1/2 1/3 , 5s"},
		{0, "a", -1, nil, nil, "-1: -, 0s"},
		{0, "c", 0, orders, nil, "8: 1/0 1/1 1/2 1/3 , 5s"}, // the group was empty
	} {
		i.now = i.now.Add(step.after)
		if got := i.beat(step.member, step.epoch, step.topics, step.owns...); got != step.want {
			t.Fatalf("step %d, %s at %d: %q, want %q\n%s", n, step.member, step.epoch, got, step.want,
				describeGroup(i.m))
		}
	}
}

// TestClassicMembersAwaitAssignments: a classic member is made to rejoin only when that gives it a new assignment.
func TestClassicMembersAwaitAssignments(t *testing.T) {
	i := newHeartbeatHarness(t)
	i.beat("a", 0, []string{"orders"})
	m := kmsg.NewConsumerMemberMetadata()
	m.Version, m.Topics = 1, []string{"orders"}
	i.now = i.now.Add(300 * time.Millisecond)
	joined := i.m.Join(i.now, 1, &Join{
		Group: "g", ClientID: "c", NewID: "k", SessionTimeout: 10 * time.Second, RebalanceTimeout: 20 * time.Second,
		ProtocolType: ConsumerType,
		Protocols:    []Protocol{{"range", m.AppendTo(nil)}}, Metadata: i.topics,
	}).Replies[0].Body.(Joined)
	synced := i.m.Sync(i.now, 1, &Sync{Group: "g", Member: joined.Member, Generation: joined.Generation,
		Metadata: i.topics}).Replies[0].Body.(Synced)
	if joined.Err != nil || joined.Generation != 1 || synced.Err != nil ||
		len(readAssignment(synced.Assignment, i.topics)) != 0 {
		t.Fatalf("%+v, %+v", joined, synced)
	}
	beat := &Heartbeat{Group: "g", Member: joined.Member, Generation: joined.Generation}
	if err := i.m.Heartbeat(i.now, beat); err != nil {
		t.Errorf("it would join again for nothing: %v", err)
	}
	i.now = i.now.Add(700 * time.Millisecond)
	if err := i.m.Heartbeat(i.now, beat); !errors.Is(err, ErrRebalanceInProgress) {
		t.Errorf("%v", err)
	}
}

package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/embedded"
)

// ledger records which partitions a group's members own and which records they read.
type ledger struct {
	t  *testing.T
	mu sync.Mutex
	// owner maps a partition to its owner. Two simultaneous owners fail the test.
	owner map[string]string
	// assigned and revoked count each member's assignments and revocations.
	assigned, revoked map[string]int
	read              map[string]int // how often a value was read
}

func newLedger(t *testing.T) *ledger {
	return &ledger{
		t: t, owner: map[string]string{}, assigned: map[string]int{}, revoked: map[string]int{}, read: map[string]int{},
	}
}

func (l *ledger) give(member, topic string, partition int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := fmt.Sprintf("%s/%d", topic, partition)
	if had := l.owner[key]; had != "" && had != member {
		l.t.Errorf("%s gets %s, which %s has", member, key, had)
	}
	l.owner[key] = member
	l.assigned[member]++
}

func (l *ledger) take(member, topic string, partition int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := fmt.Sprintf("%s/%d", topic, partition)
	if l.owner[key] == member {
		delete(l.owner, key)
	}
	l.revoked[member]++
}

// owned returns the number of partitions per member.
func (l *ledger) owned() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[string]int{}
	for _, m := range l.owner {
		out[m]++
	}
	return out
}

// shared waits until the members own the given numbers of partitions, and all others none.
func (l *ledger) shared(want map[string]int) {
	l.t.Helper()
	limit := time.After(5 * time.Minute)
	for !maps.Equal(l.owned(), want) {
		select {
		case <-time.After(5 * time.Millisecond):
		case <-limit:
			l.t.Fatalf("owned are %v, not %v", l.owned(), want)
		}
	}
}

func (l *ledger) sees(values ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range values {
		l.read[v]++
	}
}

// once waits until n values were read, and checks that none was read twice.
func (l *ledger) once(n int) {
	l.t.Helper()
	bubble.Eventually(l.t, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.read) >= n
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	for v, times := range l.read {
		if times != 1 {
			l.t.Errorf("%s was read %d times", v, times)
		}
	}
}

// franzMember is a group member that consumes until it is stopped.
type franzMember struct {
	client *kgo.Client
	done   chan struct{}
}

func startFranz(
	t *testing.T, n *embedded.Broker, l *ledger, name, groupID, topic string, opts ...kgo.Opt,
) *franzMember {
	t.Helper()
	each := func(
		do func(member, topic string, partition int32),
	) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, all map[string][]int32) {
			for topic, partitions := range all {
				for _, p := range partitions {
					do(name, topic, p)
				}
			}
		}
	}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(n.Kafka), kgo.ClientID(name), kgo.ConsumerGroup(groupID), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.HeartbeatInterval(20 * time.Millisecond),
		kgo.SessionTimeout(time.Minute), kgo.RebalanceTimeout(time.Minute), kgo.FetchMaxWait(50 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
		kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.OnPartitionsAssigned(each(l.give)), kgo.OnPartitionsLost(each(l.take)),
		kgo.OnPartitionsRevoked(func(ctx context.Context, c *kgo.Client, all map[string][]int32) {
			if err := c.CommitMarkedOffsets(ctx); err != nil {
				t.Logf("%s: commit on revocation: %v", name, err)
			}
			each(l.take)(ctx, c, all)
		}),
	}, opts...)...)
	must.OK(t, err)
	m := &franzMember{client: client, done: make(chan struct{})}
	go func() {
		defer close(m.done)
		for {
			fetches := client.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			fetches.EachRecord(func(r *kgo.Record) {
				l.sees(string(r.Value))
				client.MarkCommitRecords(r)
			})
			client.AllowRebalance()
		}
	}()
	t.Cleanup(m.stop)
	return m
}

// stop leaves the group, unless the member is static.
func (m *franzMember) stop() {
	m.client.CloseAllowingRebalance()
	<-m.done
}

func produceMany(t *testing.T, n *embedded.Broker, topic string, from, to int) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	must.OK(t, err)
	defer client.Close()
	var records []*kgo.Record
	for i := from; i < to; i++ {
		records = append(records, kgo.StringRecord(fmt.Sprintf("%s %d", topic, i)))
	}
	must.OK(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

// TestFranzGroups: unmodified franz-go members join and leave. Every record is read once, and no partition has two
// owners.
func TestFranzGroups(t *testing.T) {
	for name, balancer := range map[string]kgo.GroupBalancer{
		"range": kgo.RangeBalancer(), "roundrobin": kgo.RoundRobinBalancer(), "sticky": kgo.StickyBalancer(),
		"cooperative-sticky": kgo.CooperativeStickyBalancer(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := openForGroups(t)
			create(t, n, "orders", 6)
			l := newLedger(t)
			produceMany(t, n, "orders", 0, 300)
			a := startFranz(t, n, l, "a", "billing", "orders", kgo.Balancers(balancer))
			l.shared(map[string]int{"a": 6})
			b := startFranz(t, n, l, "b", "billing", "orders", kgo.Balancers(balancer))
			l.shared(map[string]int{"a": 3, "b": 3})
			produceMany(t, n, "orders", 300, 600)
			c := startFranz(t, n, l, "c", "billing", "orders", kgo.Balancers(balancer))
			l.shared(map[string]int{"a": 2, "b": 2, "c": 2})
			a.stop()
			l.shared(map[string]int{"b": 3, "c": 3})
			produceMany(t, n, "orders", 600, 900)
			l.once(900)
			b.stop()
			c.stop()
			l.shared(map[string]int{})
			d := startFranz(t, n, l, "d", "billing", "orders", kgo.Balancers(balancer))
			l.shared(map[string]int{"d": 6})
			produceMany(t, n, "orders", 900, 910)
			l.once(910) // d resumes where the others stopped
			d.stop()
		})
	}
}

// TestTwoGroups: groups are independent of each other.
func TestTwoGroups(t *testing.T) {
	t.Parallel()
	n := openForGroups(t)
	create(t, n, "orders", 4)
	produceMany(t, n, "orders", 0, 100)
	one, two := newLedger(t), newLedger(t)
	startFranz(t, n, one, "a", "billing", "orders")
	startFranz(t, n, two, "a", "shipping", "orders")
	startFranz(t, n, two, "b", "shipping", "orders")
	one.shared(map[string]int{"a": 4})
	two.shared(map[string]int{"a": 2, "b": 2})
	one.once(100)
	two.once(100)
}

// TestFranzStatic: restarting a static member does not affect the other members.
func TestFranzStatic(t *testing.T) {
	t.Parallel()
	n := openForGroups(t)
	create(t, n, "orders", 4)
	l := newLedger(t)
	startFranz(t, n, l, "a", "billing", "orders", kgo.InstanceID("a"))
	b := startFranz(t, n, l, "b", "billing", "orders", kgo.InstanceID("b"))
	l.shared(map[string]int{"a": 2, "b": 2})
	admin := groupAdmin(t, n)
	before := describeOne(t, admin, "billing")
	l.mu.Lock()
	assigned, revoked := l.assigned["a"], l.revoked["a"]
	l.mu.Unlock()
	b.stop() // does not leave
	startFranz(t, n, l, "b", "billing", "orders", kgo.InstanceID("b"))
	l.shared(map[string]int{"a": 2, "b": 2})
	produceMany(t, n, "orders", 0, 40)
	l.once(40)
	l.mu.Lock()
	if l.assigned["a"] != assigned || l.revoked["a"] != revoked {
		t.Errorf("the other member was assigned %d times, was %d; revoked %d, was %d", l.assigned["a"], assigned,
			l.revoked["a"], revoked)
	}
	l.mu.Unlock()
	after := describeOne(t, admin, "billing")
	if before.State != "Stable" || after.State != "Stable" || len(after.Members) != 2 {
		t.Errorf("%+v", after)
	}
	for _, m := range after.Members {
		if m.InstanceID == nil || *m.InstanceID != "a" && *m.InstanceID != "b" ||
			!strings.HasPrefix(m.MemberID, *m.InstanceID+"-") {
			t.Errorf("member %+v", m)
		}
	}
}

func groupAdmin(t *testing.T, n *embedded.Broker) *kadm.Client {
	t.Helper()
	return kadm.NewClient(franz(t, n))
}

func describeOne(t *testing.T, admin *kadm.Client, name string) kadm.DescribedGroup {
	t.Helper()
	groups, err := admin.DescribeGroups(t.Context(), name)
	if err != nil || groups[name].Err != nil {
		t.Fatal(err, groups[name].Err)
	}
	return groups[name]
}

// TestGroupSurvivesNodeRestart: the node restarts in the middle of rebalances, and the group recovers.
func TestGroupSurvivesNodeRestart(t *testing.T) {
	t.Parallel()
	n := openForGroups(t)
	create(t, n, "orders", 6)
	l := newLedger(t)
	produceMany(t, n, "orders", 0, 60)
	for i, name := range []string{"a", "b", "c"} {
		startFranz(t, n, l, name, "billing", "orders")
		n.Restart() // during the join
		_ = i
	}
	l.shared(map[string]int{"a": 2, "b": 2, "c": 2})
	before := describeOne(t, groupAdmin(t, n), "billing")
	n.Restart() // while the group is stable: no rebalance is needed
	produceMany(t, n, "orders", 60, 120)
	bubble.Eventually(t, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.read) >= 120
	})
	after := describeOne(t, groupAdmin(t, n), "billing")
	if ids(before) != ids(after) {
		t.Errorf("members were %s, are %s", ids(before), ids(after))
	}
}

func ids(g kadm.DescribedGroup) string {
	var ids []string
	for _, m := range g.Members {
		ids = append(ids, m.MemberID)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

// saramaMember is a group member that uses sarama.
type saramaMember struct {
	name string
	l    *ledger
	stop func()
}

func (m *saramaMember) Setup(s sarama.ConsumerGroupSession) error {
	for topic, partitions := range s.Claims() {
		for _, p := range partitions {
			m.l.give(m.name, topic, p)
		}
	}
	return nil
}

func (m *saramaMember) Cleanup(s sarama.ConsumerGroupSession) error {
	for topic, partitions := range s.Claims() {
		for _, p := range partitions {
			m.l.take(m.name, topic, p)
		}
	}
	return nil
}

func (m *saramaMember) ConsumeClaim(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
	for {
		select {
		case msg, ok := <-c.Messages():
			if !ok {
				return nil
			}
			m.l.sees(string(msg.Value))
			s.MarkMessage(msg, "by "+m.name)
		case <-s.Context().Done():
			return nil
		}
	}
}

func startSarama(t *testing.T, n *embedded.Broker, l *ledger, name string, set func(*sarama.Config)) *saramaMember {
	t.Helper()
	cfg := sarama.NewConfig()
	cfg.ClientID = name
	cfg.Consumer.Offsets.Initial = sarama.OffsetOldest
	cfg.Consumer.Group.Heartbeat.Interval = 20 * time.Millisecond
	cfg.Consumer.Group.Session.Timeout = time.Minute
	cfg.Consumer.Group.Rebalance.Timeout = time.Minute
	cfg.Consumer.Group.Rebalance.Retry.Backoff = 20 * time.Millisecond
	cfg.Consumer.MaxWaitTime = 50 * time.Millisecond
	cfg.Metadata.Retry.Backoff = 20 * time.Millisecond
	set(cfg)
	consumer, err := sarama.NewConsumerGroup([]string{n.Kafka}, "billing", cfg)
	must.OK(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	m := &saramaMember{name: name, l: l}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if err := consumer.Consume(ctx, []string{"orders"}, m); err != nil &&
				!errors.Is(err, sarama.ErrClosedConsumerGroup) {
				t.Logf("%s: %v", name, err)
			}
		}
	}()
	var once sync.Once
	m.stop = func() {
		once.Do(func() {
			cancel()
			<-done
			if err := consumer.Close(); err != nil {
				t.Errorf("close of %s: %v", name, err)
			}
		})
	}
	t.Cleanup(m.stop)
	return m
}

// TestSaramaGroups is TestFranzGroups for sarama, in its supported versions.
func TestSaramaGroups(t *testing.T) {
	for name, set := range map[string]func(*sarama.Config){
		"defaults":  func(*sarama.Config) {},
		"version 1": func(c *sarama.Config) { c.Version = sarama.V1_0_0_0 },
		"version 4": func(c *sarama.Config) { c.Version = sarama.V4_0_0_0 },
		"sticky": func(c *sarama.Config) {
			c.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{sarama.NewBalanceStrategySticky()}
		},
		"static": func(c *sarama.Config) { c.Consumer.Group.InstanceId = c.ClientID },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := openForGroups(t)
			create(t, n, "orders", 4)
			waitForCoordinator(t, n)
			l := newLedger(t)
			produceMany(t, n, "orders", 0, 100)
			startSarama(t, n, l, "a", set)
			l.shared(map[string]int{"a": 4})
			b := startSarama(t, n, l, "b", set)
			l.shared(map[string]int{"a": 2, "b": 2})
			produceMany(t, n, "orders", 100, 200)
			l.once(200)
			b.stop()
			if name == "static" { // b's session must expire
				return
			}
			l.shared(map[string]int{"a": 4})
			produceMany(t, n, "orders", 200, 240)
			l.once(240)
		})
	}
}

// TestMixedClients runs franz-go and sarama in one group, with an assignor that both support.
func TestMixedClients(t *testing.T) {
	t.Parallel()
	n := openForGroups(t)
	create(t, n, "orders", 4)
	waitForCoordinator(t, n)
	l := newLedger(t)
	startFranz(t, n, l, "franz", "billing", "orders", kgo.Balancers(kgo.RangeBalancer()))
	l.shared(map[string]int{"franz": 4})
	s := startSarama(t, n, l, "sarama", func(*sarama.Config) {})
	l.shared(map[string]int{"franz": 2, "sarama": 2})
	produceMany(t, n, "orders", 0, 100)
	l.once(100)
	s.stop()
	l.shared(map[string]int{"franz": 4})
}

// TestOffsetsAreShared: Kafka clients see the offsets that RocketMQ clients have committed for a group, and vice versa.
func TestOffsetsAreShared(t *testing.T) {
	t.Parallel()
	n := openForGroups(t)
	create(t, n, "orders", 3)
	// A RocketMQ consumer joins briefly, which creates the group's retry topic.
	must.OK(t, heartbeat(t, n, "10.0.0.7@41", "billing").Close())
	rocketmq, err := client.Dial(t.Context(), n.NameServer)
	must.OK(t, err)
	defer func() { _ = rocketmq.Close() }() // no request is outstanding
	waitForCoordinator(t, n)
	admin := groupAdmin(t, n)
	produceMany(t, n, "orders", 0, 90)

	about := func(code remoting.RequestCode, queue int64) *remoting.Command {
		return remoting.NewRequest(code).Field("consumerGroup", "billing").Field("topic", "orders").
			IntField("queueId", queue)
	}
	// committed returns the offset that a RocketMQ consumer would get, or -1 if there is none.
	committed := func(queue int64) int64 {
		t.Helper()
		response, err := rocketmq.Call(t.Context(),
			about(remoting.QueryConsumerOffset, queue).BoolField("setZeroIfNotFound", false))
		if rejected := (*client.ResponseError)(nil); errors.As(err, &rejected) &&
			rejected.Code == remoting.QueryNotFound {
			return -1
		}
		must.OK(t, err)
		return response.Reader().Int64("offset")
	}
	for queue, offset := range []int64{7, 8} {
		if _, err := rocketmq.Call(t.Context(),
			about(remoting.UpdateConsumerOffset, int64(queue)).IntField("commitOffset", offset)); err != nil {
			t.Fatal(err)
		}
	}
	offsets, err := admin.FetchOffsets(t.Context(), "billing")
	must.OK(t, err)
	for partition, want := range []int64{7, 8} {
		if o, ok := offsets.Lookup("orders", int32(partition)); !ok || o.At != want || o.Err != nil {
			t.Errorf("partition %d: %+v, %v", partition, o, ok)
		}
	}
	bubble.Eventually(t, func() bool { // the coordinator learns of the departure asynchronously
		listed, err := admin.ListGroups(t.Context())
		must.OK(t, err)
		return listed["billing"].State == "Empty"
	})
	lags, err := admin.Lag(t.Context(), "billing")
	if err != nil || lags["billing"].Lag.Total() != 23+22+30 {
		t.Errorf("lag %d, %v", lags["billing"].Lag.Total(), err)
	}

	// A Kafka consumer resumes from those offsets, and commits.
	l := newLedger(t)
	m := startFranz(t, n, l, "a", "billing", "orders")
	l.once(90 - 7 - 8)
	m.stop()
	for queue := range int64(3) {
		if at := committed(queue); at != 30 {
			t.Errorf("queue %d: %d is committed", queue, at)
		}
	}
	// An admin client resets the offsets, also backward.
	reset := kadm.Offsets{}
	reset.AddOffset("orders", 0, 3, -1)
	if _, err := admin.CommitOffsets(t.Context(), "billing", reset); err != nil {
		t.Fatal(err)
	}
	if at := committed(0); at != 3 {
		t.Errorf("after the reset %d is committed", at)
	}
	deleted, err := admin.DeleteOffsets(t.Context(), "billing", kadm.TopicsSet{"orders": {0: {}}})
	if err != nil || deleted.Error() != nil {
		t.Error(err, deleted.Error())
	}
	if at := committed(0); at != -1 {
		t.Errorf("%d is still committed", at)
	}
	gone, err := admin.DeleteGroups(t.Context(), "billing", "nobody")
	if err != nil || gone["billing"].Err != nil || !errors.Is(gone["nobody"].Err, kerr.GroupIDNotFound) ||
		committed(1) != -1 || committed(2) != -1 {
		t.Errorf("%+v, %v", gone, err)
	}
}

// TestSaramaGroupAdmin covers the group requests of sarama's admin client.
func TestSaramaGroupAdmin(t *testing.T) {
	t.Parallel()
	n := openForGroups(t)
	create(t, n, "orders", 2)
	waitForCoordinator(t, n)
	produceMany(t, n, "orders", 0, 10)
	l := newLedger(t)
	m := startSarama(t, n, l, "a", func(*sarama.Config) {})
	l.shared(map[string]int{"a": 2})
	l.once(10)
	admin, err := sarama.NewClusterAdmin([]string{n.Kafka}, saramaConfig())
	must.OK(t, err)
	defer admin.Close()
	groups, err := admin.ListConsumerGroups()
	if err != nil || groups["billing"] != "consumer" {
		t.Errorf("%v, %v", groups, err)
	}
	described, err := admin.DescribeConsumerGroups([]string{"billing", "nobody"})
	if err != nil || described[0].State != "Stable" || len(described[0].Members) != 1 || described[1].State != "Dead" {
		t.Fatalf("%+v %+v, %v", *described[0], *described[1], err)
	}
	for _, d := range described[0].Members {
		a, err := d.GetMemberAssignment()
		if err != nil || len(a.Topics["orders"]) != 2 || d.ClientId != "a" || d.ClientHost != "/127.0.0.1" {
			t.Errorf("%+v, %v", d, err)
		}
		metadata, err := d.GetMemberMetadata()
		if err != nil || !slices.Equal(metadata.Topics, []string{"orders"}) {
			t.Errorf("%+v, %v", metadata, err)
		}
	}
	if err := admin.DeleteConsumerGroup("billing"); !errors.Is(err, sarama.ErrNonEmptyGroup) {
		t.Errorf("deleted with members: %v", err)
	}
	m.stop()
	offsets, err := admin.ListConsumerGroupOffsets("billing", map[string][]int32{"orders": {0, 1}})
	if err != nil || offsets.GetBlock("orders", 0).Metadata != "by a" {
		t.Errorf("%+v, %v", offsets, err)
	}
	sum := offsets.GetBlock("orders", 0).Offset + offsets.GetBlock("orders", 1).Offset
	if sum != 10 {
		t.Errorf("offsets sum up to %d", sum)
	}
	if err := admin.DeleteConsumerGroup("billing"); err != nil {
		t.Error(err)
	}
}

// TestSaramaSeesMembersOfRocketMQ: sarama's admin client sees RocketMQ consumers as group members, alone and together
// with Kafka members.
func TestSaramaSeesMembersOfRocketMQ(t *testing.T) {
	t.Parallel()
	n := openForGroups(t)
	create(t, n, "orders", 2)
	waitForCoordinator(t, n)
	for id, group := range map[string]string{"10.0.0.7@41": "fresh", "10.0.0.8@41": "fresh", "10.0.0.9@41": "mixed"} {
		heartbeat(t, n, id, group)
	}
	l := newLedger(t)
	startFranz(t, n, l, "a", "mixed", "orders")
	l.shared(map[string]int{"a": 2})
	admin, err := sarama.NewClusterAdmin([]string{n.Kafka}, saramaConfig())
	must.OK(t, err)
	defer func() { _ = admin.Close() }()
	bubble.Eventually(t, func() bool { // the coordinator learns of RocketMQ consumers asynchronously
		shown, err := admin.DescribeConsumerGroups([]string{"fresh", "mixed"})
		must.OK(t, err)
		return len(shown) == 2 && len(shown[0].Members) == 2 && len(shown[1].Members) == 2
	})
}

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mqtt/rules"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/servicetest"
)

// testCluster is one node with two shards, and an MQTT topic of one partition. It has no MQTT listener, so the first
// request for a shard starts its leader.
type testCluster struct {
	*Cluster
	t       *testing.T
	queue   Queue
	options Options
	wills   chan time.Time // the times at which wills were published
}

// run runs a test in virtual time. configure may change the options.
func run(t *testing.T, name string, test func(t *testing.T, c *testCluster), configure ...func(*Options)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			s := servicetest.New(t, servicetest.Options{Shards: 2})
			c := &testCluster{t: t, options: Options{MaxSessions: 10, MaxRetainedBytes: 1 << 20}}
			c.wills = make(chan time.Time, 10)
			for _, change := range configure {
				change(&c.options)
			}
			c.queue = Queue{Topic: s.CreateTopic(rules.DefaultTopic, 1).ID}
			c.Cluster = New(Config{
				Service: s.Service, Options: func() *Options { return &c.options },
				PublishWill: func(context.Context, *Session) error {
					c.wills <- time.Now()
					return nil
				},
			})
			t.Cleanup(c.Close)
			c.Start()
			test(t, c)
		})
	})
}

// do runs an operation on the shard of its session, or else on that of the partition.
func (c *testCluster) do(op Op) Result {
	shard := c.ShardOfQueue(c.queue)
	if client, ok := op.session(); ok {
		shard = c.ShardOf(client)
	}
	return c.Begin(shard, op)(c.t.Context())
}

func (c *testCluster) mustDo(op Op) Result {
	c.t.Helper()
	result := c.do(op)
	if result.Status != OK {
		c.t.Fatalf("operation %d: %+v", op.Kind, result)
	}
	return result
}

// claim returns the claim of a session that lasts a minute, by a connection of user alice.
func (c *testCluster) claim(client string, connection uint64) Op {
	node, _ := c.svc.Image().Node(c.svc.ID())
	return Op{Kind: Claim, Session: &Session{
		Owner: Owner{Client: client}, Connection: ConnectionOn(node, connection), Principal: "User:alice",
		Expiry: time.Minute.Milliseconds(),
	}}
}

func (c *testCluster) connect(claim Op) Owner {
	c.t.Helper()
	return c.mustDo(claim).Sessions[0].Owner
}

func (c *testCluster) publish(name, value string) Op {
	return Op{Kind: Publish, Queue: c.queue, Record: message.Record{Key: []byte(name), Value: []byte(value)}}
}

func (c *testCluster) retain(name, value string) Op {
	op := c.publish(name, value)
	op.Name = name
	return op
}

// subscribe returns a Locate from the end of the partition.
func (c *testCluster) subscribe() Op { return Op{Kind: Locate, Starts: []Start{{c.queue, AtEnd}}} }

// scan returns the first page of a scan as NAME=VALUE, and its last name.
func (c *testCluster) scan(s Scan) (messages, last string) {
	op := c.subscribe()
	op.Scans = []Scan{s}
	page := c.mustDo(op).Pages[0]
	var all []string
	for _, m := range page.Messages {
		all = append(all, m.Name+"="+string(m.Record.Value))
	}
	return strings.Join(all, " "), page.Last
}

// values returns the values in the partition, which must not be empty.
func (c *testCluster) values() string {
	all := ""
	request := ReadRequest{Position: Position{Queue: c.queue}}
	_, err := c.Read(c.t.Context(), request, func(_ message.Offset, r *message.Record) bool {
		all += string(r.Value)
		return true
	})
	must.OK(c.t, err)
	return all
}

// count returns the number of records with a prefix in a shard.
func (c *testCluster) count(shard image.ShardID, prefix string) (n int) {
	store, _ := c.svc.Store(shard)
	must.OK(c.t, store.Records().Each(prefix, func(string, []byte) error {
		n++
		return nil
	}))
	return n
}

func TestClaimOfExistingSession(t *testing.T) {
	for _, test := range []struct {
		name      string
		connected bool
		wait      time.Duration
		change    func(op *Op, first Owner)
		status    Status
		resumed   bool
	}{
		{name: "resumed", status: OK, resumed: true},
		{name: "expired", wait: 2 * time.Minute, status: OK},
		{name: "clean start", change: func(op *Op, _ Owner) { op.Clean = true }, status: OK},
		{name: "other user", change: func(op *Op, _ Owner) { op.Session.Principal = "User:bob" }, status: Failed},
		{name: "unknown node", change: func(op *Op, _ Owner) { op.Session.Connection.Node = 9 }, status: Failed},
		{name: "connected", connected: true, status: Held},
		{
			name: "takeover", connected: true, change: func(op *Op, first Owner) { op.Evict = first.Epoch },
			status: OK, resumed: true,
		},
	} {
		run(t, test.name, func(t *testing.T, c *testCluster) {
			first := c.connect(c.claim("a", 1))
			save := Op{Kind: Close, Owner: first, Update: &Update{Subscriptions: json.RawMessage(`[1]`)}}
			if test.connected {
				save.Kind = Save
			}
			c.mustDo(save)
			bubble.Sleep(test.wait)
			second := c.claim("a", 2)
			if test.change != nil {
				test.change(&second, first)
			}
			result := c.do(second)
			if result.Status != test.status {
				t.Fatalf("got %+v, want status %d", result, test.status)
			}
			if result.Status != OK {
				return
			}
			owner, kept := result.Sessions[0].Owner, string(result.Stored.Subscriptions) == `[1]`
			if owner.Epoch <= first.Epoch || (owner.ID == first.ID) != test.resumed || kept != test.resumed {
				t.Errorf("owner %+v after %+v, subscriptions %s", owner, first, result.Stored.Subscriptions)
			}
			if late := c.do(save); late.Status != Fenced {
				t.Errorf("update of the first connection: %+v", late)
			}
		})
	}
}

func TestListAndDeleteSessions(t *testing.T) {
	run(t, "pages", func(t *testing.T, c *testCluster) {
		var clients []string // in shard 0
		for i := 0; len(clients) < 4; i++ {
			if client := fmt.Sprintf("c%03d", i); c.ShardOf(client) == 0 {
				c.connect(c.claim(client, uint64(i)))
				clients = append(clients, client)
			}
		}
		c.mustDo(Op{Kind: Delete, Owner: Owner{Client: clients[1]}})
		if result := c.do(Op{Kind: Describe, Owner: Owner{Client: clients[1]}}); result.Kind != fault.NotFound {
			t.Errorf("deleted session: %+v", result)
		}
		for _, page := range []struct {
			prefix, after string
			limit         int
			want          []string
		}{
			{"", "", 1, clients[:1]}, {"c", clients[0], 5, clients[2:]}, {"d", "", 5, nil},
		} {
			var got []string
			op := Op{Kind: List, Name: page.prefix, Owner: Owner{Client: page.after}, Limit: page.limit}
			for _, s := range c.Begin(0, op)(t.Context()).Sessions {
				got = append(got, s.Client)
			}
			if !slices.Equal(got, page.want) {
				t.Errorf("page %+v: %q", page, got)
			}
		}
	})
}

func TestLimits(t *testing.T) {
	for name, op := range map[string]func(*testCluster) Op{
		"sessions":       func(c *testCluster) Op { return c.claim("a", 1) },
		"retained bytes": func(c *testCluster) Op { return c.retain("a", strings.Repeat("x", 1000)) },
	} {
		run(t, name, func(t *testing.T, c *testCluster) {
			if result := c.do(op(c)); result.Kind != fault.Throttled {
				t.Errorf("got %+v", result)
			}
		}, func(o *Options) { o.MaxSessions, o.MaxRetainedBytes = 0, 1000 })
	}
}

func TestWillTime(t *testing.T) {
	const never = -1
	for _, test := range []struct {
		name        string
		delay, want time.Duration
		drop        bool
	}{
		{name: "no delay"},
		{name: "delay", delay: 10 * time.Second, want: 10 * time.Second},
		{name: "session expires first", delay: time.Hour, want: time.Minute},
		{name: "orderly disconnect", drop: true, want: never},
	} {
		run(t, test.name, func(t *testing.T, c *testCluster) {
			claim := c.claim("a", 1)
			claim.Session.Will = &Will{Name: "status", Delay: test.delay.Milliseconds()}
			owner := c.connect(claim)
			closed := time.Now()
			c.mustDo(Op{Kind: Close, Owner: owner, Update: &Update{DropWill: test.drop}})
			bubble.Sleep(2 * time.Minute)
			got := time.Duration(never)
			if len(c.wills) == 1 {
				got = (<-c.wills).Sub(closed).Round(time.Second)
			}
			if got != test.want || len(c.wills) > 0 || c.count(c.ShardOf("a"), records.MQTT) > 0 {
				t.Errorf("will after %v, %d more, %d records", got, len(c.wills), c.count(c.ShardOf("a"), records.MQTT))
			}
		})
	}
}

func TestExactlyOncePublish(t *testing.T) {
	run(t, "one packet id", func(t *testing.T, c *testCluster) {
		first := c.connect(c.claim("a", 1))
		takeover := c.claim("a", 2)
		takeover.Evict = first.Epoch
		second := c.connect(takeover)
		for i, step := range []struct {
			kind   Kind
			owner  Owner
			status Status
			stored string
		}{
			{Publish, second, OK, "0"},
			{Publish, second, OK, "0"}, // a duplicate
			{Release, first, Fenced, "0"},
			{Release, second, OK, "0"},
			{Publish, first, Fenced, "0"},
			{Publish, second, OK, "05"},
		} {
			op := c.publish("t", fmt.Sprint(i))
			op.Kind, op.Owner = step.kind, step.owner
			op.PacketID = 7
			if result := c.do(op); result.Status != step.status || c.values() != step.stored {
				t.Errorf("step %d: %+v, stored %q", i, result, c.values())
			}
		}
		c.mustDo(Op{Kind: Delete, Owner: second})
		bubble.Sleep(2 * sweepInterval)
		if n := c.count(c.ShardOfQueue(c.queue), records.MQTTOnce); n > 0 {
			t.Errorf("%d records outlive their session", n)
		}
	})
}

func TestRetainedScan(t *testing.T) {
	run(t, "filters", func(t *testing.T, c *testCluster) {
		for _, m := range strings.Fields("a=old a=1 a/b=2 a/b/c=3 ab=4 $SYS/x=5 deleted=6 deleted=") {
			name, value, _ := strings.Cut(m, "=")
			c.mustDo(c.retain(name, value))
		}
		expired := c.retain("a/expired", "7")
		expired.Expires = time.Now().UnixMilli()
		c.mustDo(expired)
		for _, test := range []struct {
			scan       Scan
			want, last string
		}{
			{Scan{Filter: "a"}, "a=1", "a"},
			{Scan{Filter: "a/+"}, "a/b=2", "a/expired"},
			{Scan{Filter: "a/#"}, "a=1 a/b=2 a/b/c=3", "ab"},
			{Scan{Filter: "#", After: "a/b"}, "a/b/c=3 ab=4", "ab"},
			{Scan{Filter: "+/x"}, "", "ab"},
			{Scan{Filter: "+/x", Dollar: true}, "$SYS/x=5", "ab"},
			{Scan{Filter: "#", Before: Positions{{c.queue, 3}}}, "a=1 a/b=2", "ab"},
			{Scan{Filter: "#", Before: Positions{{Queue{Number: 9}, 100}}, Visible: true}, "", ""},
		} {
			if got, last := c.scan(test.scan); got != test.want || last != test.last {
				t.Errorf("%+v: %q, last %q", test.scan, got, last)
			}
		}
	})
}

// The records that this package writes must be those that records.Attached recognizes.
func TestStateMovesWithPartition(t *testing.T) {
	run(t, "operator move", func(t *testing.T, c *testCluster) {
		const group = "$share/g/jobs"
		owner := c.connect(c.claim("a", 1))
		c.mustDo(c.retain("jobs", "r"))
		join := c.subscribe()
		join.Owner, join.Groups = owner, []string{group}
		c.mustDo(join)
		once := c.publish("jobs", "q")
		once.Owner, once.PacketID = owner, 7
		c.mustDo(once)

		from := c.ShardOfQueue(c.queue)
		to := 1 - from
		c.svc.Go(func(ctx context.Context) { c.svc.Leaders.Run(ctx, c.svc.Moves.Lead) })
		result, err := controller.Propose(t.Context(), c.svc.Node, &controller.MovePartitions{
			Reason: image.MoveByOperator, Moves: []controller.PartitionMove{{Topic: c.queue.Topic, To: to}},
		})
		must.OK(t, err)
		must.OK(t, result.Errs[0])
		source, _ := c.svc.Store(from)
		bubble.Eventually(t, func() bool {
			return source.Moves().Of(message.Queue(c.queue)).Phase == rocketcore.Departed
		})

		c.mustDo(once)
		if got, _ := c.scan(Scan{Filter: "#"}); got != "jobs=r" || c.values() != "rq" {
			t.Errorf("retained %q, stored %q", got, c.values())
		}
		leased, err := c.Acquire(t.Context(), &Acquisition{Group: group, Queue: c.queue, Holder: 1, Records: 10})
		if err != nil || !slices.Equal(leased.Offsets, []message.Offset{1}) {
			t.Errorf("leased %v, %v", leased.Offsets, err)
		}
		for prefix, want := range map[string][2]int{ // in the source and the target
			records.MQTTRetained: {0, 1}, records.MQTTOnce: {0, 1}, records.MQTTStart: {0, 0},
			records.MQTTShare: {1, 1}, records.MQTTMember: {1, 1},
		} {
			if got := [2]int{c.count(from, prefix), c.count(to, prefix)}; got != want {
				t.Errorf("%s: %v records, want %v", prefix, got, want)
			}
		}
		c.mustDo(Op{Kind: Leave, Owner: owner, Groups: []string{group}})
		if n := c.count(to, records.MQTTShare) + c.count(to, records.MQTTMember); n > 0 {
			t.Errorf("%d records outlive the last member", n)
		}
	})
}

func TestLeaderReloadsAfterSlotChange(t *testing.T) {
	run(t, "close and open", func(t *testing.T, c *testCluster) {
		first := c.connect(c.claim("a", 1))
		store, _ := c.svc.Store(c.ShardOf("a"))
		for _, action := range []rocketcore.SlotAction{rocketcore.CloseSlots, rocketcore.OpenSlots} {
			change := &rocketcore.SlotChange{Action: action, Count: 1, Slots: []rocketcore.SlotEpoch{{Epoch: 1}}}
			must.OK(t, store.Slots().Change(t.Context(), change))
		}
		takeover := c.claim("a", 2)
		takeover.Evict = first.Epoch
		if second := c.connect(takeover); second.ID != first.ID || second.Epoch>>epochBits <= first.Epoch>>epochBits {
			t.Errorf("owner %+v after %+v", second, first)
		}
	})
}

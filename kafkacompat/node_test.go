package kafkacompat

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/quota"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/env"
)

// testNode is a node whose metadata quorum is a mutex around the pure controller. Its single shard has no store unless
// a test sets one.
type testNode struct {
	t     testing.TB
	mu    sync.Mutex // serializes commands
	image atomic.Pointer[image.Image]
	next  chan struct{} // closed by the next image change; guarded by mu
	ids   atomic.Uint32 // number of ids generated
	store atomic.Pointer[rocketcore.Store]
	opens func(*image.Topic) // called with each new topic before CreateTopics returns

	missed atomic.Pointer[controller.Command] // a committed command that is applied here only by the next Barrier

	diskFull atomic.Bool // the store rejects writes
	largest  int32       // upper limit of a topic's max.message.bytes; 0: none
}

const testListener = "PLAINTEXT"

// setup holds the options of a front and of its service layer. A zero field selects its default.
type setup struct {
	Options
	Topics       image.Settings
	DelayLevels  message.DelayLevels
	Groups       group.Options
	Transactions txn.Options
	Nodes        func(image.ShardID) group.Nodes
	Authorizer   *authorizer.Authorizer
	Quotas       *quota.Limits
	Logger       *slog.Logger
	Now          func() time.Time
}

// open starts the service layer on a node, with a Kafka front as its only front. closeFront stops both.
func (s setup) open(t testing.TB, n *testNode) *Front {
	t.Helper()
	o := env.DefaultOptions()
	o.Topics, o.Groups, o.KafkaTransactions = cmp.Or(s.Topics, image.DefaultSettings()), s.Groups, s.Transactions
	if s.DelayLevels != nil {
		o.DelayLevels = s.DelayLevels
	}
	svc, err := service.New(service.Config{
		Config:  env.Config{Node: n, Log: s.Logger, Now: s.Now},
		Access:  access.Config{Authorizer: s.Authorizer, Quotas: s.Quotas},
		Options: o,
	})
	must.OK(t, err)
	svc.Coordinators.SetClients(s.Nodes)
	svc.Start()
	f, err := New(svc, n, s.Options)
	must.OK(t, err)
	return f
}

func closeFront(f *Front) {
	f.Close()
	f.svc.Close()
}

// newTestNode creates a single-node cluster that advertises port.
func newTestNode(t testing.TB, port int) *testNode {
	return newOldTestNode(t, port, controller.FeatureLevel)
}

// newOldTestNode is newTestNode at the given feature level.
func newOldTestNode(t testing.TB, port int, level int32) *testNode {
	n := &testNode{t: t, next: make(chan struct{})}
	n.image.Store(&image.Image{})
	n.decide(&controller.Bootstrap{ClusterID: "a-test-cluster", FeatureLevel: level, Slots: 8,
		Shards: []controller.NewShard{{UID: n.id(), Name: "broker-a", Replicas: []image.NodeID{1}}}})
	incarnation := n.id()
	n.decide(&controller.RegisterNode{ClusterID: "a-test-cluster", Node: 1, Incarnation: incarnation, Directory: n.id(),
		Listeners: []image.Listener{{Name: testListener, Protocol: "PLAINTEXT", Host: "127.0.0.1", Port: port}}})
	n.decide(&controller.FenceNode{Node: 1, Incarnation: incarnation, Fenced: false})
	n.decide(&controller.ReportLeader{Shard: 0, Node: 1, Term: 1})
	return n
}

// id returns deterministic ids.
func (n *testNode) id() image.UUID {
	count := n.ids.Add(1)
	return image.UUID{byte(count), 0xd0, 0x01, byte(count >> 8)}
}

// decide applies a command as the metadata log would.
func (n *testNode) decide(cmd controller.Command) any {
	n.mu.Lock()
	defer n.mu.Unlock()
	img := n.image.Load()
	records, result := controller.Decide(img, cmd, 1_700_000_000_000)
	if _, rejected := result.(error); rejected {
		return result
	}
	next, err := img.Apply(records...)
	if err != nil {
		n.t.Fatalf("%T: %v", cmd, err)
	}
	n.image.Store(next.At(img.Version() + 1))
	close(n.next)
	n.next = make(chan struct{})
	return result
}

func (n *testNode) ID() image.NodeID    { return 1 }
func (n *testNode) Image() *image.Image { return n.image.Load() }

func (n *testNode) Barrier(ctx context.Context) error {
	if missed := n.missed.Swap(nil); missed != nil {
		n.decide(*missed)
	}
	return ctx.Err()
}

func (n *testNode) Changed(after uint64) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Image().Version() > after {
		done := make(chan struct{})
		close(done)
		return done
	}
	return n.next
}

func (n *testNode) Store(image.ShardID) (*rocketcore.Store, bool) {
	store := n.store.Load()
	return store, store != nil
}

func (n *testNode) Propose(ctx context.Context, cmd controller.Command) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	switch cmd := cmd.(type) {
	case *controller.CreateTopics:
		for i := range cmd.Topics {
			cmd.Topics[i].ID = n.id()
		}
		cmd.Defaults.MaxMessageBytes = n.largest
	case *controller.AlterTopicConfigs:
		cmd.Defaults.MaxMessageBytes = n.largest
	}
	result := n.decide(cmd)
	switch cmd := cmd.(type) {
	case *controller.CreateTopics:
		for _, t := range result.(*controller.CreateTopicsResult).Topics {
			n.open(t.Name, t.Err == nil && !cmd.ValidateOnly)
		}
	case *controller.GrowTopics:
		for _, t := range result.(*controller.GrowTopicsResult).Topics {
			n.open(t.Name, t.Err == nil && !cmd.ValidateOnly)
		}
	}
	if err, rejected := result.(error); rejected {
		return nil, err
	}
	return result, nil
}

// open opens a topic's queues if the node has a store.
func (n *testNode) open(name string, changed bool) {
	if topic, ok := n.Image().Topic(name); ok && n.opens != nil && changed {
		n.opens(topic)
	}
}

func (n *testNode) Quorum() Quorum {
	return Quorum{
		Leader: 1, Epoch: 4, HighWatermark: 10,
		Voters: []QuorumMember{{Node: 1, LogEnd: 11, LastFetch: 5, LastCaughtUp: 6}},
	}
}

func (n *testNode) Unfit() bool { return false }

func (n *testNode) LogDirs() []LogDir {
	dir := LogDir{Path: "/data", Free: 1 << 30, Total: 4 << 30}
	for s := range n.Image().Shards() {
		dir.Shards = append(dir.Shards, s.ID)
	}
	return []LogDir{dir}
}

func (n *testNode) AllocateProducerIDs(context.Context) (int64, int, error) {
	node, _ := n.Image().Node(1)
	ids := n.decide(&controller.AllocateProducerIDs{Node: 1, Incarnation: node.Incarnation}).(*controller.ProducerIDs)
	return ids.First, ids.Count, nil
}

// create creates a topic directly, without a client request.
func (n *testNode) create(name string, queues int32, configs ...string) *image.Topic {
	n.t.Helper()
	topic := controller.NewTopic{Name: name, Queues: queues, Replicas: -1, Internal: image.GroupTopic(name)}
	for i := 0; i < len(configs); i += 2 {
		topic.Configs = append(topic.Configs, controller.Config{Name: configs[i], Value: &configs[i+1]})
	}
	result, _ := controller.Propose(context.Background(),
		n, &controller.CreateTopics{Topics: []controller.NewTopic{topic}})
	if err := result.Topics[0].Err; err != nil {
		n.t.Fatal(err)
	}
	t, _ := n.Image().Topic(name)
	return t
}

// testServer is a listener served by a front.
type testServer struct {
	*wire.Listener
	node  *testNode
	front *Front
	log   *logtext.Text

	dialing   sync.Mutex             // serializes dialAs
	principal atomic.Pointer[string] // principal of the next connection; nil: the default
	accepted  chan struct{}          // receives a value once the connection has its principal
}

// openServer serves a front on 127.0.0.1 until the test ends.
func openServer(t testing.TB, o setup) *testServer {
	t.Helper()
	d := &testServer{log: &logtext.Text{}, accepted: make(chan struct{}, 1)}
	log := slog.New(slog.NewTextHandler(d.log, nil))
	o.Logger = log
	var err error
	if d.Listener, err = wire.Listen("127.0.0.1:0",
		wire.Options{Name: testListener, Protocol: wire.Kafka, Logger: log}); err != nil {
		t.Fatal(err)
	}
	d.node = newTestNode(t, d.Port())
	d.front = o.open(t, d.node)
	served := make(chan error, 1)
	go func() {
		served <- d.Serve(func(c *wire.Conn) error {
			if principal := d.principal.Swap(nil); principal != nil {
				c.SetPrincipal(*principal)
				d.accepted <- struct{}{}
			}
			return d.front.Serve(c)
		})
	}()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		if err := d.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("serve: %v", err)
		}
		closeFront(d.front)
	})
	return d
}

func (d *testServer) dial(t testing.TB) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", d.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func send(t testing.TB, c net.Conn, request kmsg.Request, version int16) {
	t.Helper()
	request.SetVersion(version)
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("tester"))
	if _, err := c.Write(formatter.AppendRequest(nil, request, 7)); err != nil {
		t.Fatal(err)
	}
}

// receive reads a response of the given type and version.
func receive[R kmsg.Response](t testing.TB, c net.Conn, version int16, response R) R {
	t.Helper()
	var head [8]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		t.Fatal(err)
	}
	body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	if _, err := io.ReadFull(c, body); err != nil {
		t.Fatal(err)
	}
	response.SetVersion(version)
	if response.IsFlexible() && response.Key() != int16(kmsg.ApiVersions) {
		body = body[1:]
	}
	if err := response.ReadFrom(body); err != nil {
		t.Fatal(err)
	}
	return response
}

func ptr[T any](v T) *T { return &v }

package rocketcompat

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"path"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	rocketclient "github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcompat/clients"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/rocketcompat/translate"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

// testNode is one node with metadata, one shard, the service layer, and the RocketMQ front behind two listeners. It
// has no Kafka front.
type testNode struct {
	t         testing.TB
	meta      *kraft.Node
	store     *rocketcore.Store
	service   *service.Service
	clients   *clients.Registry
	front     *Front
	server    *remoting.Server
	listeners []*wire.Listener // ROCKETMQ and NAMESRV
	served    chan error
	closed    bool

	authorizer *authorizer.Authorizer            // disabled by default
	principals atomic.Pointer[map[string]string] // principals of new connections, by listener; nil: unchanged
}

// openNode opens a node on a new or previously used file system. The node is closed when the test ends.
func openNode(t testing.TB, fs vfs.FS, change func(o *env.Options)) *testNode {
	return openPeer(t, fs, change, nil)
}

// openPeer is openNode for a node that reaches other nodes through a transport.
func openPeer(t testing.TB, fs vfs.FS, change func(o *env.Options), transport rpc.Transport) *testNode {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	n := &testNode{
		t: t, served: make(chan error, 2),
		authorizer: authorizer.New(authorizer.Options{Logger: slog.New(slog.DiscardHandler)}),
	}
	ctx := context.Background()
	var err error
	n.meta, err = kraft.Open(ctx,
		kraft.Config{FS: fs, Dir: "data", NodeID: 1, Logger: log, Options: kraft.Options{ShardName: "broker-a"}})
	must.OK(n.t, err)
	n.openShard(fs, log)
	o := env.DefaultOptions()
	if change != nil {
		change(&o)
	}
	n.service, err = service.New(service.Config{
		Config: env.Config{Node: n, Calls: rpc.New(1, n.Image, transport), Log: log},
		Access: access.Config{Authorizer: n.authorizer}, Options: o,
	})
	must.OK(n.t, err)
	n.clients = clients.New(n.service, nil)
	n.service.Start()
	n.front = New(Config{Service: n.service, Clients: n.clients, Locks: n.service.Coordinators, Host: handler.Host{
		Backups: standalone{}, Elections: standalone{}, Disk: func() handler.DiskSpace { return handler.DiskSpace{} },
		ReleasePort: func(context.Context, int) bool { return false },
	}})
	serving := remoting.DefaultOptions()
	serving.Logger = log
	n.server, err = remoting.NewServer(n.front, serving)
	must.OK(n.t, err)
	var advertised []image.Listener
	for _, name := range []string{"ROCKETMQ", "NAMESRV"} {
		l, err := wire.Listen("127.0.0.1:0", remoting.ListenerOptions(wire.Options{Name: name, Logger: log}))
		must.OK(n.t, err)
		n.listeners = append(n.listeners, l)
		advertised = append(advertised, image.Listener{Name: name, Protocol: name, Host: "127.0.0.1", Port: l.Port()})
		go func() {
			n.served <- l.Serve(func(c *wire.Conn) error {
				if principals := n.principals.Load(); principals != nil {
					c.SetPrincipal((*principals)[name])
				}
				return n.server.Serve(c)
			})
		}()
	}
	must.OK(n.t, n.meta.Register(ctx, advertised))
	must.OK(n.t, n.meta.Show(ctx))
	term, _ := n.store.Leadership()
	must.OK(n.t, n.meta.ReportLeader(ctx, 0, 1, int64(term)))
	t.Cleanup(n.close)
	return n
}

func (n *testNode) openShard(fs vfs.FS, log *slog.Logger) {
	shard, ok := n.meta.Image().Shard(0)
	if !ok {
		n.t.Fatal("the cluster has no shard")
	}
	cfg := rocketcore.Config{
		FS: fs, Dir: path.Join("data", "shards", strconv.Itoa(int(shard.ID))), UID: [16]byte(shard.UID), Replica: 1,
		Logger: log,
	}
	cfg.Bootstrap = append(cfg.Bootstrap, 1)
	cfg.Options.Log.NoMajorityAfter = 100 * time.Millisecond
	cfg.Options.Log.SegmentBytes = 64 << 20 // recovery scans a whole segment
	var err error
	n.store, err = rocketcore.Open(cfg)
	must.OK(n.t, err)
	must.OK(n.t, n.store.Barrier(context.Background()))
	for topic := range n.meta.Image().Topics() {
		must.OK(n.t, n.openQueues(context.Background(), topic))
	}
}

// close stops the node and aborts in-flight requests.
func (n *testNode) close() {
	if n.closed {
		return
	}
	n.closed = true
	cut, cancel := context.WithCancel(context.Background())
	cancel()
	for _, l := range n.listeners {
		_ = l.Close(cut) // the abort is intended
	}
	for range n.listeners {
		if err := <-n.served; err != nil {
			n.t.Error(err)
		}
	}
	n.clients.Close()
	n.service.Close()
	if err := errors.Join(n.store.Close(), n.meta.Close()); err != nil {
		n.t.Error(err)
	}
}

func (n *testNode) broker() string     { return n.listeners[0].Addr().String() }
func (n *testNode) nameServer() string { return n.listeners[1].Addr().String() }

func (n *testNode) ID() image.NodeID                                 { return 1 }
func (n *testNode) Image() *image.Image                              { return n.meta.Image() }
func (n *testNode) Store(id image.ShardID) (*rocketcore.Store, bool) { return n.store, id == 0 }
func (n *testNode) openQueues(ctx context.Context, t *image.Topic) error {
	queues := make([]message.Queue, len(t.Queues))
	for i := range queues {
		queues[i] = message.Queue{Topic: message.TopicID(t.ID), Number: int32(i)}
	}
	return n.store.Queues().Open(ctx, queues)
}

// Propose opens the queues of new topics, as package broker does.
func (n *testNode) Propose(ctx context.Context, cmd controller.Command) (any, error) {
	result, err := n.meta.Propose(ctx, cmd)
	if err != nil {
		return nil, err
	}
	for topic := range n.Image().Topics() {
		if err := n.openQueues(ctx, topic); err != nil {
			return nil, err
		}
	}
	return result, nil
}

func (n *testNode) Barrier(ctx context.Context) error { return n.meta.Barrier(ctx) }

// topic creates a topic with the given number of queues.
func (n *testNode) topic(name string, queues int32) *image.Topic {
	n.t.Helper()
	t, err := controller.EnsureTopic(context.Background(), n,
		controller.NewTopic{Name: name, Queues: queues, Replicas: -1}, image.ByRocketMQ)
	must.OK(n.t, err)
	return t
}

// testClient is a raw remoting client that sends one request at a time. Server-initiated requests are queued in pushed.
type testClient struct {
	t        testing.TB
	conn     net.Conn
	in       *bufio.Reader
	encoding remoting.Encoding
	opaque   int32
	pushed   []*remoting.Command
}

func dial(t testing.TB, address string, encoding remoting.Encoding) *testClient {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	must.OK(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return &testClient{t: t, conn: conn, in: bufio.NewReader(conn), encoding: encoding}
}

// start sends a request and returns its id.
func (c *testClient) start(r *remoting.Command) int32 {
	c.t.Helper()
	c.opaque++
	r.Opaque, r.Encoding = c.opaque, c.encoding
	b, err := remoting.AppendFrame(nil, r)
	must.OK(c.t, err)
	if _, err := c.conn.Write(append(b, r.Body...)); err != nil {
		c.t.Fatal(err)
	}
	return r.Opaque
}

// reply responds to a server-initiated request.
func (c *testClient) reply(response *remoting.Command) {
	c.t.Helper()
	response.Encoding = c.encoding
	b, err := remoting.AppendFrame(nil, response)
	must.OK(c.t, err)
	if _, err := c.conn.Write(append(b, response.Body...)); err != nil {
		c.t.Fatal(err)
	}
}

// next reads one command.
func (c *testClient) next() *remoting.Command {
	c.t.Helper()
	command, err := rocketclient.ReadCommand(c.in)
	must.OK(c.t, err)
	return command
}

// await reads until the response to a request arrives.
func (c *testClient) await(opaque int32) *remoting.Command {
	c.t.Helper()
	for {
		command := c.next()
		switch {
		case !command.IsResponse():
			c.pushed = append(c.pushed, command)
		case command.Opaque == opaque:
			if command.Encoding != c.encoding {
				c.t.Errorf("response in encoding %d to a request in %d", command.Encoding, c.encoding)
			}
			return command
		default:
			c.t.Errorf("response to request %d, want %d", command.Opaque, opaque)
		}
	}
}

func (c *testClient) call(r *remoting.Command) *remoting.Command {
	c.t.Helper()
	return c.await(c.start(r))
}

// awaitPush waits for the server's next request.
func (c *testClient) awaitPush() *remoting.Command {
	c.t.Helper()
	if len(c.pushed) == 0 {
		command := c.next()
		if command.IsResponse() {
			c.t.Fatalf("got a response, want a request: %+v", command)
		}
		c.pushed = append(c.pushed, command)
	}
	first := c.pushed[0]
	c.pushed = c.pushed[1:]
	return first
}

func wantCode(t testing.TB, response *remoting.Command, want remoting.ResponseCode) {
	t.Helper()
	if got := remoting.ResponseCode(response.Code); got != want {
		t.Fatalf("response is %v %q, want %v", got, response.Remark, want)
	}
}

func field(t testing.TB, c *remoting.Command, name string) string {
	t.Helper()
	value, ok := c.Fields.Get(name)
	if !ok {
		t.Fatalf("response has no field %q: %+v", name, c.Fields)
	}
	return value
}

func number(t testing.TB, c *remoting.Command, name string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(field(t, c, name), 10, 64)
	must.OK(t, err)
	return n
}

// sendV2 is a send request with short names.
func sendV2(topic string, queue int32, body, properties string) *remoting.Command {
	r := remoting.NewRequest(remoting.SendMessageV2).Field("a", "pg").Field("b", topic).Field("c", "TBW102").
		Field("d", "4").
		IntField("e", int64(queue)).Field("f", "0").Field("g", "1700000000000").Field("h", "7").Field("i", properties).
		Field("j", "0").Field("k", "false").Field("l", "0").Field("m", "false").Field("n", "broker-a")
	r.Body = []byte(body)
	return r
}

// pullRequest builds a non-blocking pull that carries its subscription. changes override its fields.
func pullRequest(topic string, queue int32, offset int64, changes ...remoting.Field) *remoting.Command {
	fields := remoting.Fields{
		{Name: "consumerGroup", Value: "cg"}, {Name: "topic", Value: topic},
		{Name: "queueId", Value: strconv.Itoa(int(queue))},
		{Name: "queueOffset", Value: strconv.FormatInt(offset, 10)}, {Name: "maxMsgNums", Value: "32"},
		{Name: "sysFlag", Value: "4"},
		{Name: "commitOffset", Value: "0"}, {Name: "suspendTimeoutMillis", Value: "15000"},
		{Name: "subVersion", Value: "0"},
		{Name: "subscription", Value: "*"}, {Name: "bname", Value: "broker-a"},
	}
	r := remoting.NewRequest(remoting.PullMessage)
	r.Fields = append(fields, changes...) // the last duplicate wins
	return r
}

// messages decodes the body of a pull response.
func messages(t testing.TB, response *remoting.Command) []remoting.Message {
	t.Helper()
	var list []remoting.Message
	for body := response.Body; len(body) > 0; {
		m, rest, err := remoting.DecodeMessage(body)
		must.OK(t, err)
		list = append(list, m)
		body = rest
	}
	return list
}

// property looks up a property in an encoded list.
func property(encoded, name string) string {
	for n, v := range rocketfmt.Properties(encoded) {
		if n == name {
			return v
		}
	}
	return ""
}

func hostOf(t testing.TB, conn net.Conn) netip.AddrPort {
	t.Helper()
	host, err := netip.ParseAddrPort(conn.LocalAddr().String())
	must.OK(t, err)
	return host
}

func (n *testNode) Changed(after uint64) <-chan struct{} { return n.meta.Changed(after) }

func (n *testNode) AllocateProducerIDs(ctx context.Context) (int64, int, error) {
	return n.meta.AllocateProducerIDs(ctx)
}

// standalone is the host of a node without backups and other replicas.
type standalone struct{}

var errStandalone = errors.New("this is a standalone node")

func (standalone) QuorumLeader() image.NodeID { return 1 }
func (standalone) OfferBackup(context.Context, time.Duration) ([]byte, error) {
	return nil, errStandalone
}

func (standalone) Elect(context.Context, *image.Shard, image.Replica) (int64, error) {
	return 0, errStandalone
}

func (standalone) ReadBackup(context.Context, string, string, string, int64, int) ([]byte, error) {
	return nil, errStandalone
}

// unauthorized distinguishes an authorization failure from other errors with the same code.
func unauthorized(code remoting.ResponseCode, remark string) bool {
	return fault.KindOf(translate.Error(&remoting.Command{Code: int32(code), Remark: remark})) == fault.Unauthorized
}

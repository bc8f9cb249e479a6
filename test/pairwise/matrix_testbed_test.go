package pairwise

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/admin/httpapi"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

var matrixLogs = flag.Bool("matrix.logs", false, "print the logs of the nodes")

// listenerOffsets has the port of each listener within a node's range. Shards use the ports after ROCKETMQ.
var listenerOffsets = map[string]int{
	"PLAINTEXT": 0, "SASL_PLAINTEXT": 1, "HTTP": 2, "GRPC": 3, "MQTT": 4, "SASL_MQTT": 5, "CONTROLLER": 6,
	"ROCKETMQ": 20,
}

// testbed is the cluster that some cells share. Each cell has its own topic, group and user.
type testbed struct {
	t       *testing.T
	ctx     context.Context
	network memnet.Network
	nodes   []*testNode
	source  *testNode // of the topics that are mirrored into the cluster; nil if no cell needs it

	lastNode atomic.Int32
	// slotMoves lets one cell at a time move a coordinator, because groups share slots.
	slotMoves chan struct{}
}

func newTestbed(t *testing.T, cells []*cell) *testbed {
	b := &testbed{t: t, ctx: t.Context(), slotMoves: make(chan struct{}, 1)}
	var rules, voters []string
	authenticated, mirrored := false, false
	for _, c := range cells {
		if c.kind.followsName {
			rules = append(rules, c.topic()+"/#="+c.topic())
		}
		authenticated = authenticated || c.action.authenticated
		mirrored = mirrored || c.action.mirrored
	}
	mqttRules := "mqtt.topic.rules=" + strings.Join(rules, ",")
	for id := 1; id <= 3; id++ {
		n := b.newNode(mqttRules, "node.id="+itoa(id), "authenticationEnabled="+strconv.FormatBool(authenticated))
		voters = append(voters, itoa(id)+"@"+n.address("CONTROLLER"))
		b.nodes = append(b.nodes, n)
	}
	bucket := new(objectstore.Fault)
	for _, n := range b.nodes {
		n.voters, n.bucket = strings.Join(voters, ","), bucket
	}
	all := b.nodes
	if mirrored {
		b.source = b.newNode(mqttRules, "shards.per.node=2")
		all = append(all[:len(all):len(all)], b.source)
	}
	t.Cleanup(func() {
		var stopping errgroup.Group
		for _, n := range all {
			stopping.Go(n.stop)
		}
		must.OK(t, stopping.Wait())
		bubble.Sleep(time.Minute) // closed connections linger
	})
	var starting errgroup.Group
	for _, n := range all {
		starting.Go(func() error { return n.start(&b.network) })
	}
	must.OK(t, starting.Wait())
	bubble.Sleep(15 * time.Second) // shards elect their preferred leaders
	return b
}

// testNode is a node of the cluster under test, or a cluster of one at the other end of a mirror.
type testNode struct {
	bed      *testbed
	number   int
	settings []string // NAME=VALUE
	voters   string
	bucket   *objectstore.Fault
	disk     vfs.FS
	broker   *broker.Broker
}

func (b *testbed) newNode(settings ...string) *testNode {
	return &testNode{bed: b, number: int(b.lastNode.Add(1)), settings: settings, disk: vfs.NewMemory()}
}

func (n *testNode) port(listener string) int       { return 1000 + 100*n.number + listenerOffsets[listener] }
func (n *testNode) address(listener string) string { return "127.0.0.1:" + itoa(n.port(listener)) }

func (n *testNode) start(network config.Network) error {
	var listeners []string
	for _, name := range slices.Sorted(maps.Keys(listenerOffsets)) {
		if name != "CONTROLLER" || n.voters != "" {
			listeners = append(listeners, name+"://"+n.address(name))
		}
	}
	settings := []string{
		"listeners=" + strings.Join(listeners, ","), "shards.per.node=1", "http.api.access=local",
		"sasl.enabled.mechanisms=PLAIN", "rocketmq.password.key.file=key", "balancer.enable=false",
		"auto.create.topics.enable=false", "rocketmq.auto.create.topics.enable=false",
		"log.retention.check.interval.ms=10000",
	}
	if n.voters != "" {
		settings = append(settings, "controller.quorum.voters="+n.voters)
	}
	values := map[string]string{}
	for _, s := range append(settings, n.settings...) {
		name, value, _ := strings.Cut(s, "=")
		values[name] = value
	}
	var given []config.GivenSetting
	for name, value := range values {
		given = append(given, config.GivenSetting{Name: name, Value: value, Source: "the test"})
	}
	o, err := config.MergeSettings(given)
	if err != nil {
		return err
	}
	if err := vfs.WriteFile(n.disk, "key", []byte("a key of at least sixteen bytes\n")); err != nil {
		return err
	}
	o.FS, o.Network, o.DataDir, o.DrainTimeout = n.disk, network, "data", time.Second
	o.Storage.SegmentBytes, o.Topics.MaxMessageBytes, o.MemoryBytes = 3<<20, 64<<10, 256<<20
	if n.bucket != nil {
		o.Remote.Enable, o.Remote.Store, o.Remote.Interval = true, n.bucket, 5*time.Second
	}
	o.Logger = slog.New(slog.DiscardHandler)
	if *matrixLogs {
		o.Logger = slog.New(slog.NewTextHandler(n.bed.t.Output(), nil)).With("on", n.number)
	}
	n.broker, err = broker.Open(n.bed.ctx, o, httpapi.New)
	return err
}

func (n *testNode) stop() error {
	if n.broker == nil {
		return nil
	}
	err := n.broker.Close()
	n.broker = nil
	return err
}

// apiError is an error response of the HTTP API.
type apiError struct {
	status int
	body   string
}

func (e *apiError) Error() string { return fmt.Sprint(e.status, " ", strings.TrimSpace(e.body)) }

// api sends "METHOD path [body]" to the HTTP API, and decodes the response into out unless that is nil.
func (n *testNode) api(request string, out any) error {
	body, err := n.rawAPI(request)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(body, out)
}

func (n *testNode) rawAPI(request string) ([]byte, error) {
	words := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(n.bed.ctx, words[0], "http://"+n.address("HTTP")+"/api/v1"+words[1],
		strings.NewReader(words[2]))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	transport := &http.Transport{
		DialContext: n.bed.network.DialContext, DisableKeepAlives: true, DisableCompression: true,
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // read-only
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = &apiError{response.StatusCode, string(body)}
	}
	return body, err
}

// link is the network of one process. Taking it down closes the connections that the process has opened.
type link struct {
	*memnet.Network
	mu    sync.Mutex
	down  bool
	conns []net.Conn
}

func (l *link) Dial(ctx context.Context, address string) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ENETUNREACH}
	}
	c, err := l.Network.Dial(ctx, address)
	if err == nil {
		l.conns = append(l.conns, c)
	}
	return c, err
}

func (l *link) setDown(down bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = down
	if down {
		for _, c := range l.conns {
			_ = c.Close() // closing a pipe cannot fail
		}
		l.conns = nil
	}
}

func itoa(n int) string { return strconv.Itoa(n) }

package mqtt

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/admin/httpapi"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	rocket "github.com/duolog/duolog/protocol/remoting/client"
)

// ports has the listeners of the first node. Each further node adds 100.
var ports = map[string]int{
	"PLAINTEXT": 1000, "ROCKETMQ": 2000, "HTTP": 3000, "CONTROLLER": 4000, "MQTT": 5000, "SASL_MQTT": 5001,
	"MQTT_WS": 5002, "MQTT_SSL": 5003, "SASL_MQTT_WSS": 5004,
}

func address(listener string, node int) string {
	return fmt.Sprint("127.0.0.1:", ports[listener]+100*node)
}

// cluster runs whole nodes on an in-memory network, in virtual time.
type cluster struct {
	memnet.Network
	t         *testing.T
	nodes     []*node
	listeners []string
	settings  []string
	files     map[string]string // on the disk of every node
	log       logtext.Text
}

type node struct {
	broker *broker.Broker // nil while the node is down
	disk   *vfs.Fault
	link   *link
}

// run runs a test on a new cluster. Settings have the form NAME=VALUE.
func run(t *testing.T, nodes int, settings []string, test func(*cluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, nodes, settings)
		c.startAll()
		test(c)
	})
}

func newCluster(t *testing.T, nodes int, settings []string) *cluster {
	c := &cluster{
		t: t, settings: settings, listeners: []string{"PLAINTEXT", "ROCKETMQ", "HTTP", "MQTT", "SASL_MQTT", "MQTT_WS"},
	}
	for i := range nodes {
		c.nodes = append(c.nodes, &node{disk: vfs.NewFault(uint64(i))})
	}
	t.Cleanup(func() {
		var stopping sync.WaitGroup
		for i := range c.nodes {
			stopping.Go(func() { c.stop(i) })
		}
		stopping.Wait()
		if t.Failed() {
			t.Log(c.log.String())
		}
		bubble.Sleep(time.Minute) // closed connections linger
	})
	return c
}

func (c *cluster) startAll() {
	var starting errgroup.Group
	for i := range c.nodes {
		starting.Go(func() error { return c.start(i) })
	}
	must.OK(c.t, starting.Wait())
	bubble.Sleep(5 * time.Second) // shards elect their leaders
}

func (c *cluster) start(i int) error {
	n := c.nodes[i]
	var listeners, voters []string
	for _, name := range c.listeners {
		listeners = append(listeners, name+"://"+address(name, i))
	}
	settings := []string{fmt.Sprint("node.id=", i+1), "shards.per.node=1", "http.api.access=local"}
	if len(c.nodes) > 1 {
		for other := range c.nodes {
			voters = append(voters, fmt.Sprint(other+1, "@", address("CONTROLLER", other)))
		}
		listeners = append(listeners, "CONTROLLER://"+address("CONTROLLER", i))
		settings = append(settings, "controller.quorum.voters="+strings.Join(voters, ","))
	}
	var given []config.GivenSetting
	for _, s := range append(append(settings, "listeners="+strings.Join(listeners, ",")), c.settings...) {
		name, value, _ := strings.Cut(s, "=")
		given = append(given, config.GivenSetting{Name: name, Value: value, Source: "the test"})
	}
	o, err := config.MergeSettings(given)
	if err != nil {
		return err
	}
	for name, content := range c.files {
		if err := vfs.WriteFile(n.disk, name, []byte(content)); err != nil {
			return err
		}
	}
	n.link = &link{Network: &c.Network}
	o.FS, o.Network, o.DataDir, o.DrainTimeout = n.disk, n.link, "data", time.Second
	o.Storage.SegmentBytes, o.Topics.MaxMessageBytes, o.MemoryBytes = 3<<20, 64<<10, 64<<20
	o.Logger = slog.New(slog.NewTextHandler(&c.log, nil)).With("on", i+1)
	n.broker, err = broker.Open(c.t.Context(), o, httpapi.New)
	return err
}

func (c *cluster) stop(i int) {
	if n := c.nodes[i]; n.broker != nil {
		if err := n.broker.Close(); err != nil {
			c.t.Error(err)
		}
		n.broker, n.disk = nil, n.disk.Reboot(vfs.ProcessCrash)
	}
}

// crash cuts a node's power: it sends nothing more, and its disk loses all unsynced data.
func (c *cluster) crash(i int) {
	n := c.nodes[i]
	n.disk.Crash()
	n.link.cut()
	_ = n.broker.Close() // only stops its goroutines
	n.broker, n.disk = nil, n.disk.Reboot(vfs.DropUnsynced)
}

// link is a node's attachment to the network.
type link struct {
	*memnet.Network
	mu     sync.Mutex
	down   bool
	closed []func() error
}

func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = true
	for _, close := range l.closed {
		_ = close()
	}
}

func (l *link) track(conn net.Conn, err error) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && l.down {
		_ = conn.Close()
	} else if err == nil {
		l.closed = append(l.closed, conn.Close)
	}
	return conn, err
}

func (l *link) Dial(ctx context.Context, address string) (net.Conn, error) {
	return l.track(l.Network.Dial(ctx, address))
}

func (l *link) Listen(address string) (net.Listener, error) {
	socket, err := l.Network.Listen(address)
	return trackedListener{socket, l}, err
}

type trackedListener struct {
	net.Listener
	link *link
}

func (t trackedListener) Accept() (net.Conn, error) { return t.link.track(t.Listener.Accept()) }

// up returns the index of a running node.
func (c *cluster) up() (i int) {
	for c.nodes[i].broker == nil {
		i++
	}
	return i
}

func (c *cluster) kafka(options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(address("PLAINTEXT", c.up())),
		kgo.Dialer(c.DialContext))...)
	must.OK(c.t, err)
	c.t.Cleanup(k.Close)
	return k
}

// records reads count records of a topic, as KEY=VALUE followed by the headers, and fails if it has more.
func (c *cluster) records(topic string, count int) (all []string) {
	c.t.Helper()
	k := c.kafka(kgo.ConsumeTopics(topic))
	for patience := time.Minute; patience > 0; {
		if len(all) >= count {
			patience = time.Second
		}
		ctx, cancel := context.WithTimeout(c.t.Context(), patience)
		for _, r := range k.PollFetches(ctx).Records() {
			text := fmt.Sprintf("%s=%s", r.Key, r.Value)
			for _, h := range r.Headers {
				text += fmt.Sprintf(" %s:%s", h.Key, h.Value)
			}
			all = append(all, text)
		}
		if ctx.Err() != nil {
			patience = 0
		}
		cancel()
	}
	k.Close()
	if len(all) != count {
		c.t.Fatalf("topic %s has %d records, want %d: %.1000q", topic, len(all), count, all)
	}
	return all
}

func (c *cluster) rocket() *rocket.Client {
	r, err := rocket.DialBy(c.t.Context(), c.Dial, address("ROCKETMQ", c.up()))
	must.OK(c.t, err)
	c.t.Cleanup(func() { _ = r.Close() })
	return r
}

// request sends a request of the form "METHOD path [body]" to a node's HTTP listener.
func (c *cluster) request(node int, request string) (status int, body string) {
	words := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(c.t.Context(), words[0], "http://"+address("HTTP", node)+words[1],
		strings.NewReader(words[2]))
	must.OK(c.t, err)
	r.Header.Set("Content-Type", "application/json")
	response, err := (&http.Transport{DialContext: c.DialContext, DisableKeepAlives: true}).RoundTrip(r)
	must.OK(c.t, err)
	defer func() { _ = response.Body.Close() }() // read-only
	content, err := io.ReadAll(response.Body)
	must.OK(c.t, err)
	return response.StatusCode, string(content)
}

// api sends a request to the HTTP API, and checks that the status and body contain all parts. Without parts, it must
// succeed. A part that begins with ! must be absent. All nodes know the result afterwards.
func (c *cluster) api(request string, parts ...string) {
	c.t.Helper()
	status, body := c.request(c.up(), strings.Replace(request, " ", " /api/v1", 1))
	got := fmt.Sprint(status, " ", body)
	if len(parts) == 0 && status >= 300 || slices.ContainsFunc(parts, func(part string) bool {
		part, absent := strings.CutPrefix(part, "!")
		return strings.Contains(got, part) == absent
	}) {
		c.t.Fatalf("%s: %.2000s, want %q", request, got, parts)
	}
	bubble.Sleep(time.Second)
}

func (c *cluster) set(name, value string) {
	c.t.Helper()
	c.api(fmt.Sprintf(`PATCH /settings?allNodes=true {"set":{%q:%q}}`, name, value))
}

func (c *cluster) createTopic(name string, partitions int) {
	c.t.Helper()
	c.api(fmt.Sprintf(`POST /topics {"name":%q,"partitions":%d}`, name, partitions))
}

// metric returns the sum of a series over the running nodes.
func (c *cluster) metric(series string) (sum float64) {
	for i, n := range c.nodes {
		if n.broker == nil {
			continue
		}
		_, page := c.request(i, "GET /metrics")
		if _, rest, ok := strings.Cut(page, "\nduolog_mqtt_"+series+" "); ok {
			var value float64
			_, err := fmt.Sscan(rest, &value)
			must.OK(c.t, err)
			sum += value
		}
	}
	return sum
}

func (c *cluster) expectMetric(series string, want float64) {
	c.t.Helper()
	if got := c.metric(series); got != want {
		c.t.Errorf("duolog_mqtt_%s is %v, want %v", series, got, want)
	}
}

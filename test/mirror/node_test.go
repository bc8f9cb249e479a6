package mirror

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/admin/httpapi"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting/client"
)

var ports = map[string]int{"PLAINTEXT": 1000, "ROCKETMQ": 2000, "HTTP": 3000, "SASL_SSL": 4000, "CONTROLLER": 5000}

// node is a cluster of one node on an in-memory network.
type node struct {
	t        *testing.T
	network  *memnet.Network
	outgoing *faultyNetwork
	number   int
	settings []string // NAME=VALUE
	level    int32    // the initial feature level, or 0
	disk     *vfs.Fault
	broker   *broker.Broker
	log      logtext.Text
}

// pair runs a test with a source and a target, which are not started yet.
func pair(t *testing.T, test func(t *testing.T, source, target *node)) {
	bubble.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		t.Cleanup(func() { bubble.Sleep(time.Minute) }) // closed connections linger
		var nodes [2]*node
		for i := range nodes {
			n := &node{t: t, network: network, number: i, disk: vfs.NewFault(uint64(i))}
			n.outgoing = &faultyNetwork{Network: network}
			nodes[i] = n
			t.Cleanup(func() {
				n.stop()
				if t.Failed() {
					t.Log(n.log.String())
				}
			})
		}
		test(t, nodes[0], nodes[1])
	})
}

// eachProtocol runs a test for both protocols, with running nodes and the topic "orders" at the source.
func eachProtocol(t *testing.T, test func(t *testing.T, source, target *node, protocol string), settings ...string) {
	for _, protocol := range []string{"kafka", "rocketmq"} {
		t.Run(protocol, func(t *testing.T) {
			pair(t, func(t *testing.T, source, target *node) {
				source.start(settings...)
				target.start()
				source.api(`POST /topics {"name":"orders","partitions":1}`)
				test(t, source, target, protocol)
			})
		})
	}
}

func (n *node) address(listener string) string {
	return fmt.Sprint("127.0.0.1:", ports[listener]+100*n.number)
}

func (n *node) listeners(names ...string) string {
	for i, name := range names {
		names[i] = name + "://" + n.address(name)
	}
	return "listeners=" + strings.Join(names, ",")
}

func (n *node) start(settings ...string) {
	must.OK(n.t, n.open(settings...))
	bubble.Sleep(2 * time.Second) // shards elect their leaders
}

func (n *node) open(settings ...string) error {
	n.settings = append(n.settings, settings...)
	values := map[string]string{}
	for _, s := range append([]string{"shards.per.node=2", "http.api.access=local",
		n.listeners("PLAINTEXT", "ROCKETMQ", "HTTP")}, n.settings...) {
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
	o.Cluster.InitialFeatureLevel = n.level
	o.FS, o.Network, o.DataDir, o.DrainTimeout = n.disk, n.outgoing, "data", time.Second
	o.Storage.SegmentBytes, o.Topics.MaxMessageBytes, o.MemoryBytes = 3<<20, 64<<10, 64<<20
	o.Logger = slog.New(slog.NewTextHandler(&n.log, nil))
	n.broker, err = broker.Open(n.t.Context(), o, httpapi.New)
	return err
}

func (n *node) stop() {
	if n.broker != nil {
		must.OK(n.t, n.broker.Close())
		n.broker, n.disk = nil, n.disk.Reboot(vfs.ProcessCrash)
	}
}

func (n *node) file(name, content string) { must.OK(n.t, vfs.WriteFile(n.disk, name, []byte(content))) }

func (n *node) kafka(options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.address("PLAINTEXT")), kgo.Dialer(n.network.DialContext),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	must.OK(n.t, err)
	n.t.Cleanup(k.Close)
	return k
}

func (n *node) admin() *kadm.Client { return kadm.NewClient(n.kafka()) }

// queue returns a RocketMQ client and the first queue of "orders".
func (n *node) queue() (*client.Client, client.Queue) {
	c, err := client.DialBy(n.t.Context(), n.network.Dial, n.address("ROCKETMQ"))
	must.OK(n.t, err)
	n.t.Cleanup(func() { _ = c.Close() })
	queues, err := c.Queues(n.t.Context(), "orders")
	must.OK(n.t, err)
	return c, queues[0]
}

// produce writes each value as its own batch.
func (n *node) produce(topic string, values ...string) {
	n.t.Helper()
	k := n.kafka()
	defer k.Close()
	for _, value := range values {
		must.OK(n.t, k.ProduceSync(n.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
}

// has checks a topic's committed records, given as "OFFSET=VALUE OFFSET=VALUE".
func (n *node) has(topic, want string) {
	n.t.Helper()
	k := n.kafka(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer k.Close()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
	defer cancel()
	var got []string
	for ctx.Err() == nil {
		for _, r := range k.PollFetches(ctx).Records() {
			got = append(got, fmt.Sprintf("%d=%s", r.Offset, r.Value))
		}
	}
	if strings.Join(got, " ") != want {
		n.t.Fatalf("topic %s has %q, want %q", topic, got, want)
	}
}

func (n *node) commit(group string, offset int64) { n.commitIn("orders", group, offset) }

func (n *node) commitIn(topic, group string, offset int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, offset, -1)
	must.OK(n.t, n.admin().CommitAllOffsets(n.t.Context(), group, offsets))
}

func (n *node) isAt(group string, want int64) {
	n.t.Helper()
	offsets, err := n.admin().FetchOffsets(n.t.Context(), group)
	if got := offsets["orders"][0].At; err != nil || got != want {
		n.t.Fatalf("group %s is at offset %d (%v), want %d", group, got, err, want)
	}
}

// api sends "METHOD path [body]" to the HTTP API, and checks that the status and body contain all parts. Without parts,
// it must succeed. A part that begins with ! must be absent.
func (n *node) api(request string, parts ...string) []byte {
	n.t.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(n.t.Context(), words[0], "http://"+n.address("HTTP")+"/api/v1"+words[1],
		strings.NewReader(words[2]))
	must.OK(n.t, err)
	r.Header.Set("Content-Type", "application/json")
	result, err := (&http.Transport{DialContext: n.network.DialContext, DisableKeepAlives: true}).RoundTrip(r)
	must.OK(n.t, err)
	defer func() { _ = result.Body.Close() }() // read-only
	body, err := io.ReadAll(result.Body)
	must.OK(n.t, err)
	got := fmt.Sprintf("%d %s", result.StatusCode, body)
	if len(parts) == 0 && result.StatusCode >= 300 {
		n.t.Fatalf("%.200s: %s", request, got)
	}
	for _, part := range parts {
		if wanted, absent := strings.CutPrefix(part, "!"); strings.Contains(got, wanted) == absent {
			n.t.Fatalf("%.200s: %s\nwant %s", request, got, part)
		}
	}
	return body
}

// request returns the request that creates the mirror "old" of this node, with further members.
func (n *node) request(protocol, members string) string {
	listener := map[string]string{"kafka": "PLAINTEXT", "rocketmq": "ROCKETMQ"}[protocol]
	return fmt.Sprintf(`POST /mirrors {"name":"old","source":{"protocol":%q,"addresses":[%q]}%s}`, protocol,
		n.address(listener), members)
}

// mirror creates the mirror "old", and lets it catch up.
func (n *node) mirror(source *node, protocol string) {
	n.t.Helper()
	n.api(source.request(protocol, ""), `"created":true`)
	settle()
}

// settle waits for two rounds of a mirror's manager.
func settle() { bubble.Sleep(12 * time.Second) }

// status checks the mirror's status like api.
func (n *node) status(parts ...string) {
	n.t.Helper()
	n.api("GET /mirrors/old", parts...)
}

// contents returns the contents of a file, or of all files below a directory.
func (n *node) contents(name string) string {
	content, _ := vfs.ReadFile(n.disk, name, 1<<30) // fails for a directory
	entries, _ := n.disk.List(name)                 // fails for a file
	for _, entry := range entries {
		content = append(content, n.contents(name+"/"+entry)...)
	}
	return string(content)
}

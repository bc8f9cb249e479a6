package system

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

// observation is a diagnostic result and the time since the fault.
type observation struct {
	name  string
	after time.Duration
}

func (s observation) String() string {
	return fmt.Sprintf("after %.1f s: %s", s.after.Seconds(), s.name)
}

// TestOutageDiagnostics checks that the surviving node reports within seconds that writes fail, and why. The test's log
// is the source of the table in docs/cluster.md.
func TestOutageDiagnostics(t *testing.T) {
	t.Parallel()
	// allows for a busy machine and client timeouts on hung nodes; docs/cluster.md has typical times
	const soon = 30 * time.Second
	for _, test := range []struct {
		name   string
		harm   func(c *cluster) error
		writes bool   // writes continue
		cure   string // expected in the first line of doctor
	}{
		{"one of three is killed", func(c *cluster) error {
			c.members[0].node.Kill()
			return nil
		}, true, "start node 1"},
		{"two of three are killed", func(c *cluster) error {
			c.members[0].node.Kill()
			c.members[1].node.Kill()
			return nil
		}, false, "start nodes 1 and 2"},
		{"two of three hang", func(c *cluster) error {
			return errors.Join(c.members[0].node.Pause(), c.members[1].node.Pause())
		}, false, "start nodes 1 and 2"},
		{"the last one is cut off", func(c *cluster) error { return c.net.set(3, true) }, false, "start nodes 1 and 2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			c := startCluster(ctx, t)
			left := c.members[2]
			c.duolog(left, "topic", "create", "orders", "--partitions", "6")
			must.OK(t, left.produceKafka(ctx))
			must.OK(t, left.produceRocketMQ(ctx))
			began := time.Now()
			must.OK(t, test.harm(c))
			// until polls until the probe returns its expected final result.
			until := func(probe func() (string, bool)) observation {
				for {
					text, done := probe()
					if took := time.Since(began); done || took > 2*soon {
						return observation{text, took}
					}
					select {
					case <-time.After(100 * time.Millisecond):
					case <-ctx.Done():
						return observation{"nothing", time.Since(began)}
					}
				}
			}
			var readyz, offline, doctor, kafka, rocketMQ observation
			var probes sync.WaitGroup
			probes.Go(func() {
				readyz = until(func() (string, bool) {
					text := left.get(ctx, "/readyz")
					return text, strings.HasPrefix(text, "503") != test.writes
				})
			})
			probes.Go(func() {
				offline = until(func() (string, bool) {
					found := regexp.MustCompile(`(?m)^kafka_controller_kafkacontroller_offlinepartitionscount (\S+)$`).
						FindStringSubmatch(left.get(ctx, "/metrics"))
					return fmt.Sprint(found[1:]), (found[1] == "0") == test.writes
				})
			})
			probes.Go(func() {
				doctor = until(func() (string, bool) {
					// exits non-zero when it finds a problem
					out, _ := exec.CommandContext(ctx, node.Binary, "doctor", "--bootstrap", left.kafka).Output()
					first, _, _ := strings.Cut(string(out), "\n")
					return first, strings.Contains(first, test.cure)
				})
			})
			probes.Go(func() {
				kafka = until(func() (string, bool) {
					err := left.produceKafka(ctx)
					return fmt.Sprint(err), test.writes && err == nil || errors.Is(err, kerr.NotEnoughReplicas) ||
						errors.Is(err, kerr.NotEnoughReplicasAfterAppend)
				})
			})
			probes.Go(func() {
				rocketMQ = until(func() (string, bool) {
					err := left.produceRocketMQ(ctx)
					return fmt.Sprint(err), test.writes && err == nil ||
						err != nil && strings.Contains(err.Error(), "in-sync replicas not enough")
				})
			})
			probes.Wait()
			for description, s := range map[string]observation{
				"/readyz": readyz, "offline partitions": offline, "doctor": doctor, "a Kafka producer": kafka,
				"a RocketMQ producer": rocketMQ,
			} {
				t.Logf("%s: %s: %v", test.name, description, s)
				if s.after > soon {
					t.Errorf("%s: %s takes %v to return", test.name, description, s.after)
				}
			}
			if test.writes {
				return
			}
			for _, args := range [][]string{{"quorum", "status"}, {"topic", "describe", "orders"}} {
				start := time.Now()
				out, _ := exec.CommandContext(ctx, node.Binary, append(args, "--bootstrap", left.kafka)...).
					CombinedOutput() // quorum status exits non-zero without a leader
				if took := time.Since(start); took > soon || !strings.Contains(string(out), "no leader") &&
					!strings.Contains(string(out), "unavailable for writes") {
					t.Errorf("%v after %v: %s", args, took, out)
				}
			}
			for _, m := range c.members {
				_ = m.node.Resume() // so that it can exit
			}
		})
	}
}

// get returns the status and body of a node's HTTP page.
func (m *member) get(ctx context.Context, page string) string {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.node.HTTP+page, nil)
	if err != nil {
		return err.Error()
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	text, _ := io.ReadAll(response.Body)
	_ = response.Body.Close() // read-only
	return fmt.Sprintf("%d %s", response.StatusCode, strings.TrimSpace(string(text)))
}

// produceKafka writes one record with a new client and returns the first result.
func (m *member) produceKafka(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(m.kafka), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
		kgo.DefaultProduceTopic("orders"))
	if err != nil {
		return err
	}
	defer c.Close()
	return c.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr()
}

// produceRocketMQ sends one message with a new client.
func (m *member) produceRocketMQ(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := client.Dial(ctx, m.node.NameServer)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // no requests are pending
	queues, err := c.Queues(ctx, "orders")
	if err != nil {
		return err
	}
	_, err = c.Send(ctx, queues[0], &client.Outgoing{Body: []byte("x")})
	return err
}

package closing

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/rlog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/manual"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/test/harness/load"
	"github.com/duolog/duolog/test/harness/node"
)

func TestMain(m *testing.M) {
	rlog.SetLogLevel("fatal") // the RocketMQ client is verbose
	node.Main(m)
}

// stepsOf returns the settings and commands in docs/security.md, keyed by code block label.
func stepsOf(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile("../../docs/security.md")
	must.OK(t, err)
	steps := map[string]string{}
	for _, b := range manual.Parse("docs/security.md", string(text)).Blocks {
		if _, step, ok := strings.Cut(b.Kind, " "); ok {
			steps[step] = b.Text
		}
	}
	return steps
}

// members is the cluster size.
const members = 3

// cluster is the cluster being secured, with its workload.
type cluster struct {
	t     *testing.T
	nodes []*node.Node
	load  *load.Workload
}

func startCluster(ctx context.Context, t *testing.T) *cluster {
	t.Helper()
	nodes, err := node.StartCluster(ctx, node.Options{DataDir: t.TempDir()}, members)
	must.OK(t, err)
	c := &cluster{t: t, nodes: nodes}
	t.Cleanup(c.kill)
	of := func(address func(*node.Node) string) (all []string) {
		for _, n := range nodes {
			all = append(all, address(n))
		}
		return all
	}
	c.load, err = load.Start(ctx, load.Config{
		File: filepath.Join(t.ArtifactDir(), "history.log"), Replicas: members, Partitions: 2 * members,
		Pause:       5 * time.Millisecond,
		Kafka:       of(func(n *node.Node) string { return n.Kafka }),
		NameServers: of(func(n *node.Node) string { return n.NameServer }),
		RocketMQ:    of(func(n *node.Node) string { return n.RocketMQ }),
	})
	must.OK(t, err)
	c.awaitWrites(ctx)
	return c
}

func (c *cluster) kill() {
	for _, n := range c.nodes {
		n.Kill()
		if c.t.Failed() {
			c.t.Log(n.Log())
		}
	}
}

// awaitWrites waits until every queue has accepted another write.
func (c *cluster) awaitWrites(ctx context.Context) {
	c.t.Helper()
	_, err := c.load.Await(ctx, c.load.Watch())
	must.OK(c.t, err)
}

// restart restarts a node with changed options.
func (c *cluster) restart(ctx context.Context, i int, change func(o *node.Options)) {
	c.t.Helper()
	must.OK(c.t, c.nodes[i].Stop())
	o := c.nodes[i].Again()
	change(&o)
	n, err := node.Start(ctx, o)
	must.OK(c.t, err)
	c.nodes[i] = n
}

// duolog runs a documented command.
func (c *cluster) duolog(address string, words ...string) string {
	c.t.Helper()
	out, err := exec.Command(node.Binary, append(words, "--bootstrap", address)...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("duolog %s: %v: %s", strings.Join(words, " "), err, out)
	}
	return string(out)
}

// TestSecureOpenCluster enables authentication while clients of both protocols use the cluster. Afterwards only
// authenticated users can connect, and ACLs are enforced.
func TestSecureOpenCluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute)
	defer cancel()
	steps, dir := stepsOf(t), t.TempDir()
	ca, err := authority.New("shop")
	must.OK(t, err)
	certificate, key, err := ca.Issue("node", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	must.OK(t, os.WriteFile(filepath.Join(dir, "node.pem"), []byte(key+certificate), 0o600))
	settings := func(name string, text string) string {
		file := filepath.Join(dir, name+".properties")
		must.OK(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, "=node.pem", "="+filepath.Join(dir, "node.pem"))),
			0o600))
		return file
	}
	c := startCluster(ctx, t)
	secured, err := node.FreeAddresses(members)
	must.OK(t, err)

	open := settings("open", steps["open"])
	for i := range c.nodes {
		c.restart(ctx, i, func(o *node.Options) {
			o.Listeners += ",SASL_SSL://" + secured[i]
			o.Args = append(o.Args, "--config", open)
		})
		c.awaitWrites(ctx)
	}
	passwords := map[string]string{}
	for line := range strings.Lines(steps["users"]) {
		words := strings.Fields(line)[1:]
		out := c.duolog(c.nodes[0].Kafka, append(words, "-o", "json")...)
		if words[0] == "user" {
			var user struct{ User, Password string }
			must.OK(t, json.Unmarshal([]byte(out), &user))
			passwords[user.User] = user.Password
		}
	}
	report, err := c.load.Finish(ctx)
	must.OK(t, err)
	if err := report.Print(t.Output()); err != nil || !report.OK() {
		t.Error("the history is inconsistent", err)
	}

	kept := slices.DeleteFunc(strings.SplitAfter(steps["open"], "\n"), func(line string) bool {
		return strings.HasPrefix(line, "super.users")
	})
	closed := settings("closed", strings.Join(kept, "")+steps["closed"])
	for i := range c.nodes {
		c.restart(ctx, i, func(o *node.Options) {
			o.Listeners = strings.Join(slices.DeleteFunc(strings.Split(o.Listeners, ","), func(l string) bool {
				return !strings.HasPrefix(l, "SASL_SSL") && !strings.HasPrefix(l, "CONTROLLER")
			}), ",")
			o.Args[slices.Index(o.Args, open)] = closed
		})
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca.PEM))
	write := func(user, password string) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(secured...), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
			kgo.AllowAutoTopicCreation(),
			kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()), kgo.RetryTimeout(0),
			kgo.DisableIdempotentWrite(),
			kgo.UnknownTopicRetries(-1)) // the topic is created once the restarted nodes see each other
		must.OK(t, err)
		defer client.Close()
		if err := client.Ping(ctx); err != nil {
			return err
		}
		return client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("paid")}).FirstErr()
	}
	must.OK(t, write("admin", passwords["admin"]))
	if err := write("billing", passwords["billing"]); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("write by a read-only user: %v", err)
	}
	if err := write("admin", "guessed"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("authentication with a wrong password: %v", err)
	}
}

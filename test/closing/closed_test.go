package closing

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/test/harness/node"
)

// secretMark is a substring of every secret that the tests use.
const secretMark = "t0p-s3cret"

const firstPassword, secondPassword = "first-" + secretMark, "second-" + secretMark

// securedCluster requires client authentication on all listeners except the first Kafka listener.
type securedCluster struct {
	cluster
	ctx           context.Context
	dir           string
	ca            *authority.Authority
	logins, https []string     // addresses by node
	log           logtext.Text // combined log of all nodes
}

func startSecured(t *testing.T, count int) *securedCluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	ca, err := authority.New("shop")
	must.OK(t, err)
	free, err := node.FreeAddresses(3 * count)
	must.OK(t, err)
	c := &securedCluster{
		cluster: cluster{t: t}, ctx: ctx, dir: t.TempDir(), ca: ca, logins: free[:count], https: free[count : 2*count],
	}
	trusted := c.file("ca.pem", ca.PEM)
	settings := c.file("server.properties", strings.Join([]string{
		"ssl.keystore.location=" + c.file("node.pem", issue(t, ca, "first", "127.0.0.1", time.Hour)),
		"ssl.truststore.location=" + trusted,
		"ssl.keystore.password=" + secretMark, "ssl.key.password=" + secretMark, "ssl.client.auth=required",
		"ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/",
		"tls.server.need.client.auth=optional", "tls.server.authClient=true", "tls.server.trustCertPath=" + trusted,
		"sasl.enabled.mechanisms=PLAIN", "authenticationEnabled=true",
		"rocketmq.password.key.file=" + c.file("passwords.key", "the key is "+secretMark),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"http.profile.enable=true", "log.level=debug",
	}, "\n"))
	all, err := node.Members(node.Options{DataDir: t.TempDir(), Log: &c.log,
		Args: []string{"--config", settings, "--ssl-truststore-password", secretMark}}, free[2*count:])
	must.OK(t, err)
	for i := range all {
		all[i].Listeners += ",SASL_SSL://" + c.logins[i] + ",HTTPS://" + c.https[i]
	}
	c.nodes, err = node.StartAll(ctx, all)
	must.OK(t, err)
	t.Cleanup(c.kill)
	c.setPassword(firstPassword)
	return c
}

// file replaces a file atomically and returns its path.
func (c *securedCluster) file(name, text string) string {
	path := filepath.Join(c.dir, name)
	must.OK(c.t, errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)))
	return path
}

func issue(t *testing.T, by *authority.Authority, name, host string, lasts time.Duration) string {
	certificate, key, err := by.Issue(name, host, time.Now().Add(lasts))
	must.OK(t, err)
	return key + certificate
}

// until waits for a condition.
func (c *securedCluster) until(description string, holds func() error) {
	c.t.Helper()
	var err error
	for range ticks.Every(c.ctx, 20*time.Millisecond) {
		if err = holds(); err == nil {
			return
		}
	}
	c.t.Fatalf("%s: %v", description, err)
}

// everywhere waits until the call fails on each node with an error containing want, or succeeds if want is "".
func (c *securedCluster) everywhere(description, want string, call func(node int) error) {
	c.t.Helper()
	for i := range c.nodes {
		c.until(description, func() error {
			if err := call(i); !errorMatches(err, want) {
				return fmt.Errorf("node %d returned %v", i+1, err)
			}
			return nil
		})
	}
}

func errorMatches(err error, want string) bool {
	return (err == nil) == (want == "") && strings.Contains(fmt.Sprint(err), want)
}

func (c *securedCluster) tool(words ...string) ([]byte, error) {
	out, err := exec.CommandContext(c.ctx, node.Binary, append(words, "--bootstrap", c.nodes[0].Kafka)...).
		CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return out, err
}

// change retries an idempotent command until the metadata quorum has a leader.
func (c *securedCluster) change(words ...string) {
	c.t.Helper()
	c.until(strings.Join(words, " "), func() error { _, err := c.tool(words...); return err })
}

func (c *securedCluster) setPassword(password string) {
	c.change("user", "add", "alice", "--rocketmq", "--password-file", c.file("password", password))
}

// dialer returns a TLS dialer that presents the given key and certificate, or none for "".
func (c *securedCluster) dialer(own string) *tls.Dialer {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM([]byte(c.ca.PEM))
	if own != "" {
		pair, err := tls.X509KeyPair([]byte(own), []byte(own))
		must.OK(c.t, err)
		config.Certificates = []tls.Certificate{pair}
	}
	return &tls.Dialer{Config: config}
}

// session is a Kafka client connected to one node.
type session struct {
	*kgo.Client
	connections atomic.Int32
}

func (c *securedCluster) logIn(node int, password string) *session {
	s := &session{}
	var err error
	s.Client, err = kgo.NewClient(kgo.SeedBrokers(c.logins[node]),
		kgo.SASL(plain.Auth{User: "alice", Pass: password}.AsMechanism()), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(10*time.Minute), kgo.ConnIdleTimeout(10*time.Minute), kgo.MetadataMaxAge(time.Hour),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			s.connections.Add(1)
			return c.dialer("").DialContext(ctx, network, address)
		}))
	must.OK(c.t, err)
	return s
}

// describe requires Describe on the cluster, like byRemoting and byHTTPS.
func (s *session) describe(ctx context.Context) error {
	response, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, s.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

func (c *securedCluster) byLogin(password string) func(int) error {
	return func(node int) error {
		s := c.logIn(node, password)
		defer s.Close()
		return s.describe(c.ctx)
	}
}

func (c *securedCluster) callRemoting(
	node int, own string, as client.Identity, code remoting.RequestCode,
) (*remoting.Command, error) {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return c.dialer(own).DialContext(ctx, "tcp", address)
	}
	to, err := client.DialAs(c.ctx, dial, as, c.nodes[node].RocketMQ)
	if err != nil {
		return nil, err
	}
	defer func() { _ = to.Close() }()
	return to.Call(c.ctx, remoting.NewRequest(code))
}

func (c *securedCluster) byRemoting(own string, as client.Identity) func(int) error {
	return func(node int) error {
		_, err := c.callRemoting(node, own, as, remoting.AuthListUser)
		return err
	}
}

func (c *securedCluster) bySignature(password string) func(int) error {
	return c.byRemoting("", client.Identity{AccessKey: "alice", Secret: password})
}

func (c *securedCluster) byHTTPS(own string) func(int) error {
	return func(node int) error {
		web := http.Client{
			Transport: &http.Transport{DialTLSContext: c.dialer(own).DialContext, DisableKeepAlives: true},
		}
		response, err := web.Get("https://" + c.https[node] + "/metrics")
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(body))
		}
		return err
	}
}

// TestSecurityChangesApplyToAllNodes checks that ACLs, certificates and passwords change at run time, and that only a
// removed user's connections are closed.
func TestSecurityChangesApplyToAllNodes(t *testing.T) {
	c := startSecured(t, members)
	const denied, failed = "CLUSTER_AUTHORIZATION_FAILED", "SASL_AUTHENTICATION_FAILED"
	c.everywhere("a new user", denied, c.byLogin(firstPassword))
	var open []*session
	for i := range c.nodes {
		open = append(open, c.logIn(i, firstPassword))
		defer open[i].Close()
	}
	bySession, own := func(node int) error {
		return open[node].describe(c.ctx)
	}, issue(t, c.ca, "alice", "alice", time.Hour)
	others := []func(int) error{c.bySignature(firstPassword), c.byRemoting(own, client.Identity{}), c.byHTTPS(own)}
	c.everywhere("no rule", denied, bySession)
	for _, call := range others {
		c.everywhere("no rule", "is not authorized to", call)
	}

	c.change("acl", "add", "alice", "describe", "cluster")
	for _, call := range append(others, bySession) {
		c.everywhere("a new rule", "", call)
	}
	namesake, err := authority.New("shop")
	must.OK(t, err)
	for name, own := range map[string]string{"wrong": issue(t, namesake, "alice", "alice", time.Hour),
		"expired": issue(t, c.ca, "alice", "alice", -time.Hour), "missing": ""} {
		if c.byHTTPS(own)(0) == nil || c.byRemoting(own, client.Identity{})(0) == nil {
			t.Errorf("a client is served whose certificate is %s", name)
		}
	}

	c.file("node.pem",
		issue(t, c.ca, "second", "127.0.0.1", time.Hour)+issue(t, c.ca, "outside", "shop.example", time.Hour))
	for i, n := range c.nodes {
		for _, address := range []string{c.logins[i], c.https[i], n.RocketMQ, n.NameServer, n.GRPC} {
			for host, want := range map[string]string{"127.0.0.1": "second", "shop.example": "outside"} {
				d := c.dialer(own)
				d.Config.ServerName = host
				conn, err := d.DialContext(c.ctx, "tcp", address)
				must.OK(t, err)
				if got := conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName; got != want {
					t.Errorf("%s shows certificate %s for %s, want %s", address, got, host, want)
				}
				_ = conn.Close()
			}
		}
	}

	c.setPassword(secondPassword)
	c.everywhere("the new password", "", c.byLogin(secondPassword))
	c.everywhere("the new secret key", "", c.bySignature(secondPassword))
	c.everywhere("the old password", failed, c.byLogin(firstPassword))
	c.everywhere("the old secret key", "signature verification failed", c.bySignature(firstPassword))
	c.change("acl", "add", "alice", "describe", "cluster", "--deny")
	c.everywhere("a rule that denies", denied, bySession)
	for i, s := range open {
		if n := s.connections.Load(); n != 1 {
			t.Errorf("the client of node %d has needed %d connections", i+1, n)
		}
	}

	c.until("the user is removed", func() error {
		_, removing := c.tool("user", "remove", "alice") // may take effect despite an error
		if users, err := c.tool("user", "list"); err != nil || bytes.Contains(users, []byte("alice")) {
			return fmt.Errorf("%s: %w", users, errors.Join(removing, err))
		}
		return nil
	})
	c.everywhere("a removed user", failed, bySession)
}

package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

func save(t *testing.T, fs vfs.FS, file, text string) {
	t.Helper()
	f, err := fs.Create(file)
	must.OK(t, err)
	if _, err := f.WriteAt([]byte(text), 0); err != nil {
		t.Fatal(err)
	}
	must.OK(t, f.Close())
}

// Clients of all protocols connect with TLS, Kafka clients with mutual TLS, and the node's certificate can be rotated
// at runtime.
func TestClientTLS(t *testing.T) {
	fs := vfs.NewMemory()
	clients, err := authority.New("clients")
	must.OK(t, err)
	save(t, fs, "clients.pem", clients.PEM)
	certificate, key, err := clients.Issue("alice", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	alice, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must.OK(t, err)
	// issue gives the node a certificate from a new CA, and returns a client configuration that trusts the CA.
	issue := func() *tls.Config {
		t.Helper()
		ca, err := authority.New("nodes")
		must.OK(t, err)
		certificate, key, err := ca.Issue("node", "127.0.0.1", time.Now().Add(time.Hour))
		must.OK(t, err)
		_ = fs.Remove("node.pem") // it may not exist
		save(t, fs, "node.pem", key+certificate)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(ca.PEM))
		return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{alice}, ServerName: "127.0.0.1"}
	}
	trusting := issue()
	o := testOptions(fs)
	const local = "127.0.0.1"
	o.Listeners = []config.Listener{
		{Name: "SSL", Protocol: config.Kafka, TLS: true, Host: local},
		{Name: "ROCKETMQ", Protocol: config.RocketMQ, Host: local},
		{Name: "NAMESRV", Protocol: config.NameServer, Host: local},
		{Name: "HTTPS", Protocol: config.HTTP, TLS: true, Host: local, OwnTLS: &config.TLS{Keystore: "node.pem"}},
	}
	o.Security.TLS = config.TLS{Keystore: "node.pem", Truststore: "clients.pem", ClientAuth: config.ClientAuthRequired}
	b := open(t, o)
	address := map[string]string{}
	for _, a := range b.Addresses() {
		address[a.Name] = a.Bound
	}
	kafka := func(trusting *tls.Config) *kgo.Client {
		t.Helper()
		c, err := kgo.NewClient(kgo.SeedBrokers(address["SSL"]), kgo.DialTLSConfig(trusting),
			kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
		must.OK(t, err)
		t.Cleanup(c.Close)
		return c
	}
	old := kafka(trusting)
	must.OK(t, old.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Value: []byte("one")}).FirstErr())
	renewed := issue()
	// on its existing connection
	must.OK(t, old.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Value: []byte("two")}).FirstErr())
	if got := kafka(renewed).PollFetches(testContext(t)).Records(); len(got) == 0 || string(got[0].Value) != "one" {
		t.Errorf("got %v", got)
	}

	web := &http.Client{Transport: &http.Transport{TLSClientConfig: renewed}}
	defer web.CloseIdleConnections()
	response, err := web.Get("https://" + address["HTTPS"] + "/healthz")
	must.OK(t, err)
	text, err := io.ReadAll(response.Body)
	must.OK(t, err)
	must.OK(t, response.Body.Close())
	if !strings.HasPrefix(string(text), "ok") {
		t.Errorf("/healthz says %s", text)
	}

	for name, dial := range map[string]client.Dialer{
		"by TLS": func(ctx context.Context, address string) (net.Conn, error) {
			return (&tls.Dialer{Config: renewed}).DialContext(ctx, "tcp", address)
		},
		"plain": func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	} {
		for _, listener := range []string{"ROCKETMQ", "NAMESRV"} {
			c, err := client.DialBy(t.Context(), dial, address[listener])
			must.OK(t, err)
			if _, err := c.Call(testContext(t), remoting.NewRequest(remoting.GetBrokerClusterInfo)); err != nil {
				t.Errorf("%s at %s: %v", name, listener, err)
			}
			must.OK(t, c.Close())
		}
	}
}

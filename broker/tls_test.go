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

	"github.com/duolog/duolog/internal/certificates"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// PEM is accepted in the forms that editors, shells and configuration files produce.
func TestPEMEncodings(t *testing.T) {
	ca, err := authority.New("nodes")
	must.OK(t, err)
	certificate, key, err := ca.Issue("one", "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	utf16 := func(text string) string {
		return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	}
	for name, saved := range map[string]func(string) string{
		"as it is":           func(text string) string { return text },
		"a byte-order mark":  func(text string) string { return "\xef\xbb\xbf" + text },
		"PowerShell's UTF16": utf16,
		"Windows":            func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") },
		"old Macs":           func(text string) string { return strings.ReplaceAll(text, "\n", "\r") },
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMemory()
			for file, text := range map[string]string{"node.pem": key + certificate, "ca.pem": ca.PEM} {
				save(t, fs, file, saved(text))
			}
			mustSecure(t, &Options{FS: fs, TLS: TLS{Keystore: "node.pem", Truststore: "ca.pem"}})
		})
	}
	for name, line := range map[string]func(string) string{
		"one line":   func(text string) string { return strings.ReplaceAll(text, "\n", " ") },
		"a \\n each": func(text string) string { return strings.ReplaceAll(text, "\n", `\n`) },
	} {
		t.Run(name, func(t *testing.T) {
			mustSecure(t, &Options{TLS: TLS{Key: line(key), Chain: line(certificate), Authorities: line(ca.PEM)}})
		})
	}
}

func save(t *testing.T, fs vfs.FS, file, text string) {
	t.Helper()
	f, err := fs.Create(file)
	must.OK(t, err)
	if _, err := f.WriteAt([]byte(text), 0); err != nil {
		t.Fatal(err)
	}
	must.OK(t, f.Close())
}

func mustSecure(t *testing.T, o *Options) {
	t.Helper()
	if _, err := peer.NewTLS(peer.TLSConfig{Read: func() (certificates.Credentials, error) {
		return o.credentials(&o.TLS)
	}}); err != nil {
		t.Error(err)
	}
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
	config := issue()
	o := testOptions(fs)
	const local = "127.0.0.1"
	o.Listeners = []Listener{
		{Name: "SSL", Protocol: Kafka, TLS: true, Host: local}, {Name: "ROCKETMQ", Protocol: RocketMQ, Host: local},
		{Name: "NAMESRV", Protocol: NameServer, Host: local},
		{Name: "HTTPS", Protocol: HTTP, TLS: true, Host: local, OwnTLS: &TLS{Keystore: "node.pem"}},
	}
	o.TLS = TLS{Keystore: "node.pem", Truststore: "clients.pem", ClientAuth: clientAuthRequired}
	b := open(t, o)
	address := map[string]string{}
	for _, a := range b.Addresses() {
		address[a.Name] = a.Bound
	}
	kafka := func(config *tls.Config) *kgo.Client {
		t.Helper()
		c, err := kgo.NewClient(kgo.SeedBrokers(address["SSL"]), kgo.DialTLSConfig(config),
			kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
		must.OK(t, err)
		t.Cleanup(c.Close)
		return c
	}
	old := kafka(config)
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

package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/embedded"
)

// TestSaramaMutualTLS: sarama produces and consumes over TLS with a client certificate, and is rejected without one.
func TestSaramaMutualTLS(t *testing.T) {
	ca, err := authority.New("shop")
	must.OK(t, err)
	dir := t.TempDir()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca.PEM))
	must.OK(t, os.WriteFile(filepath.Join(dir, "ca.pem"), []byte(ca.PEM), 0o600))
	own := map[string]tls.Certificate{}
	for _, name := range []string{"node", "alice"} {
		certificate, key, err := ca.Issue(name, "127.0.0.1", time.Now().Add(time.Hour))
		must.OK(t, err)
		must.OK(t, os.WriteFile(filepath.Join(dir, name+".pem"), []byte(key+certificate), 0o600))
		own[name], err = tls.X509KeyPair([]byte(certificate), []byte(key))
		must.OK(t, err)
	}
	n := embedded.Open(t, config.Options{
		DataDir:   filepath.Join(dir, "data"),
		Listeners: []config.Listener{{Name: "SSL", Protocol: config.Kafka, TLS: true, Host: "127.0.0.1"}},
		Security: config.SecurityOptions{
			TLS: config.TLS{
				Keystore: filepath.Join(dir, "node.pem"), Truststore: filepath.Join(dir, "ca.pem"),
				ClientAuth: "required",
			},
		},
	})
	connect := func(shown ...tls.Certificate) (sarama.Client, error) {
		cfg := saramaConfig()
		cfg.Net.TLS.Enable, cfg.Net.TLS.Config, cfg.Metadata.Retry.Max = true,
			&tls.Config{RootCAs: roots, Certificates: shown}, 0
		return sarama.NewClient([]string{n.Address("SSL")}, cfg)
	}
	client, err := connect(own["alice"])
	must.OK(t, err)
	defer client.Close()
	producer, err := sarama.NewSyncProducerFromClient(client)
	must.OK(t, err)
	large := strings.Repeat("x", 900_000)
	for _, value := range []string{"one", large} {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder(value)})
		must.OK(t, err)
	}
	must.OK(t, producer.Close())
	if got := readSarama(t, client, "orders", 2); got[0] != "one" || got[1] != large {
		t.Errorf("%d records came, or they have changed", len(got))
	}
	if rejected, err := connect(); err == nil {
		t.Error("a client without a certificate is served")
		_ = rejected.Close()
	}
}

// TestSASLAuthentication: each client authenticates with each mechanism as a cluster user, and fails with a wrong
// password.
func TestSASLAuthentication(t *testing.T) {
	const user, password = "alice", "pencil 世界"
	const mechanisms = "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN"
	n := embedded.Open(t, config.Options{
		Listeners: []config.Listener{
			{Name: "CLIENTS", Protocol: config.Kafka, SASL: true, Host: "127.0.0.1"},
			{
				Name: "SESSIONS", Protocol: config.Kafka, SASL: true, Host: "127.0.0.1",
				OwnLogins: &config.SASLOptions{Mechanisms: mechanisms, Session: 4 * time.Second},
			},
		},
		Security: config.SecurityOptions{Logins: config.SASLOptions{Mechanisms: mechanisms}},
	})
	admin := kadm.NewClient(franz(t, n))
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		altered, err := admin.AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: password}})
		must.OK(t, err)
		must.OK(t, altered.Error())
	}
	address := n.Address("CLIENTS")
	for mechanism, login := range map[string]func(user, password string) sasl.Mechanism{
		"PLAIN":         func(u, p string) sasl.Mechanism { return plain.Auth{User: u, Pass: p}.AsMechanism() },
		"SCRAM-SHA-256": func(u, p string) sasl.Mechanism { return scram.Auth{User: u, Pass: p}.AsSha256Mechanism() },
		"SCRAM-SHA-512": func(u, p string) sasl.Mechanism { return scram.Auth{User: u, Pass: p}.AsSha512Mechanism() },
	} {
		t.Run("franz-go "+mechanism, func(t *testing.T) {
			t.Parallel()
			for _, try := range []struct {
				user, password string
				in             bool
			}{{user, password, true}, {user, "pencil", false}, {"bob", password, false}} {
				c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(login(try.user, try.password)),
					kgo.RetryTimeout(0))
				must.OK(t, err)
				defer c.Close()
				if err := c.Ping(t.Context()); (err == nil) != try.in ||
					!try.in && !errors.Is(err, kerr.SaslAuthenticationFailed) {
					t.Errorf("%s with %q: %v", try.user, try.password, err)
				}
			}
		})
		t.Run("sarama "+mechanism, func(t *testing.T) {
			t.Parallel()
			for _, version := range []int16{sarama.SASLHandshakeV0, sarama.SASLHandshakeV1} {
				cfg := saramaConfig()
				cfg.Net.SASL.Enable, cfg.Net.SASL.Mechanism, cfg.Net.SASL.Version = true,
					sarama.SASLMechanism(mechanism), version
				cfg.Net.SASL.User, cfg.Net.SASL.Password, cfg.Metadata.Retry.Max = user, password, 0
				cfg.ApiVersionsRequest = version != sarama.SASLHandshakeV0
				cfg.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
					return &clients.SaramaSCRAM{Mechanism: mechanism}
				}
				client, err := sarama.NewClient([]string{address}, cfg)
				must.OK(t, err)
				must.OK(t, client.Close())
				cfg.Net.SASL.Password = "pencil"
				if client, err := sarama.NewClient([]string{address}, cfg); err == nil {
					t.Errorf("handshake v%d lets a wrong password in", version)
					_ = client.Close()
				}
			}
		})
	}
	t.Run("sessions", func(t *testing.T) { // franz-go reauthenticates automatically on its existing connection
		t.Parallel()
		var logins renewals
		c, err := kgo.NewClient(kgo.SeedBrokers(n.Address("SESSIONS")), kgo.WithHooks(&logins),
			kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
		must.OK(t, err)
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		for range ticks.Every(ctx, 100*time.Millisecond) {
			// a client that reauthenticates too late gets a new connection; wait for the next session
			if _, err = c.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest()); err == nil && logins.Load() > 1 {
				return
			}
		}
		t.Errorf("no connection has outlived its first session: %v", err)
	})
	t.Run("unauthenticated", func(t *testing.T) {
		t.Parallel()
		c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RetryTimeout(0))
		must.OK(t, err)
		defer c.Close()
		if _, err := kadm.NewClient(c).ListTopics(t.Context()); err == nil {
			t.Error("topics are disclosed to an unauthenticated client")
		}
	})
}

// renewals counts the authentications on a franz-go client's newest connection.
type renewals struct{ atomic.Int32 }

func (r *renewals) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions: // the first request of a connection
		r.Store(0)
	case kmsg.SASLHandshake:
		r.Add(1)
	}
}

func (r *renewals) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { r.Store(0) }

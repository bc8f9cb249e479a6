package certificates

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
)

func newCA(t *testing.T, name string) *authority.Authority {
	t.Helper()
	a, err := authority.New(name)
	must.OK(t, err)
	return a
}

// issued returns node credentials that expire after the given duration.
func issued(t *testing.T, by *authority.Authority, name string, lasts time.Duration) Credentials {
	t.Helper()
	certificate, key, err := by.Issue(name, "127.0.0.1", time.Now().Add(lasts))
	must.OK(t, err)
	return Credentials{
		Key: Text{"node.pem", key, ""}, Chain: Text{"node.pem", certificate, ""},
		Authorities: Text{"ca.pem", by.PEM, ""},
	}
}

func open(c Credentials) (*Store, error) {
	return Open(Config{Read: func() (Credentials, error) {
		return c, nil
	}, For: ServersAndClients, Peers: "other nodes", Logger: slog.New(slog.DiscardHandler)})
}

func TestInvalidCredentials(t *testing.T) {
	ca := newCA(t, "nodes")
	good, other := issued(t, ca, "one", time.Hour), issued(t, ca, "two", time.Hour)
	expired, key, err := ca.Issue("old", "127.0.0.1", time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))
	must.OK(t, err)
	for want, change := range map[string]func(c *Credentials){
		"node.pem was valid until 2026-01-02T03:04:05Z": func(c *Credentials) {
			c.Chain.Text, c.Key.Text = expired, key
		},
		"does not match":          func(c *Credentials) { c.Key = other.Key },
		"keytool -importkeystore": func(c *Credentials) { c.Chain.Text = "\xfe\xed\xfe\xed\x00\x00" },
		"ca.p12 is neither a valid PKCS12 store": func(c *Credentials) {
			c.Authorities = Text{"ca.p12", "\x30\x82\x10\x00", ""}
		},
		"node.p12 is neither a valid PKCS12 store": func(c *Credentials) {
			c.Chain = Text{"node.p12", "\x30\x82\x10\x00", ""}
		},
		"is encrypted; set ssl.key.password": func(c *Credentials) {
			c.Key.Text = strings.ReplaceAll(c.Key.Text, "PRIVATE", "ENCRYPTED PRIVATE")
		},
		"no PEM private key found in node.pem": func(c *Credentials) { c.Key.Text = c.Chain.Text },
		"no PEM certificate found in ca.pem":   func(c *Credentials) { c.Authorities.Text = "" },
	} {
		c := good
		change(&c)
		if _, err := open(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// TestStores reads the formats that keytool and openssl produce: PKCS12 with a password, and encrypted PEM keys.
func TestStores(t *testing.T) {
	ca := newCA(t, "nodes")
	plain := issued(t, ca, "one", time.Hour)
	pair, err := tls.X509KeyPair([]byte(plain.Chain.Text), []byte(plain.Key.Text))
	must.OK(t, err)
	block, _ := pem.Decode([]byte(ca.PEM))
	root, err := x509.ParseCertificate(block.Bytes)
	must.OK(t, err)

	keystore, err := pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, []*x509.Certificate{root}, "secret")
	must.OK(t, err)
	truststore, err := pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{root}, "secret")
	must.OK(t, err)
	stores := Credentials{
		Key: Text{"node.p12", string(keystore), "secret"}, Chain: Text{"node.p12", string(keystore), "secret"},
		Authorities: Text{"ca.p12", string(truststore), "secret"},
	}
	der, err := pkcs8.MarshalPrivateKey(pair.PrivateKey, []byte("secret"), nil)
	must.OK(t, err)
	passphrase := plain
	passphrase.Key.Text, passphrase.Key.Password = string(
		pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: der})), "secret"
	for name, c := range map[string]Credentials{"PKCS12": stores, "a passphrase": passphrase} {
		s, err := open(c)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		now, err := s.Current()
		if err != nil || !bytes.Equal(now.Own.Certificate[0], pair.Certificate[0]) {
			t.Errorf("%s: %v, and another certificate comes first", name, err)
		}
		if _, err := now.Own.Leaf.Verify(x509.VerifyOptions{Roots: now.Roots}); err != nil {
			t.Errorf("%s: its own authority does not know the certificate: %v", name, err)
		}
		for _, wrong := range []*Text{&c.Key, &c.Chain} {
			wrong.Password = "guessed"
		}
		if _, err := open(c); err == nil || !strings.Contains(err.Error(), "wrong password") ||
			strings.Contains(err.Error(), "guessed") {
			t.Errorf("%s, by a wrong password: %v", name, err)
		}
	}
}

// TestExpiredCertificates checks that a client-facing server keeps serving an expired certificate, for clients that do
// not verify it, and does not replace it with another expired one.
func TestExpiredCertificates(t *testing.T) {
	ca := newCA(t, "nodes")
	now := issued(t, ca, "old", -time.Hour)
	var log bytes.Buffer
	s, err := Open(Config{
		Read: func() (Credentials, error) {
			return now, nil
		}, For: Servers, Peers: "clients", AllowExpired: true, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	must.OK(t, err)
	for range 3 {
		if _, err := s.Current(); err != nil {
			t.Error(err)
		}
	}
	if n := strings.Count(log.String(), "peers that verify it reject it"); n != 1 {
		t.Errorf("certificate expiry was logged %d times:\n%s", n, log.String())
	}
	now = issued(t, ca, "new", 50*24*time.Hour)
	if left := time.Until(s.Expiry()); left < 49*24*time.Hour {
		t.Errorf("the new certificate ends after %v", left)
	}
	now = issued(t, ca, "older", -2*time.Hour)
	if left := time.Until(s.Expiry()); left < 49*24*time.Hour {
		t.Errorf("an expired certificate replaced a valid certificate")
	}
}

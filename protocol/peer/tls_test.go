package peer

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/must"
)

// credentialStore holds a node's replaceable credentials.
type credentialStore struct {
	atomic.Pointer[certificates.Credentials]
}

func (d *credentialStore) read() (certificates.Credentials, error) { return *d.Load(), nil }

func read(file, text string) certificates.Text { return certificates.Text{Source: file, Text: text} }

// put issues credentials that expire after the given duration.
func (d *credentialStore) put(
	t *testing.T, by *authority.Authority, name string, lasts time.Duration, known ...*authority.Authority,
) {
	t.Helper()
	certificate, key, err := by.Issue(name, "127.0.0.1", time.Now().Add(lasts))
	must.OK(t, err)
	roots := ""
	for _, a := range known {
		roots += a.PEM
	}
	d.Store(&certificates.Credentials{
		Key: read("node.pem", key), Chain: read("node.pem", certificate), Authorities: read("ca.pem", roots),
	})
}

func newCA(t *testing.T, name string) *authority.Authority {
	t.Helper()
	a, err := authority.New(name)
	must.OK(t, err)
	return a
}

func secure(t *testing.T, d *credentialStore, log io.Writer) *TLS {
	t.Helper()
	secured, err := NewTLS(TLSConfig{Read: d.read, Logger: slog.New(slog.NewTextHandler(log, nil))})
	must.OK(t, err)
	return secured
}

// pair starts two nodes with the given credentials; nil disables TLS for that node.
func pair(t *testing.T, one, two *credentialStore) (a, b *member) {
	t.Helper()
	book := addressBook{tls: map[int32]*TLS{}}
	for node, d := range map[int32]*credentialStore{1: one, 2: two} {
		if d != nil {
			book.tls[node] = secure(t, d, io.Discard)
		}
	}
	return book.join(t, Identity{Cluster: "c", Node: 1}, Options{}), book.join(t, Identity{Cluster: "c", Node: 2},
		Options{})
}

func TestTLSMessagesAndRequests(t *testing.T) {
	ca := newCA(t, "nodes")
	var credentials [2]credentialStore
	credentials[0].put(t, ca, "one", time.Hour, ca)
	credentials[1].put(t, ca, "two", time.Hour, ca)
	one, two := pair(t, &credentials[0], &credentials[1])
	large := bytes.Repeat([]byte("x"), 3<<20)
	if got, err := one.Call(t.Context(), 2, echo, true, large); err != nil || len(got) != len("1 said ")+len(large) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
	for i := range 50 {
		if !one.Send(2, [16]byte{9}, true, [][]byte{fmt.Append(nil, i, "-"), large[:i*30_000], []byte("end")}, nil) {
			t.Fatalf("message %d was not taken", i)
		}
	}
	for i := range 50 {
		if got, want := <-two.got, fmt.Sprint("1 9: ", i, "-", string(large[:i*30_000]), "end"); got != want {
			t.Fatalf("message %d is one of %d bytes, want %d", i, len(got), len(want))
		}
	}
}

// TestTLSRejectionIsLogged checks that both nodes log why their connection failed.
func TestTLSRejectionIsLogged(t *testing.T) {
	ca, other := newCA(t, "nodes"), newCA(t, "others")
	credentials := func(by *authority.Authority, known ...*authority.Authority) *credentialStore {
		d := new(credentialStore)
		d.put(t, by, "node", time.Hour, known...)
		return d
	}
	member := credentials(ca, ca)
	for name, test := range map[string]struct {
		one, two     *credentialStore
		calls, hears string // expected in the logs of node 1 (the caller) and node 2
	}{
		"client certificate of another CA": {credentials(other, ca, other), member,
			"peer rejected this node's certificate; see its log for the reason: tls: unknown certificate authority",
			"certificate of CN=node rejected: x509: certificate signed by unknown authority"},
		"untrusted server CA": {
			credentials(ca, other), member,
			"certificate of CN=node rejected: x509: certificate signed by unknown authority",
			"peer rejected this node's certificate",
		},
		"plaintext to TLS": {
			nil, member, "listener requires TLS from other nodes; set the same listener.security.protocol.map",
			"peer does not use TLS",
		},
		"TLS to plaintext": {
			member, nil, "peer closed the connection during the TLS handshake; if it does not use TLS, set the same " +
				"listener.security.protocol.map",
			"received what looks like TLS on a node-to-node listener (CONTROLLER)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			one, two := pair(t, test.one, test.two)
			for range 3 {
				if _, err := one.Call(t.Context(), 2, echo, false, []byte("x")); !errors.Is(err, ErrUnreachable) ||
					!strings.Contains(err.Error(), test.calls) {
					t.Errorf("the call ends with %v", err)
				}
			}
			one.stop()
			two.stop()
			if n := strings.Count(one.log.String(), test.calls); n != 1 {
				t.Errorf("node 1 says %d times why:\n%s", n, one.log)
			}
			if n := strings.Count(two.log.String(), test.hears); n != 1 {
				t.Errorf("node 2 says %d times why:\n%s", n, two.log)
			}
		})
	}
}

// TestMissingOrExpiredCertificate checks that a client without a certificate, or with an expired one, is rejected.
func TestMissingOrExpiredCertificate(t *testing.T) {
	ca := newCA(t, "nodes")
	var credentials credentialStore
	credentials.put(t, ca, "one", time.Hour, ca)
	node, _ := pair(t, &credentials, &credentials)
	certificate, key, err := ca.Issue("old", "127.0.0.1", time.Now().Add(-time.Hour))
	must.OK(t, err)
	old, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must.OK(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca.PEM))
	for want, config := range map[string]*tls.Config{
		"certificate required": {RootCAs: roots},
		"expired certificate":  {RootCAs: roots, Certificates: []tls.Certificate{old}},
		"protocol version":     {RootCAs: roots, MaxVersion: tls.VersionTLS12},
	} {
		c, err := tls.Dial("tcp", node.listener.Addr().String(), config)
		if err == nil {
			_, err = c.Read(make([]byte, 1))
			_ = c.Close() // only used for reading
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	node.stop()
	for _, want := range []string{"client didn't provide a certificate", "certificate of CN=old has expired"} {
		if !strings.Contains(node.log.String(), want) {
			t.Errorf("the log does not say %q:\n%s", want, node.log)
		}
	}
}

// TestCertificateRotation checks that certificates can be replaced on running nodes, even with those of another CA, and
// that an invalid replacement is ignored.
func TestCertificateRotation(t *testing.T) {
	ca, next := newCA(t, "this year"), newCA(t, "next year")
	var credentials [2]credentialStore
	credentials[0].put(t, ca, "one", time.Hour, ca, next)
	credentials[1].put(t, ca, "two", time.Hour, ca, next)
	one, _ := pair(t, &credentials[0], &credentials[1])
	meet := func(number byte) { // on a new connection
		t.Helper()
		one.SetIdentity(Identity{Cluster: "c", Node: 1, Directory: [16]byte{number}})
		for {
			_, err := one.Call(t.Context(), 2, echo, false, []byte("x"))
			if err == nil {
				return
			}
			if !strings.Contains(err.Error(), io.EOF.Error()) && !strings.Contains(err.Error(), "closed") {
				t.Fatal(err)
			}
		}
	}
	meet(1)
	credentials[1].put(t, next, "two", 50*24*time.Hour, ca, next)
	meet(2)
	if ends := one.cfg.TLS.Expiry(); time.Until(ends) > time.Hour {
		t.Errorf("the certificate of node 1 ends %v", ends)
	}
	credentials[0].put(t, next, "one", 50*24*time.Hour, next)
	meet(3)
	if ends := one.cfg.TLS.Expiry(); time.Until(ends) < 40*24*time.Hour {
		t.Errorf("the new certificate of node 1 ends %v", ends)
	}
	credentials[0].Store(&certificates.Credentials{Key: read("node.pem", "half a fi")})
	meet(4)
}

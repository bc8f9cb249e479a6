package wire

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/testing/authority"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// tlsIdentity is one side's certificate and the pool of the CA that both sides trust.
type tlsIdentity struct {
	own   tls.Certificate
	roots *x509.CertPool
}

func newTLSIdentity(t *testing.T, ca *authority.Authority, name string) tlsIdentity {
	t.Helper()
	certificate, key, err := ca.Issue(name, "127.0.0.1", time.Now().Add(time.Hour))
	must.OK(t, err)
	own, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	must.OK(t, err)
	s := tlsIdentity{own, x509.NewCertPool()}
	s.roots.AppendCertsFromPEM([]byte(ca.PEM))
	return s
}

func (s tlsIdentity) server(clientAuth tls.ClientAuthType) *TLSOptions {
	return &TLSOptions{
		Config: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return &tls.Config{Certificates: []tls.Certificate{s.own}, ClientCAs: s.roots, ClientAuth: clientAuth}, nil
		},
		Principal: func(c *x509.Certificate) (string, error) {
			if c.Subject.CommonName == "mallory" {
				return "", errors.New("unknown user mallory")
			}
			return "User:" + c.Subject.CommonName, nil
		},
	}
}

func dialTLS(t *testing.T, d testListener, config *tls.Config) (*tls.Conn, error) {
	t.Helper()
	c, err := tls.Dial("tcp", d.Addr().String(), config)
	if err == nil {
		t.Cleanup(func() { _ = c.Close() })
	}
	return c, err
}

// TestFramesOverTLS checks that frames of every size are echoed intact, and that the listener sends close_notify when
// it closes a connection.
func TestFramesOverTLS(t *testing.T) {
	one := newTLSIdentity(t, newCA(t), "node")
	d := open(t, Options{TLS: one.server(tls.NoClientCert), MaxQueuedBytes: 1 << 30}, echo)
	c, err := dialTLS(t, d, &tls.Config{RootCAs: one.roots})
	must.OK(t, err)
	for _, size := range []int{0, 1, directFrom, inputBytes - 4, inputBytes + directFrom, copyBytes + 1, chunkBytes + 1,
		writeBytes + 7, 5 << 20} {
		body := bytes.Repeat([]byte{byte(size), byte(size >> 8), 3}, size/3+1)[:size]
		go func() { _, _ = c.Write(frame(body)) }()
		if got := mustRead(t, c, size+4); !bytes.Equal(got[4:], body) {
			t.Fatalf("size %d: body differs", size)
		}
	}
	bubble.Eventually(t, func() bool { return d.Budget().Used() == 0 })
	closed := make(chan error, 1)
	go func() { closed <- d.Close(t.Context()) }()
	if rest, err := io.ReadAll(c); err != nil || len(rest) > 0 { // without close_notify it is io.ErrUnexpectedEOF
		t.Errorf("the connection ends with %q, %v", rest, err)
	}
	_ = c.Close()
	must.OK(t, <-closed)
}

func newCA(t *testing.T) *authority.Authority {
	t.Helper()
	ca, err := authority.New("shop")
	must.OK(t, err)
	return ca
}

// TestCertificatePrincipal checks that a trusted certificate determines the principal, and that a client without one is
// anonymous.
func TestCertificatePrincipal(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	node, alice, mallory, stranger := newTLSIdentity(t, ca, "node"), newTLSIdentity(t, ca, "alice"),
		newTLSIdentity(t, ca, "mallory"), newTLSIdentity(t, other, "alice")
	name := func(c *Conn) error {
		if _, err := c.ReadFrame(); err != nil {
			return err
		}
		return c.Send([]byte(c.Principal()))
	}
	for _, test := range []struct {
		name  string
		asks  tls.ClientAuthType
		shows []tls.Certificate
		want  string // the principal, or the expected log text
	}{
		{"not requested", tls.NoClientCert, []tls.Certificate{alice.own}, sasl.Anonymous},
		{"optional and absent", tls.VerifyClientCertIfGiven, nil, sasl.Anonymous},
		{"optional and present", tls.VerifyClientCertIfGiven, []tls.Certificate{alice.own}, "User:alice"},
		{"required and present", tls.RequireAndVerifyClientCert, []tls.Certificate{alice.own}, "User:alice"},
		{"required and absent", tls.RequireAndVerifyClientCert, nil, "client didn't provide a certificate"},
		{
			"untrusted CA", tls.RequireAndVerifyClientCert, []tls.Certificate{stranger.own},
			"client certificate of CN=alice rejected",
		},
		{
			"no principal mapping", tls.RequireAndVerifyClientCert, []tls.Certificate{mallory.own},
			"unknown user mallory",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := open(t, Options{TLS: node.server(test.asks)}, name)
			shows := tls.Certificate{}
			if test.shows != nil {
				shows = test.shows[0]
			}
			config := &tls.Config{
				RootCAs: node.roots, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
					return &shows, nil
				},
			}
			c, err := dialTLS(t, d, config)
			must.OK(t, err) // in TLS 1.3, a client learns of a rejection only after its handshake completes
			_, _ = c.Write(frame([]byte("who am I?")))
			if strings.HasPrefix(test.want, "User:") {
				if got := mustRead(t, c, len(test.want)); string(got) != test.want {
					t.Errorf("the client is %q", got)
				}
				return
			}
			if got, _ := io.ReadAll(c); len(got) > 0 {
				t.Errorf("the client is %q", got)
			}
			bubble.Eventually(t, func() bool { return strings.Contains(d.log.String(), test.want) })
		})
	}
}

// TestWithAndWithoutTLS checks that a TLS mismatch is logged with the setting to change, and that optional TLS serves
// both kinds of client.
func TestWithAndWithoutTLS(t *testing.T) {
	node := newTLSIdentity(t, newCA(t), "node")
	secured := node.server(tls.NoClientCert)
	both := *secured
	both.Optional = true
	request := frame([]byte{0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff})
	plain := func(t *testing.T, d testListener) (net.Conn, error) { return d.dial(t), nil }
	byTLS := func(t *testing.T, d testListener) (net.Conn, error) {
		return dialTLS(t, d, &tls.Config{RootCAs: node.roots})
	}
	for _, test := range []struct {
		name    string
		options Options
		dial    func(*testing.T, testListener) (net.Conn, error)
		want    string // expected log text; empty if the client is served
	}{
		{
			"plain at TLS", Options{Protocol: Kafka, TLS: secured}, plain,
			"plaintext client on listener TEST, which requires TLS: configure the client with security.protocol=SSL",
		},
		{
			"TLS at plain", Options{Protocol: Kafka, TLSAdvice: "disable TLS"}, byTLS,
			"received what looks like TLS on a Kafka listener (TEST); disable TLS",
		},
		{"plain at both", Options{Protocol: Kafka, TLS: &both}, plain, ""},
		{"TLS at both", Options{Protocol: Kafka, TLS: &both}, byTLS, ""},
		{"client does not trust the CA", Options{TLS: secured}, func(t *testing.T, d testListener) (net.Conn, error) {
			return dialTLS(t, d, &tls.Config{RootCAs: x509.NewCertPool()})
		}, "client rejected this node's certificate"},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := open(t, test.options, echo)
			c, err := test.dial(t, d)
			var got []byte
			if err == nil {
				_, _ = c.Write(request)
				if test.want == "" {
					got = mustRead(t, c, len(request))
				} else {
					_, _ = io.ReadAll(c)
				}
			}
			if test.want == "" {
				if !bytes.Equal(got, request) {
					t.Errorf("got %q, %v", got, err)
				}
				return
			}
			bubble.Eventually(t, func() bool { return strings.Contains(d.log.String(), test.want) })
		})
	}
	d := open(t, Options{Protocol: Kafka, TLS: secured}, echo)
	browser := d.dial(t)
	mustWrite(t, browser, []byte("GET / HTTP/1.1\r\n\r\n"))
	if got := mustBeClosed(t, browser); !strings.Contains(got, "400 Bad Request") ||
		!strings.Contains(got, "requires TLS") {
		t.Errorf("a browser received %q", got)
	}
}

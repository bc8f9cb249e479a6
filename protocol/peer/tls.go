package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/duolog/duolog/internal/auth/certificates"
)

// TLS secures connections between nodes with mutual TLS, version 1.3 only. Certificates can be replaced while nodes
// run.
type TLS struct {
	cfg   TLSConfig
	store *certificates.Store
}

// TLSConfig configures TLS between nodes.
type TLSConfig struct {
	Read      func() (certificates.Credentials, error)
	AnyClient bool // accept connections without a client certificate
	AnyHost   bool // skip hostname verification
	// Permissive also allows plaintext connections in both directions, so that a rolling restart can enable TLS.
	Permissive bool
	Logger     *slog.Logger // default slog.Default
}

// NewTLS returns an error if the credentials are unusable.
func NewTLS(cfg TLSConfig) (*TLS, error) {
	store, err := certificates.Open(certificates.Config{
		Read: cfg.Read, For: certificates.ServersAndClients, Peers: "other nodes", Logger: cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	t := &TLS{cfg, store}
	_, err = t.current()
	return t, err
}

// current returns the credentials for new connections.
func (t *TLS) current() (*certificates.Loaded, error) {
	creds, err := t.store.Current()
	if err == nil && creds.Roots == nil { // otherwise the system CAs would be trusted
		return nil, errors.New("no CA certificate configured to verify node certificates")
	}
	return creds, err
}

// Expiry returns the expiry time of this node's certificate.
func (t *TLS) Expiry() time.Time { return t.store.Expiry() }

// Listener secures the connections that l accepts.
func (t *TLS) Listener(l net.Listener) net.Listener { return &tlsListener{l, t} }

type tlsListener struct {
	net.Listener
	t *TLS
}

func (l *tlsListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	const timeout = 10 * time.Second // for handshake writes; later writes set their own deadlines
	if err := raw.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	if l.t.cfg.Permissive {
		return &permissiveConn{Conn: raw, tls: l.t}, nil
	}
	return l.t.server(raw), nil
}

// server secures an inbound connection.
func (t *TLS) server(raw net.Conn) net.Conn {
	return &inboundConn{tlsConn{Conn: tls.Server(raw, &tls.Config{GetConfigForClient: t.forClient})}}
}

func (t *TLS) forClient(*tls.ClientHelloInfo) (*tls.Config, error) {
	creds, err := t.current()
	if err != nil {
		return nil, err
	}
	c := configOf(creds)
	c.ClientCAs, c.ClientAuth = creds.Roots, tls.RequireAndVerifyClientCert
	if t.cfg.AnyClient {
		c.ClientAuth = tls.NoClientCert
	}
	return c, nil
}

// configOf returns the TLS settings common to client and server.
func configOf(c *certificates.Loaded) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.Own}, DynamicRecordSizingDisabled: true,
		SessionTicketsDisabled: true, // every connection presents the current certificates
	}
}

// client performs the TLS handshake on an outbound connection to address.
func (t *TLS) client(ctx context.Context, raw net.Conn, address string) (net.Conn, error) {
	creds, err := t.current()
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	c := configOf(creds)
	c.RootCAs = creds.Roots
	// Always send the certificate, so that a node that rejects it can log the reason.
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &creds.Own, nil }
	if c.ServerName, _, err = net.SplitHostPort(address); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	if t.cfg.AnyHost {
		c.InsecureSkipVerify, c.VerifyConnection = true, func(s tls.ConnectionState) error {
			return verifyAnyHost(creds.Roots, s)
		}
	}
	s := &tlsConn{Conn: tls.Client(raw, c)}
	s.out = bufio.NewWriterSize(s.Conn, recordBytes)
	if err := s.HandshakeContext(ctx); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			err = plaintextPeerError{fmt.Errorf(
				"peer closed the connection during the TLS handshake; if it does not use TLS, %s: %w",
				tlsMismatchAdvice, err)}
		}
		linger(raw)
		return nil, errors.Join(fmt.Errorf("at %s: %w", address, explain(err)), raw.Close())
	}
	return s, nil
}

// verifyAnyHost verifies the certificate chain as crypto/tls does, but not the hostname.
func verifyAnyHost(roots *x509.CertPool, s tls.ConnectionState) error {
	intermediates := x509.NewCertPool()
	for _, other := range s.PeerCertificates[1:] {
		intermediates.AddCert(other)
	}
	_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return nil
}

// tlsMismatchAdvice is appended to errors when only one of two nodes uses TLS.
const tlsMismatchAdvice = "set the same listener.security.protocol.map on all nodes"

// explain turns a TLS error into a message for operators.
func explain(err error) error {
	var verifyErr *tls.CertificateVerificationError
	var invalid x509.CertificateInvalidError
	var op *net.OpError
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &verifyErr) && len(verifyErr.UnverifiedCertificates) > 0:
		c := verifyErr.UnverifiedCertificates[0]
		if errors.As(verifyErr.Err, &invalid) && invalid.Reason == x509.Expired {
			return fmt.Errorf("certificate of %s has expired or is not yet valid: valid from %s to %s", c.Subject,
				c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
		}
		return fmt.Errorf("certificate of %s rejected: %w", c.Subject, verifyErr.Err)
	case errors.As(err, &op) && op.Op == "remote error":
		return fmt.Errorf("peer rejected this node's certificate; see its log for the reason: %w", op.Err)
	case errors.As(err, &plain):
		return plaintextPeerError{fmt.Errorf("peer does not use TLS; %s", tlsMismatchAdvice)}
	}
	return err
}

// recordBytes is the maximum payload of a TLS record.
const recordBytes = 16 << 10

// tlsConn is a TLS connection between nodes.
type tlsConn struct {
	*tls.Conn
	out *bufio.Writer // used by gather; outbound connections only
}

// Close closes the socket without sending close_notify, which would block if the peer is not reading. Frames are
// length-prefixed, so truncation is detected anyway.
func (s *tlsConn) Close() error { return s.NetConn().Close() }

// gather writes pieces. With TLS they are copied into a buffer, because each would otherwise become its own record.
func gather(conn net.Conn, pieces net.Buffers) error {
	s, ok := conn.(*tlsConn)
	if !ok {
		_, err := pieces.WriteTo(conn)
		return err
	}
	for _, piece := range pieces {
		if _, err := s.out.Write(piece); err != nil {
			return err
		}
	}
	return s.out.Flush()
}

// inboundConn is a TLS connection opened by another node. Its first Read performs the handshake.
type inboundConn struct{ tlsConn }

func (g *inboundConn) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) ||
		errors.Is(err, net.ErrClosed) || g.ConnectionState().HandshakeComplete {
		return n, err
	}
	g.reject(err)
	return n, explain(err)
}

// reject lets the peer read why the handshake failed, even if the peer does not use TLS.
func (g *inboundConn) reject(err error) {
	var plain tls.RecordHeaderError
	if errors.As(err, &plain) && plain.Conn != nil {
		w := welcome{version: newestVersion, rejection: "listener requires TLS from other nodes; " + tlsMismatchAdvice}
		_ = writeFrames(plain.Conn, []outgoing{{frame: [][]byte{w.encode()}}}, lingerTime) // best effort
	}
	linger(g.NetConn())
}

// lingerTime limits how long a rejected connection stays open.
const lingerTime = 500 * time.Millisecond

// linger lets the peer read the reason for a rejection. Closing a socket with unread input resets it, and the peer
// would lose the last bytes sent.
func linger(raw net.Conn) {
	half, ok := raw.(interface{ CloseWrite() error })
	if ok && raw.SetReadDeadline(time.Now().Add(lingerTime)) == nil && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(raw, 1<<20)) // until the peer closes too
	}
}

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

	"github.com/duolog/duolog/internal/certificates"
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
	AnyClient bool         // accept connections without a client certificate
	AnyHost   bool         // skip hostname verification
	Logger    *slog.Logger // default slog.Default
}

// NewTLS returns an error if the credentials are unusable.
func NewTLS(cfg TLSConfig) (*TLS, error) {
	store, err := certificates.Open(certificates.Config{Read: cfg.Read, For: certificates.BothEnds, Shown: "other nodes", Logger: cfg.Logger})
	if err != nil {
		return nil, err
	}
	t := &TLS{cfg, store}
	_, err = t.current()
	return t, err
}

// current returns the credentials for new connections.
func (t *TLS) current() (*certificates.Loaded, error) {
	now, err := t.store.Current()
	if err == nil && now.Roots == nil { // otherwise the system CAs would be trusted
		return nil, errors.New("no CA certificate configured to verify node certificates")
	}
	return now, err
}

// Expiry returns the expiry time of this node's certificate.
func (t *TLS) Ends() time.Time { return t.store.Ends() }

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
	const patience = 10 * time.Second // for handshake writes; later writes set their own deadlines
	if err := raw.SetWriteDeadline(time.Now().Add(patience)); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return &guest{secured{Conn: tls.Server(raw, &tls.Config{GetConfigForClient: l.t.forClient})}}, nil
}

func (t *TLS) forClient(*tls.ClientHelloInfo) (*tls.Config, error) {
	now, err := t.current()
	if err != nil {
		return nil, err
	}
	c := configOf(now)
	c.ClientCAs, c.ClientAuth = now.Roots, tls.RequireAndVerifyClientCert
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
	now, err := t.current()
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	c := configOf(now)
	c.RootCAs = now.Roots
	// Always send the certificate, so that a node that rejects it can log the reason.
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &now.Own, nil }
	if c.ServerName, _, err = net.SplitHostPort(address); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	if t.cfg.AnyHost {
		c.InsecureSkipVerify, c.VerifyConnection = true, func(s tls.ConnectionState) error { return verifyAnyHost(now.Roots, s) }
	}
	s := &secured{Conn: tls.Client(raw, c)}
	s.out = bufio.NewWriterSize(s.Conn, recordBytes)
	if err := s.HandshakeContext(ctx); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			err = fmt.Errorf("peer closed the connection during the TLS handshake; if it does not use TLS, %s: %w", alike, err)
		}
		part(raw)
		return nil, errors.Join(fmt.Errorf("at %s: %w", address, explain(err)), raw.Close())
	}
	return s, nil
}

// verifyAnyHost verifies the certificate chain as crypto/tls does, but not the hostname.
func verifyAnyHost(roots *x509.CertPool, s tls.ConnectionState) error {
	between := x509.NewCertPool()
	for _, other := range s.PeerCertificates[1:] {
		between.AddCert(other)
	}
	_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between})
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return nil
}

// tlsMismatchAdvice is appended to errors when only one of two nodes uses TLS.
const alike = "set the same listener.security.protocol.map on all nodes"

// explain turns a TLS error into a message for operators.
func explain(err error) error {
	var refused *tls.CertificateVerificationError
	var invalid x509.CertificateInvalidError
	var op *net.OpError
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &refused) && len(refused.UnverifiedCertificates) > 0:
		c := refused.UnverifiedCertificates[0]
		if errors.As(refused.Err, &invalid) && invalid.Reason == x509.Expired {
			return fmt.Errorf("certificate of %s has expired or is not yet valid: valid from %s to %s", c.Subject, c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
		}
		return fmt.Errorf("certificate of %s rejected: %w", c.Subject, refused.Err)
	case errors.As(err, &op) && op.Op == "remote error":
		return fmt.Errorf("peer rejected this node's certificate; see its log for the reason: %w", op.Err)
	case errors.As(err, &plain):
		return fmt.Errorf("peer does not use TLS; %s", alike)
	}
	return err
}

// recordBytes is the maximum payload of a TLS record.
const recordBytes = 16 << 10

// tlsConn is a TLS connection between nodes.
type secured struct {
	*tls.Conn
	out *bufio.Writer // used by gather; outbound connections only
}

// Close closes the socket without sending close_notify, which would block if the peer is not reading. Frames are
// length-prefixed, so truncation is detected anyway.
func (s *secured) Close() error { return s.NetConn().Close() }

// gather writes pieces. With TLS they are copied into a buffer, because each would otherwise become its own record.
func gather(conn net.Conn, pieces net.Buffers) error {
	s, ok := conn.(*secured)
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
type guest struct{ secured }

func (g *guest) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) || g.ConnectionState().HandshakeComplete {
		return n, err
	}
	g.refuse(err)
	return n, explain(err)
}

// reject lets the peer read why the handshake failed, even if the peer does not use TLS.
func (g *guest) refuse(err error) {
	var plain tls.RecordHeaderError
	if errors.As(err, &plain) && plain.Conn != nil {
		w := welcome{version: newestVersion, refusal: "listener requires TLS from other nodes; " + alike}
		_ = writeFrames(plain.Conn, []outgoing{{frame: [][]byte{w.encode()}}}, partingTime) // best effort
	}
	part(g.NetConn())
}

// lingerTime limits how long a rejected connection stays open.
const partingTime = 500 * time.Millisecond

// linger lets the peer read the reason for a rejection. Closing a socket with unread input resets it, and the peer
// would lose the last bytes sent.
func part(raw net.Conn) {
	half, ok := raw.(interface{ CloseWrite() error })
	if ok && raw.SetReadDeadline(time.Now().Add(partingTime)) == nil && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(raw, 1<<20)) // until the peer closes too
	}
}

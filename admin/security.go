package admin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"
)

// Security is how a client connects. Nil and the zero value are without TLS and without a login.
type Security struct {
	TLS *tls.Config // its host is that of the address that is dialled

	// Connect, if not nil, replaces TCP and TLS.
	Connect func(ctx context.Context, address string) (net.Conn, error)

	User, Password string // to log in at listeners for Kafka's clients
	Mechanism      string // one of Mechanisms. Default the first
}

// ErrTLS says that the peer answers by TLS alone, and ErrHandshake that TLS does not begin.
var (
	ErrTLS       = errors.New("it speaks TLS")
	ErrHandshake = errors.New("no connection by TLS")
)

// handshakeTimeout is how long TLS may take to begin.
const handshakeTimeout = 5 * time.Second

// Dial connects to an address.
func (s *Security) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if s != nil && s.Connect != nil {
		return s.Connect(ctx, address)
	}
	d := net.Dialer{Timeout: dialTimeout}
	socket, err := d.DialContext(ctx, network, address)
	if err != nil || s == nil || s.TLS == nil {
		return socket, err
	}
	config := s.TLS.Clone()
	if config.ServerName, _, err = net.SplitHostPort(address); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	secured := tls.Client(socket, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = socket.Close() // it is of no use
		return nil, explainTLS(err)
	}
	return secured, nil
}

// explainTLS says what may be wrong with the command line where TLS does not begin.
func explainTLS(err error) error {
	var unknown *tls.CertificateVerificationError
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &unknown):
		return fmt.Errorf("%w: its certificate is refused (--tls-ca names a file of the authorities that are trusted): %w", ErrHandshake, unknown.Err)
	case errors.As(err, &plain), errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("%w: it speaks without TLS, or breaks off (--tls): %w", ErrHandshake, err)
	case isAlert(err):
		return fmt.Errorf("%w: it refuses this client (--tls-cert names a file of the certificate to show): %w", ErrHandshake, err)
	}
	return fmt.Errorf("%w: %w", ErrHandshake, err)
}

// isAlert says that the other side has ended TLS, and why.
func isAlert(err error) bool {
	var alert *net.OpError
	return errors.As(err, &alert) && alert.Op == "remote error"
}

// SpeaksTLS says whether who listens at an address answers TLS.
func SpeaksTLS(ctx context.Context, address string) bool {
	_, err := Certificate(ctx, address)
	return err == nil || isAlert(err) // as of who asks for a certificate
}

// Certificate is what clients are shown at an address, whoever has signed it.
func Certificate(ctx context.Context, address string) (*x509.Certificate, error) {
	c, err := (&Security{TLS: &tls.Config{InsecureSkipVerify: true}}).Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // it was only asked
	return c.(*tls.Conn).ConnectionState().PeerCertificates[0], nil
}

package wire

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"
)

// TLSOptions secure the connections of a listener's clients.
type TLSOptions struct {
	// Config returns what a connection goes by that begins now. The listener may change it.
	Config func(*tls.ClientHelloInfo) (*tls.Config, error)
	// Principal says who a client is that shows this certificate. Nil: nobody is asked for one.
	Principal func(*x509.Certificate) (string, error)
	// Optional lets clients in that speak without TLS, at the same port.
	Optional bool
}

// handshakeRecord is the first byte of who speaks TLS. As that of a frame's length it would claim more than any listener takes.
const handshakeRecord = 0x16

// secure shakes hands where the listener speaks TLS. It comes before everything else that is read of a connection.
func (c *Conn) secure() error {
	o := c.listener.opts.TLS
	if o == nil {
		return nil
	}
	if err := c.awaitFirstByte(); err != nil {
		return err
	}
	if c.in.buffered()[0] != handshakeRecord {
		if o.Optional {
			return nil
		}
		return c.refusePlain()
	}
	first := bytes.Clone(c.in.buffered())
	c.in.free()
	limit := c.listener.opts.FrameTimeout
	if err := errors.Join(c.setReadDeadline(limit), c.socket.SetWriteDeadline(time.Now().Add(limit))); err != nil {
		return err
	}
	c.cork = &corked{Conn: &begun{Conn: c.socket, first: first}}
	secured := tls.Server(c.cork, &tls.Config{GetConfigForClient: o.configFor})
	if err := secured.Handshake(); err != nil {
		if c.isDraining() {
			return ErrDraining
		}
		return fmt.Errorf("%w: %s", ErrHandshake, explainHandshake(err))
	}
	if shown := secured.ConnectionState().PeerCertificates; len(shown) > 0 && o.Principal != nil {
		principal, err := o.Principal(shown[0])
		if err != nil {
			return fmt.Errorf("%w: %w", ErrHandshake, err)
		}
		c.SetPrincipal(principal)
	}
	c.stream, c.in = secured, newInput(secured)
	return nil
}

// configFor lets clients of gRPC speak it, so that they can be told what is wrong. They leave where it is not agreed on.
func (t *TLSOptions) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	config, err := t.Config(hello)
	if err == nil && slices.Contains(hello.SupportedProtos, "h2") && !slices.Contains(hello.SupportedProtos, "http/1.1") {
		config.NextProtos = []string{"h2"}
	}
	return config, err
}

// refusePlain ends the connection of who speaks without TLS where it is asked for.
func (c *Conn) refusePlain() error {
	for len(c.in.buffered()) < lengthBytes {
		if err := c.readMore(c.listener.opts.FrameTimeout); err != nil {
			return c.midFrame(err)
		}
	}
	o := &c.listener.opts
	sentence := fmt.Sprintf("a client speaks without TLS, and listener %s takes none: set the client to %s", o.Name, o.howToSecure())
	if looks, sure := Sniff(c.in.buffered()); sure && looks == HTTP {
		c.sayInHTTP(sentence)
	}
	return fmt.Errorf("%w: %s", ErrStranger, sentence)
}

// howToSecure is what clients of the listener call TLS.
func (o *Options) howToSecure() string {
	if o.Speaks == RocketMQ {
		return "tls.enable=true"
	}
	return "security.protocol=SSL"
}

// explainHandshake says in words of operators why a client is not let in, or does not come in.
func explainHandshake(err error) string {
	var refused *tls.CertificateVerificationError
	var alert *net.OpError
	switch {
	case errors.As(err, &refused) && len(refused.UnverifiedCertificates) > 0:
		c := refused.UnverifiedCertificates[0]
		return fmt.Sprintf("the client's certificate, of %s, is refused: %v", c.Subject, refused.Err)
	case errors.As(err, &alert) && alert.Op == "remote error":
		return fmt.Sprintf("the client refuses this node's certificate, or its way of TLS (%v); does it trust the certificate's authority, "+
			"and is the certificate for the host by which the client connects?", alert.Err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "the client broke off; it may not trust this node's certificate"
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "the client did not finish in time"
	}
	return err.Error()
}

package wire

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/auth/certificates"
)

// RocketMQ 5 clients use gRPC, with TLS by default. They show the status of a failed call to the user but nothing about
// a closed connection, so a wrong port is reported as a gRPC status.

const (
	grpcIdle = 2 * time.Second  // idle timeout
	grpcTime = 20 * time.Second // maximum connection lifetime; clients retry a few times
)

// looksLikeGRPC matches HTTP/2 with prior knowledge, or a TLS hello that offers only HTTP/2. Browsers and curl also
// offer HTTP/1.1.
func looksLikeGRPC(first []byte) bool {
	return bytes.HasPrefix(first, []byte("PRI ")) ||
		looksLikeTLS(first) && bytes.Contains(first, []byte("\x02h2")) && !bytes.Contains(first, []byte("\x08http/1.1"))
}

// GRPCAdvice returns the advice for a gRPC client on the wrong port; ports is Options.Ports. The text is ASCII, as a
// gRPC status message requires.
func GRPCAdvice(ports map[Protocol]int) string {
	if port, ok := ports[GRPC]; ok {
		return fmt.Sprintf("gRPC clients must use port %d", port)
	}
	return "this node has no gRPC listener: add one to the listeners setting, for example GRPC://0.0.0.0:8081"
}

// RejectGRPC fails gRPC calls with a status that contains advice, and passes all other requests to next.
func RejectGRPC(advice string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "12") // UNIMPLEMENTED
		w.Header().Set("Grpc-Message", advice)
	})
}

// serveGRPCRejection rejects the gRPC calls on this connection until the client disconnects.
func (c *Conn) serveGRPCRejection(advice string) {
	first := bytes.Clone(c.in.buffered())
	c.in.free()
	var socket net.Conn = &prefixedConn{Conn: c.stream, first: first}
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	if looksLikeTLS(first) {
		certificate, err := SelfSignedCertificate()
		if err != nil {
			return
		}
		socket = tls.Server(socket, &tls.Config{
			Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2"}, MinVersion: tls.VersionTLS12,
		})
	}
	only := &singleConnListener{conn: make(chan net.Conn, 1), closed: make(chan struct{}), addr: c.socket.LocalAddr()}
	only.conn <- socket
	ended := make(chan struct{})
	server := &http.Server{
		Handler: RejectGRPC(advice, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, advice, http.StatusBadRequest)
		})),
		Protocols: protocols, ReadHeaderTimeout: grpcIdle, IdleTimeout: grpcIdle, MaxHeaderBytes: inputBytes,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo),
		ConnState: func(_ net.Conn, s http.ConnState) {
			if s == http.StateClosed {
				close(ended)
			}
		},
	}
	limit := time.NewTimer(grpcTime)
	defer limit.Stop()
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(only) // returns on Close
	}()
	select {
	case <-ended:
	case <-limit.C:
	case <-c.Draining():
	case <-c.ctx.Done():
	}
	_ = server.Close() // the server has only this connection
	<-served
	select {
	case <-only.conn: // never accepted
	default:
		<-ended
	}
}

// SelfSignedCertificate returns a self-signed certificate, created on first use. It is for clients that do not verify
// certificates, such as RocketMQ's; other clients report it as untrusted.
var SelfSignedCertificate = sync.OnceValues(func() (tls.Certificate, error) {
	certificate, key, err := certificates.SelfSigned()
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
})

// prefixedConn is a connection whose first bytes have already been read; it replays them.
type prefixedConn struct {
	net.Conn
	first []byte
}

func (b *prefixedConn) Read(p []byte) (int, error) {
	if len(b.first) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}

// singleConnListener accepts one connection and then blocks until it is closed.
type singleConnListener struct {
	conn   chan net.Conn
	closed chan struct{}
	once   sync.Once
	addr   net.Addr
}

func (l *singleConnListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conn:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *singleConnListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *singleConnListener) Addr() net.Addr { return l.addr }

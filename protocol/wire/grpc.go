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

	"github.com/duolog/duolog/internal/certificates"
)

// RocketMQ 5's newer clients speak gRPC, with TLS unless they are told otherwise. They show their users what a call was answered and
// nothing of a connection that closes, so they get a call's answer.

const (
	grpcIdle = 2 * time.Second  // a connection without a call is closed
	grpcTime = 20 * time.Second // and any after so long: clients try again a few times
)

// looksLikeGRPC: HTTP/2 without a question first, or TLS for nothing but HTTP/2. Browsers and curl offer HTTP/1.1, too.
func looksLikeGRPC(first []byte) bool {
	return bytes.HasPrefix(first, []byte("PRI ")) ||
		looksLikeTLS(first) && bytes.Contains(first, []byte("\x02h2")) && !bytes.Contains(first, []byte("\x08http/1.1"))
}

// GRPCAdvice is what users of such clients can do; ports is that of Options. It is ASCII, as a call's status has to be.
func GRPCAdvice(ports map[Protocol]int) string {
	if port, ok := ports[GRPC]; ok {
		return fmt.Sprintf("gRPC clients are served at port %d", port)
	}
	return "this node has no listener for gRPC clients: add one to its setting listeners, as GRPC://0.0.0.0:8081"
}

// RefuseGRPC answers the calls of gRPC clients with a status that has this advice, and leaves all else to next.
func RefuseGRPC(advice string, next http.Handler) http.Handler {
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

// answerGRPC serves the calls that come by this connection, until its client leaves.
func (c *Conn) answerGRPC(advice string) {
	first := bytes.Clone(c.in.buffered())
	c.in.free()
	var socket net.Conn = &begun{Conn: c.stream, first: first}
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	if looksLikeTLS(first) {
		shown, err := OwnCertificate()
		if err != nil {
			return
		}
		socket = tls.Server(socket, &tls.Config{Certificates: []tls.Certificate{shown}, NextProtos: []string{"h2"}, MinVersion: tls.VersionTLS12})
	}
	only := &onlyOne{conn: make(chan net.Conn, 1), closed: make(chan struct{}), addr: c.socket.LocalAddr()}
	only.conn <- socket
	ended := make(chan struct{})
	server := &http.Server{
		Handler: RefuseGRPC(advice, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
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
		_ = server.Serve(only) // it ends by Close
	}()
	select {
	case <-ended:
	case <-limit.C:
	case <-c.Draining():
	case <-c.ctx.Done():
	}
	_ = server.Close() // the connection is all that it has
	<-served
	select {
	case <-only.conn: // it had not even been taken
	default:
		<-ended
	}
}

// OwnCertificate makes a certificate of no authority, once. It is for those who check none, as RocketMQ's clients do; others say that they don't trust it.
var OwnCertificate = sync.OnceValues(func() (tls.Certificate, error) {
	certificate, key, err := certificates.SelfSigned()
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
})

// begun is a connection of which the first bytes were read already.
type begun struct {
	net.Conn
	first []byte
}

func (b *begun) Read(p []byte) (int, error) {
	if len(b.first) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}

// onlyOne is a listener that accepts one connection, and then waits until it is closed.
type onlyOne struct {
	conn   chan net.Conn
	closed chan struct{}
	once   sync.Once
	addr   net.Addr
}

func (l *onlyOne) Accept() (net.Conn, error) {
	select {
	case c := <-l.conn:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *onlyOne) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *onlyOne) Addr() net.Addr { return l.addr }

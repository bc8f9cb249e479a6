package wire

import (
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/duolog/duolog/internal/loglimit"
)

// RejectMQTT wraps the socket of an HTTP server, and logs and closes connections that begin with an MQTT CONNECT. The
// server would silently wait for the end of a request line.
func RejectMQTT(socket net.Listener, name string, ports map[Protocol]int, log *slog.Logger) net.Listener {
	o := Options{Name: name, Protocol: HTTP, Ports: ports}
	return &mqttRejecter{Listener: socket, log: log, message: o.wrongProtocolMessage(MQTT)}
}

type mqttRejecter struct {
	net.Listener
	log     *slog.Logger
	message string
	limit   loglimit.Limit
}

func (l *mqttRejecter) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &sniffedConn{Conn: c, listener: l}, nil
}

type sniffedConn struct {
	net.Conn
	listener *mqttRejecter
	sniffed  bool
}

// NetConn returns the underlying connection, as the method of tls.Conn does.
func (c *sniffedConn) NetConn() net.Conn { return c.Conn }

func (c *sniffedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.sniffed {
		return n, err
	}
	c.sniffed = true
	if detected, _ := Sniff(b[:n]); detected != MQTT {
		return n, err
	}
	if skipped, ok := c.listener.limit.Allow(time.Now()); ok {
		c.listener.log.Info("connection closed on error", "client", c.RemoteAddr(), "reason", c.listener.message,
			"suppressed", skipped)
	}
	return 0, io.EOF
}

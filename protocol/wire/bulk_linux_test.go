package wire

import (
	"bytes"
	"crypto/tls"
	"syscall"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// lowWatermark returns the connection's SO_RCVLOWAT.
func lowWatermark(t *testing.T, c *Conn) (mark int) {
	raw, err := c.socket.(syscall.Conn).SyscallConn()
	must.OK(t, err)
	must.OK(t, raw.Control(func(fd uintptr) {
		mark, err = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT)
	}))
	must.OK(t, err)
	return mark
}

// The low watermark is raised only during a large frame, or a following small frame would never be read. It is also
// lowered when the client stalls.
func TestBulkRestoresLowWatermark(t *testing.T) {
	one, conns := newTLSIdentity(t, newCA(t), "node"), make(chan *Conn, 1)
	d := open(t, Options{TLS: one.server(tls.NoClientCert), MaxQueuedBytes: 1 << 30}, func(c *Conn) error {
		end := c.beginBulk()
		defer end()
		conns <- c
		return echo(c)
	})
	c, err := dialTLS(t, d, &tls.Config{RootCAs: one.roots})
	must.OK(t, err)
	served := <-conns
	bubble.Eventually(t, func() bool { return lowWatermark(t, served) == 1 })
	for _, size := range []int{1, 4 << 20, 1, 2*chunkBytes + bulkBytes + bulkMargin} {
		body := bytes.Repeat([]byte{7}, size)
		mustWrite(t, c, frame(body))
		if got := mustRead(t, c, size+4); !bytes.Equal(got[4:], body) || lowWatermark(t, served) != 1 {
			t.Fatalf("size %d: the body differs, or the mark stays at %d", size, lowWatermark(t, served))
		}
	}
}

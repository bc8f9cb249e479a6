package wire

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestSockets accepts connections from several sockets through one listener, and then closes one socket.
func TestSockets(t *testing.T) {
	var sockets [3]net.Listener
	for i := range sockets {
		var err error
		if sockets[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	all := NewSockets(sockets[0])
	all.Add(sockets[1])
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := all.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte{1}) // a lost write fails the test below
			_ = c.Close()
		}
	}()
	all.Add(sockets[2])
	responds := func(s net.Listener) bool {
		c, err := net.DialTimeout("tcp", s.Addr().String(), time.Minute)
		if err != nil {
			return false
		}
		defer func() { _ = c.Close() }() // only a probe
		b, _ := io.ReadAll(c)
		return len(b) == 1
	}
	for i, s := range sockets {
		if !responds(s) {
			t.Errorf("no response on socket %d", i)
		}
	}
	must.OK(t, sockets[1].Close())
	if responds(sockets[1]) || !responds(sockets[0]) || !responds(sockets[2]) {
		t.Error("the wrong sockets are closed")
	}
	must.OK(t, all.Close())
	<-done
	for i, s := range sockets {
		if responds(s) {
			t.Errorf("socket %d is open", i)
		}
	}
	late, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	all.Add(late)
	if responds(late) {
		t.Error("a socket that comes too late is open")
	}
}

package nowait

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"
)

// pair returns two connected sockets, the first of them wrapped.
func pair(t *testing.T, wrap func(net.Conn) net.Conn) (ours net.Conn, theirs *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dialed.Close() })
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = accepted.Close() })
	return wrap(accepted), dialed.(*net.TCPConn)
}

// The buffers exceed one call's limits in number and size, and the capacity of the socket buffers.
func TestBytesComeBackInOrder(t *testing.T) {
	ours, theirs := pair(t, Socket)
	source := rand.NewChaCha8([32]byte{})
	rng := rand.New(source)
	sent := make([]byte, 24<<20)
	_, _ = source.Read(sent)
	single, rest := sent[:3<<20], sent[3<<20:]
	var pieces net.Buffers
	for len(rest) > 0 {
		most := []int{0, 9, 2000}[rng.IntN(3)]
		if len(pieces)%300 == 299 {
			most = 3 << 20
		}
		n := min(rng.IntN(most+1), len(rest))
		pieces, rest = append(pieces, rest[:n]), rest[n:]
	}
	go func() {
		_, _ = io.Copy(theirs, theirs) // an error shows up as missing bytes
		_ = theirs.Close()
	}()
	go func() {
		first, err := ours.Write(single)
		second, failed := WriteBuffers(ours, append(pieces, nil))
		if first != len(single) || first+int(second) != len(sent) || err != nil || failed != nil {
			t.Errorf("wrote %d and %d of %d bytes: %v, %v", first, second, len(sent), err, failed)
		}
		_ = ours.(interface{ CloseWrite() error }).CloseWrite()
	}()
	got, err := io.ReadAll(ours)
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes came back, which are not the %d that were sent: %v", len(got), len(sent), err)
	}
}

// Errors must match those of package net in both type and text.
func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	read := func(c net.Conn) error { _, err := c.Read(make([]byte, 1)); return err }
	flood := func(c net.Conn) (err error) {
		for b := make([]byte, 1<<20); err == nil; {
			_, err = c.Write(b)
		}
		return err
	}
	soon := func(ours net.Conn, _ *net.TCPConn) { _ = ours.SetDeadline(time.Now().Add(10 * time.Millisecond)) }
	closed := func(ours net.Conn, _ *net.TCPConn) { _ = ours.Close() }
	ended := func(_ net.Conn, theirs *net.TCPConn) { _ = theirs.Close() }
	reset := func(_ net.Conn, theirs *net.TCPConn) { _, _ = theirs.SetLinger(0), theirs.Close() }
	for _, c := range []struct {
		name   string
		before func(net.Conn, *net.TCPConn)
		do     func(net.Conn) error
		want   error // nil means a system-specific error
	}{
		{"read until the deadline", soon, read, os.ErrDeadlineExceeded},
		{"write until the deadline", soon, flood, os.ErrDeadlineExceeded},
		{"read from a closed socket", closed, read, net.ErrClosed},
		{"write to a closed socket", closed, flood, net.ErrClosed},
		{"read at the end", ended, read, io.EOF},
		{"read after a reset", reset, read, nil},
		{"write after a reset", func(ours net.Conn, theirs *net.TCPConn) {
			reset(ours, theirs)
			_ = read(ours)
		}, flood, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			var words []string
			for _, wrap := range []func(net.Conn) net.Conn{Socket, func(c net.Conn) net.Conn { return c }} {
				ours, theirs := pair(t, wrap)
				c.before(ours, theirs)
				err := c.do(ours)
				if err == nil || c.want != nil && !errors.Is(err, c.want) {
					t.Fatalf("error %v, want %v", err, c.want)
				}
				if op, ok := err.(*net.OpError); ok {
					op.Source, op.Addr = nil, nil // the ports differ
				}
				words = append(words, err.Error())
			}
			if words[0] != words[1] {
				t.Errorf("%q, but package net says %q", words[0], words[1])
			}
		})
	}
}

package wire

import (
	"bytes"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// recordingSocket records written bytes. It is not a TCP socket, so each piece is a separate write.
type recordingSocket struct {
	net.Conn
	bytes         []byte
	writes, steps int
}

func (r *recordingSocket) Write(p []byte) (int, error) {
	r.bytes, r.writes = append(r.bytes, p...), r.writes+1
	return len(p), nil
}

func (r *recordingSocket) SetWriteDeadline(time.Time) error {
	r.steps++
	return nil
}

// A 3 MB reply is written intact and in few steps, for any piece sizes. The Java producer creates batches of up to 16
// KiB.
func TestLargeReplyIsWrittenInFewSteps(t *testing.T) {
	want := make([]byte, 3e6)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	for _, tc := range []struct {
		sizes         []int // piece sizes, used cyclically
		steps, writes int   // upper limits
	}{
		{[]int{3e6}, 3, 4},
		{[]int{16 << 10}, 3, 190},
		{[]int{40, 0, 16000}, 3, 380},
		{[]int{100}, 46, 46},
		{[]int{1, joinBelow - 1}, 46, 46},
		{[]int{joinBelow, 7, 7, writeBytes - 1}, 3, 12},
	} {
		const buffered = 10
		var pieces net.Buffers
		for rest := want[buffered:]; len(rest) > 0; {
			n := min(tc.sizes[len(pieces)%len(tc.sizes)], len(rest))
			pieces, rest = append(pieces, rest[:n]), rest[n:]
		}
		socket := &recordingSocket{}
		c := &Conn{listener: &Listener{count: newCounters(nil, "")}, socket: socket, stream: socket}
		buf := &writeBuffer{bytes: bytes.Clone(want[:buffered])}
		if err := c.gather(buf, pieces); err != nil || len(buf.bytes) > 0 || !bytes.Equal(socket.bytes, want) {
			t.Errorf("pieces of %v: %d bytes have left, which are not the reply: %v", tc.sizes, len(socket.bytes), err)
		}
		if socket.steps > tc.steps || socket.writes > tc.writes {
			t.Errorf("pieces of %v: %d steps and %d writes, want at most %d and %d", tc.sizes, socket.steps,
				socket.writes, tc.steps, tc.writes)
		}
	}
}

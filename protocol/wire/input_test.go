package wire

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// Pipelined frames of all sizes, split at arbitrary points, are read intact and in order, both from a socket and from a
// pipe, which has no file descriptor.
func TestFramesSplitAnywhere(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var want [][]byte
	var stream []byte
	for i := range 400 {
		body := bytes.Repeat([]byte{byte(i)},
			[]int{rng.IntN(40), rng.IntN(2000), rng.IntN(3 * inputBytes)}[rng.IntN(3)])
		want = append(want, body)
		stream = append(stream, frame(body)...)
	}
	for _, kind := range []string{"socket", "pipe"} {
		t.Run(kind, func(t *testing.T) {
			got := make(chan []byte, len(want))
			read := func(c *Conn) error {
				for {
					f, err := c.ReadFrame()
					if err != nil {
						return err
					}
					got <- f.Bytes
					f.Release()
				}
			}
			d := open(t, Options{}, read)
			var client net.Conn
			if kind == "socket" {
				client = d.dial(t)
			} else {
				ours, theirs := net.Pipe()
				client = ours
				go func() { _ = read(newConn(d.Listener, theirs)) }() // finally returns io.EOF
			}
			go func() {
				defer client.Close()
				for rest := stream; len(rest) > 0; {
					n := min(len(rest), 1+rng.IntN(2*inputBytes))
					if _, err := client.Write(rest[:n]); err != nil {
						return
					}
					rest = rest[n:]
				}
			}()
			for i, w := range want {
				if g := <-got; !bytes.Equal(g, w) {
					t.Fatalf("frame %d: %s", i, fmt.Sprintf("%d bytes of %d, want %d of %d", len(g), g[:min(1, len(g))],
						len(w), w[:min(1, len(w))]))
				}
			}
		})
	}
}

// An idle connection holds no read-ahead buffer.
func TestIdleConnectionHoldsNoReadAhead(t *testing.T) {
	seen := make(chan bool)
	d := open(t, Options{}, func(c *Conn) error {
		for {
			f, err := c.ReadFrame()
			if err != nil {
				return err
			}
			f.Release()
			seen <- c.in.buf == nil
		}
	})
	c := d.dial(t)
	if _, err := c.Write(frame([]byte("one"))); err != nil {
		t.Fatal(err)
	}
	if !<-seen {
		t.Error("the buffer was kept")
	}
}

package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
)

// testListener is a listener under test, with its log.
type testListener struct {
	*Listener
	log *logtext.Text
}

func open(t *testing.T, o Options, handle Handler) testListener {
	t.Helper()
	log := &logtext.Text{}
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	if o.Name == "" {
		o.Name = "TEST"
	}
	l, err := Listen("127.0.0.1:0", o)
	must.OK(t, err)
	served := make(chan error, 1)
	go func() { served <- l.Serve(handle) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		if err := l.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return testListener{l, log}
}

func (d testListener) dial(t *testing.T) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", d.Addr().String())
	must.OK(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func frame(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func echo(c *Conn) error {
	for {
		f, err := c.ReadFrame()
		if err != nil {
			return err
		}
		err = c.Send(frame(f.Bytes))
		f.Release()
		if err != nil {
			return err
		}
	}
}

func mustWrite(t *testing.T, c net.Conn, b []byte) {
	t.Helper()
	if _, err := c.Write(b); err != nil {
		t.Fatal(err)
	}
}

func mustRead(t *testing.T, c net.Conn, n int) []byte {
	t.Helper()
	b := make([]byte, n)
	if _, err := io.ReadFull(c, b); err != nil {
		t.Fatal(err)
	}
	return b
}

// mustBeClosed waits until the server closes the connection and returns the bytes that it sent.
func mustBeClosed(t *testing.T, c net.Conn) string {
	t.Helper()
	b, _ := io.ReadAll(c) // a reset also counts as closed
	return string(b)
}

func TestEchoFramesOfEverySize(t *testing.T) {
	d := open(t, Options{MaxQueuedBytes: 1 << 30}, echo)
	c := d.dial(t)
	for _, size := range []int{0, 1, directFrom - 1, directFrom, inputBytes - 5, inputBytes - 4, inputBytes - 3,
		inputBytes, inputBytes + directFrom - 5, inputBytes + directFrom, copyBytes, copyBytes + 1,
		chunkBytes - 1, chunkBytes, chunkBytes + 1, writeBytes + 7, 1 << 20, chunkBytes*growth + 1, 20 << 20} {
		body := bytes.Repeat([]byte{byte(size), byte(size >> 8), 3}, size/3+1)[:size]
		go func() { _, _ = c.Write(frame(body)) }()
		if got := mustRead(t, c, size+4); !bytes.Equal(got[4:], body) {
			t.Fatalf("size %d: body differs", size)
		}
	}
	bubble.Eventually(t, func() bool { return d.Budget().Used() == 0 }) // the last frame is released after its reply
}

func TestPipelinedFramesInOneWrite(t *testing.T) {
	d := open(t, Options{}, echo)
	c := d.dial(t)
	var all []byte
	for i := range 500 {
		all = append(all, frame(fmt.Appendf(nil, "request %d", i))...)
	}
	go func() { _, _ = c.Write(all) }()
	if got := mustRead(t, c, len(all)); !bytes.Equal(got, all) {
		t.Fatal("replies differ from requests")
	}
}

func TestHostileLengths(t *testing.T) {
	for name, first := range map[string][]byte{
		"2 GiB":    {0x7f, 0xff, 0xff, 0xff},
		"negative": {0xff, 0xff, 0xff, 0xff},
		"over":     {0x06, 0x40, 0x00, 0x01},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, Options{}, echo)
			c := d.dial(t)
			mustWrite(t, c, first)
			mustBeClosed(t, c)
		})
	}
}

func TestWrongProtocolErrorNamesPort(t *testing.T) {
	for name, tc := range map[string]struct {
		speaks Protocol
		bytes  []byte
		want   string
	}{
		"http on kafka": {
			Kafka, []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
			"received what looks like HTTP on a Kafka listener (TEST); try port 8080",
		},
		"tls on kafka": {
			Kafka, []byte{0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0, 1, 0xfc, 3, 3, 0},
			"received what looks like TLS on a Kafka listener (TEST)",
		},
		"rocketmq on kafka": {
			Kafka, append([]byte{0, 0, 0, 100, 0, 0, 0, 96}, `{"code":105,"flag":0}`...),
			"received what looks like RocketMQ on a Kafka listener (TEST); try port 10911",
		},
		"kafka on rocketmq": {
			RocketMQ, []byte{0, 0, 0, 20, 0, 18, 0, 3, 0, 0, 0, 1, 0, 4},
			"received what looks like Kafka on a RocketMQ listener (TEST); try port 9092",
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t,
				Options{Protocol: tc.speaks, Ports: map[Protocol]int{HTTP: 8080, Kafka: 9092, RocketMQ: 10911}}, echo)
			c := d.dial(t)
			mustWrite(t, c, tc.bytes)
			said := mustBeClosed(t, c)
			bubble.Eventually(t, func() bool { return d.Connections() == 0 })
			if !strings.Contains(d.log.String(), tc.want) {
				t.Errorf("log says %s", d.log)
			}
			if strings.HasPrefix(name, "http") != strings.Contains(said, tc.want) {
				t.Errorf("client received %q", said)
			}
		})
	}
}

// TestToolsPreface checks that the preface is recognized however it is split, and that other clients' bytes are left
// intact.
func TestToolsPreface(t *testing.T) {
	request := append([]byte{0, 0, 0, 100, 0, 0, 0, 96}, `{"code":105,"flag":0`+strings.Repeat(" ", 76)...)
	for name, tc := range map[string]struct {
		pieces []string
		want   string
	}{
		"at once":      {[]string{string(toolsPreface) + string(request)}, "tool"},
		"in pieces":    {[]string{"duo", "log tools", string(request)}, "tool"},
		"a Kafka call": {[]string{"\x00\x00\x00\x0a\x00\x12\x00\x03\x00\x00\x00\x01\x00\x00"}, "kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, Options{Protocol: Kafka}, func(c *Conn) error {
				isTool, err := c.TakeToolsPreface()
				if err != nil {
					return err
				}
				if _, err := c.ReadFrame(); err != nil {
					return err
				}
				if isTool {
					return c.Send([]byte("tool"))
				}
				return c.Send([]byte("kafka"))
			})
			c := d.dial(t)
			for _, piece := range tc.pieces {
				mustWrite(t, c, []byte(piece))
			}
			if got := mustRead(t, c, len(tc.want)); string(got) != tc.want {
				t.Errorf("it was taken for %q", got)
			}
		})
	}
}

func TestLimitsOnConnections(t *testing.T) {
	for name, o := range map[string]Options{
		"total":       {MaxConnections: 2},
		"per address": {MaxConnectionsPerIP: 2},
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, o, echo)
			a, b := d.dial(t), d.dial(t)
			for _, c := range []net.Conn{a, b} {
				mustWrite(t, c, frame([]byte("hi")))
				mustRead(t, c, 6)
			}
			mustBeClosed(t, d.dial(t))
			bubble.Eventually(t, func() bool { return strings.Contains(d.log.String(), "connection rejected") })
			_ = a.Close()
			bubble.Eventually(t, func() bool { return d.Connections() == 1 })
			c := d.dial(t)
			mustWrite(t, c, frame([]byte("hi")))
			mustRead(t, c, 6)
		})
	}
}

func TestPerAddressLimitOverride(t *testing.T) {
	d := open(t, Options{}, echo)
	d.SetMaxConnections(9, 0, nil)
	mustBeClosed(t, d.dial(t))
	d.SetMaxConnections(9, 0, map[netip.Addr]int{netip.MustParseAddr("127.0.0.1"): 1})
	c := d.dial(t)
	mustWrite(t, c, frame([]byte("hi")))
	mustRead(t, c, 6)
	mustBeClosed(t, d.dial(t))
}

func TestPortInUseError(t *testing.T) {
	d := open(t, Options{}, echo)
	_, err := Listen(d.Addr().String(), Options{Name: "OTHER"})
	if err == nil || !strings.Contains(err.Error(), "already in use") {
		t.Fatalf("got %v", err)
	}
}

func TestRepliesAreSentInOrder(t *testing.T) {
	release := make(chan struct{})
	d := open(t, Options{}, func(c *Conn) error {
		f, err := c.ReadFrame()
		if err != nil {
			return err
		}
		defer f.Release()
		_ = c.Send([]byte("1"))
		_ = c.SendDeferred(f, func([]byte) (Reply, error) {
			<-release
			return Reply{Pieces: net.Buffers{[]byte("2")}}, nil
		})
		_ = c.SendDeferred(f, func([]byte) (Reply, error) { return Reply{}, nil })
		_ = c.Send([]byte("3"))
		return nil
	})
	c := d.dial(t)
	mustWrite(t, c, frame(nil))
	if got := mustRead(t, c, 1); got[0] != '1' {
		t.Fatalf("first reply is %q", got)
	}
	close(release)
	if got := mustBeClosed(t, c); got != "23" {
		t.Fatalf("then came %q", got)
	}
}

func TestPanicClosesOneConnection(t *testing.T) {
	d := open(t, Options{}, func(c *Conn) error {
		f, err := c.ReadFrame()
		if err != nil {
			return err
		}
		defer f.Release()
		switch string(f.Bytes) {
		case "now":
			panic("reading side")
		case "later":
			_ = c.SendDeferred(f, func([]byte) (Reply, error) { panic("writing side") })
			<-c.Context().Done()
		}
		return c.Send([]byte("fine"))
	})
	for _, when := range []string{"now", "later"} {
		c := d.dial(t)
		mustWrite(t, c, frame([]byte(when)))
		mustBeClosed(t, c)
	}
	c := d.dial(t)
	mustWrite(t, c, frame(nil))
	if got := mustBeClosed(t, c); got != "fine" {
		t.Fatalf("got %q", got)
	}
	bubble.Eventually(t, func() bool { return strings.Contains(d.log.String(), "writing side") })
}

func TestCloseDrains(t *testing.T) {
	received, release := make(chan struct{}), make(chan struct{})
	d := open(t, Options{}, func(c *Conn) error {
		for {
			f, err := c.ReadFrame()
			if err != nil {
				return err
			}
			f.Release()
			close(received)
			_ = c.SendDeferred(f, func([]byte) (Reply, error) {
				<-c.Draining()
				<-release
				return Reply{Pieces: net.Buffers{[]byte("answer")}}, nil
			})
		}
	})
	busy, idle := d.dial(t), d.dial(t)
	mustWrite(t, busy, frame([]byte("question")))
	<-received
	closed := make(chan error, 1)
	go func() { closed <- d.Close(context.Background()) }()
	mustBeClosed(t, idle)
	close(release)
	if got := mustBeClosed(t, busy); got != "answer" {
		t.Errorf("got %q", got)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

func TestCloseForcesAfterDeadline(t *testing.T) {
	received := make(chan struct{})
	d := open(t, Options{}, func(c *Conn) error {
		f, err := c.ReadFrame()
		if err != nil {
			return err
		}
		f.Release()
		close(received)
		<-c.Context().Done()
		return nil
	})
	c := d.dial(t)
	mustWrite(t, c, frame(nil))
	<-received
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := d.Close(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	mustBeClosed(t, c)
}

// A reply that its sender writes directly keeps its order: replies queued meanwhile follow it.
func TestBorrowedRepliesKeepOrder(t *testing.T) {
	large := bytes.Repeat([]byte("a"), 3*writeBytes)
	d := open(t, Options{MaxQueuedBytes: 1 << 30}, func(c *Conn) error {
		var inside error
		err := c.SendBorrowed(func() {
			inside = errors.Join(c.Send([]byte("b")), c.SendBorrowed(func() {}, []byte("c")))
		}, large)
		return errors.Join(err, inside, c.SendBorrowed(func() {}, []byte("d")))
	})
	if got, err := io.ReadAll(d.dial(t)); err != nil || string(got) != string(large)+"bcd" {
		t.Errorf("%d bytes that end with %q, %v", len(got), got[max(len(got)-5, 0):], err)
	}
}

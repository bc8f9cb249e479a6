package wire

import (
	"io"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

// TestStream checks that a stream handler receives all bytes, that other protocols do not reach it, and that a closing
// listener lets the handler decide when to finish.
func TestStream(t *testing.T) {
	began, served := make(chan struct{}), make(chan string, 1)
	d := open(t, Options{Protocol: GRPC, Ports: map[Protocol]int{Kafka: 9092}}, func(c *Conn) error {
		stream, err := c.Stream()
		if err != nil {
			return err
		}
		close(began)
		<-c.Draining()
		all, err := io.ReadAll(stream)
		served <- string(all)
		return err
	})
	stranger := d.dial(t)
	mustWrite(t, stranger, []byte("\x00\x00\x00\x20\x00\x12\x00\x03\x00\x00\x00\x01\x00\x01x"))
	if _, err := io.ReadAll(stranger); err != nil {
		t.Error(err)
	}
	bubble.Eventually(t, func() bool { // logged after the connection closes
		return strings.Contains(d.log.String(),
			"received what looks like Kafka on a gRPC listener (TEST); try port 9092")
	})
	client := d.dial(t)
	const text = "PRI * HTTP/2.0\r\n\r\nand more"
	mustWrite(t, client, []byte(text))
	<-began
	closed := make(chan error, 1)
	go func() { closed <- d.Close(t.Context()) }()
	<-d.draining
	must.OK(t, client.Close())
	if got := <-served; got != text {
		t.Errorf("the handler has read %q", got)
	}
	must.OK(t, <-closed)
}

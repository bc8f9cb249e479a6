package wire

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
)

// exchange sends a request to an echo handler and reads the response.
func exchange(c net.Conn) error {
	request := frame([]byte("request"))
	if _, err := c.Write(request); err != nil {
		return err
	}
	_, err := io.ReadFull(c, request)
	return err
}

func TestDrainingConnectionServesUntilQuiet(t *testing.T) {
	for name, tt := range map[string]struct {
		pause    time.Duration // between a response and the next request
		answered int
	}{
		"quiet client":    {pause: quietTime + time.Millisecond, answered: 0},
		"steady client":   {pause: 70 * time.Millisecond, answered: int(graceTime / (70 * time.Millisecond))},
		"spinning client": {pause: 0, answered: graceFrames},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var network memnet.Network
				socket, err := network.Listen("127.0.0.1:9092")
				must.OK(t, err)
				o := Options{Name: "TEST", Protocol: Kafka, Logger: slog.New(slog.DiscardHandler)}
				l, err := NewListener(socket, o)
				must.OK(t, err)
				go func() {
					_ = l.Serve(func(c *Conn) error { // returns on Close
						c.tool = true // the test's frames are not Kafka's
						return echo(c)
					})
				}()
				c, err := network.Dial(t.Context(), "127.0.0.1:9092")
				must.OK(t, err)
				must.OK(t, exchange(c))

				closed := make(chan error)
				go func() { closed <- l.Close(context.Background()) }()
				bubble.Sleep(time.Nanosecond)
				answered := 0
				for time.Sleep(tt.pause); exchange(c) == nil; time.Sleep(tt.pause) {
					answered++
				}
				must.OK(t, c.Close())
				must.OK(t, <-closed)
				if answered != tt.answered {
					t.Errorf("%d requests were answered during the drain, want %d", answered, tt.answered)
				}
			})
		})
	}
}

func TestDrainResetsOnlyRocketMQConnections(t *testing.T) {
	for protocol, want := range map[Protocol]error{RocketMQ: syscall.ECONNRESET, Kafka: io.EOF} {
		d := open(t, Options{Protocol: protocol}, func(c *Conn) error {
			c.tool = true // the test's frames belong to neither protocol
			return echo(c)
		})
		c := d.dial(t)
		must.OK(t, exchange(c))
		must.OK(t, d.Close(context.Background()))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("%s: the connection ended with %v, want %v", protocol, err, want)
		}
	}
}

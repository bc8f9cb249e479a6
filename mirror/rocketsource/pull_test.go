package rocketsource

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
)

var firstQueue = source.Queue{Broker: "broker-a"}

// threeMessages has the offsets 5 to 7. The last one is a retry.
var threeMessages = queue(5, remoting.Message{Body: []byte("a")}, remoting.Message{Body: []byte("b")},
	remoting.Message{Body: []byte("c"), ReconsumeTimes: 1})

func TestLaneRead(t *testing.T) {
	withheld := func(r *remoting.Command) *remoting.Command {
		return threeMessages(r).Field(remoting.WithheldReasonField, "too large")
	}
	for _, c := range []struct {
		name              string
		offset, timestamp int64
		pull              handler
		end               int64
		want, err         string
		broken            bool
	}{
		{name: "from the start", offset: 5, pull: threeMessages, want: "3 batches, 5 to 8, next 8, produced 7"},
		{name: "resumed", offset: 7, timestamp: 1006, pull: threeMessages,
			want: "1 batches, 5 to 8, next 8, produced 0"},
		{name: "deleted offsets", offset: 2, pull: threeMessages, want: "0 batches, 5 to 8, next 0, produced 0"},
		{name: "replaced message", offset: 7, timestamp: 9, pull: threeMessages, err: "another message", broken: true},
		{name: "truncated", offset: 9, pull: threeMessages, end: 8, err: "offsets 8 to 8", broken: true},
		{name: "throttled", offset: 9, pull: queue(0), end: 20, err: "does not serve offset 9"},
		{name: "withheld", offset: 5, pull: withheld, err: "too large", broken: true},
		{name: "denied", offset: 5, pull: status(remoting.NoPermission), err: source.ErrDenied.Error()},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := script{remoting.PullMessage: c.pull, remoting.GetMaxOffset: number("offset", c.end)}
			serve(t, s, func(t *testing.T, d *Destination, _ *server) {
				cursor := &source.Cursor{Topic: "orders", Queue: firstQueue, Offset: c.offset, Timestamp: c.timestamp}
				lost := &source.Cursor{Topic: "orders", Queue: source.Queue{Broker: "broker-z"}}
				lanes, err := d.Lanes(t.Context(), []*source.Cursor{lost, cursor})
				must.OK(t, err)
				checkError(t, lost.Err, "not registered")
				chunks, err := lanes[0].Read(t.Context(), lanes[0].Cursors, pullBytes)
				checkError(t, err, c.err)
				if _, broken := errors.AsType[*source.BrokenError](err); broken != c.broken {
					t.Errorf("%v is permanent: %v", err, broken)
				}
				got := ""
				for _, k := range chunks {
					got += fmt.Sprintf("%d batches, %d to %d, next %d, produced %d", len(k.Batches), k.Start, k.End,
						k.Next, k.Produced)
				}
				if got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestUnresponsiveBrokerIsReconnected(t *testing.T) {
	silent := func(*remoting.Command) *remoting.Command { return nil }
	s := script{remoting.GetAllConsumerOffset: inTurn(silent, body(`{"offsetTable":{"orders@g":{0:4}}}`))}
	serve(t, s, func(t *testing.T, d *Destination, _ *server) {
		groups := []*source.GroupAt{{Name: "g"}}
		if err := d.Positions(t.Context(), groups); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("the first attempt returns %v", err)
		}
		must.OK(t, d.Positions(t.Context(), groups))
		if got := groups[0].Committed[source.Address{Topic: "orders", Queue: firstQueue}]; got != 4 {
			t.Errorf("the group is at %d", got)
		}
	})
}

package rocketsource

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestLayoutAndRights(t *testing.T) {
	closed := writable(1)
	closed.Perm = rocketfmt.PermRead
	serve(t, script{
		remoting.GetAllTopicConfig: topicsOf(map[string]remoting.TopicConfig{"orders": writable(2), "closed": closed}),
		remoting.GetMaxOffset:      number("offset", 7),
	}, func(t *testing.T, d *Destination, _ *server) {
		layout, err := d.Layout(t.Context(), []string{"orders", "absent"})
		must.OK(t, err)
		if orders := layout.Topics["orders"]; len(layout.Topics) != 1 || len(orders) != 2 || orders[1].End != 7 {
			t.Errorf("the layout is %+v", layout)
		}
		missing, err := d.MissingRights(t.Context(), []string{"orders", "closed", "absent"}, nil)
		must.OK(t, err)
		if len(missing) != 1 || !strings.Contains(missing[0], `"closed"`) {
			t.Errorf("missing rights: %q", missing)
		}
	})
}

func TestGrow(t *testing.T) {
	existing := remoting.TopicConfig{Perm: rocketfmt.PermRead, ReadQueues: 4, WriteQueues: 2}
	for _, c := range []struct {
		topic     string
		last      int32
		code      remoting.ResponseCode
		want, err string // read queues, write queues, permission and attributes
	}{
		{topic: "orders", last: 1},
		{topic: "orders", last: 2, want: "4 3 4"},
		{topic: "new", last: 0, want: "1 1 6 +message.type=FIFO"},
		{topic: "%RETRY%g", last: 0, want: "1 1 6"},
		{topic: "orders", last: 4, code: remoting.NoPermission, want: "5 5 4", err: "needs Create and Update"},
	} {
		serve(t, script{
			remoting.GetAllTopicConfig:    topicsOf(map[string]remoting.TopicConfig{"orders": existing}),
			remoting.UpdateAndCreateTopic: status(c.code),
		}, func(t *testing.T, d *Destination, b *server) {
			queues := []source.Queue{{Broker: "broker-a", Number: c.last}}
			checkError(t, d.Grow(t.Context(), c.topic, queues, &image.Settings{MessageType: image.FIFOMessages}), c.err)
			got := ""
			for _, r := range b.requests(remoting.UpdateAndCreateTopic) {
				got += fieldsOf(r, "readQueueNums", "writeQueueNums", "perm", "attributes")
			}
			if got != c.want {
				t.Errorf("%+v: sent %q", c, got)
			}
		})
	}
}

func TestScan(t *testing.T) {
	s := script{remoting.PullMessage: threeMessages, remoting.GetMaxOffset: number("offset", 8)}
	serve(t, s, func(t *testing.T, d *Destination, _ *server) {
		for _, c := range []struct {
			from, next int64
			batches    int
		}{{2, 2, 0}, {6, 8, 2}, {8, 8, 0}, {9, 9, 0}} {
			page, err := d.Scan(t.Context(), source.Address{Topic: "orders", Queue: firstQueue}, c.from)
			must.OK(t, err)
			if page.Next != c.next || len(page.Batches) != c.batches || page.Start != 5 || page.End != 8 {
				t.Errorf("%+v: got %+v", c, page)
			}
		}
	})
}

// A send may be repeated at once only if it is known to have had no effect.
func TestSendOutcomes(t *testing.T) {
	stored := func(code remoting.ResponseCode) handler {
		return func(r *remoting.Command) *remoting.Command { return r.Response(code, "").IntField("queueOffset", 9) }
	}
	for _, c := range []struct {
		name, topic string
		send        handler
		err         string
		rejected    bool
		sends       int
	}{
		{"stored", "orders", stored(remoting.Success), "", false, 1},
		{"stored only on the master", "orders", stored(remoting.FlushSlaveTimeout), "", false, 1},
		{"new group", "%RETRY%g", inTurn(status(remoting.SubscriptionGroupNotExist), stored(remoting.Success)),
			"", false, 2},
		{"too large", "orders", status(remoting.MessageIllegal), "maxMessageSize", true, 1},
		{"denied", "orders", status(remoting.NoPermission), `Pub on topic "orders"`, true, 1},
		{"unknown outcome", "orders", status(remoting.SystemError), "scripted", false, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := script{
				remoting.SendMessage: c.send, remoting.UpdateAndCreateSubscriptionGroup: status(remoting.Success),
			}
			serve(t, s, func(t *testing.T, d *Destination, b *server) {
				at := source.Address{Topic: c.topic, Queue: firstQueue}
				offset, err := d.Send(t.Context(), at, &message.Message{Body: []byte("a")})
				checkError(t, err, c.err)
				if errors.Is(err, source.ErrRejected) != c.rejected || (offset == 9) != (err == nil) {
					t.Errorf("got offset %d and %v", offset, err)
				}
				if sends := len(b.requests(remoting.SendMessage)); sends != c.sends {
					t.Errorf("sent %d times", sends)
				}
			})
		})
	}
}

func TestSendCompressesLargeAndEmptyBodies(t *testing.T) {
	random := make([]byte, compressFrom)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	for _, c := range []struct {
		body       []byte
		compressed bool
	}{{nil, true}, {make([]byte, compressFrom-1), false}, {make([]byte, compressFrom), true}, {random, false}} {
		r := sendRequest(source.Address{}, &message.Message{Body: c.body})
		sent := message.Message{Body: r.Body, Attributes: message.Attributes{SysFlag: r.Reader().Int32("sysFlag")}}
		if compressed := sent.SysFlag&rocketfmt.SysCompressed != 0; compressed != c.compressed {
			t.Errorf("%d bytes are compressed: %v", len(c.body), compressed)
		}
		must.OK(t, sent.Expand(maxBodyBytes))
		if !bytes.Equal(sent.Body, c.body) {
			t.Errorf("%d bytes arrive as %d other bytes", len(c.body), len(sent.Body))
		}
	}
}

func TestCommitLeavesActiveGroupsAlone(t *testing.T) {
	offline, accepted := status(remoting.ConsumerNotOnline), status(remoting.Success)
	active := source.ErrGroupActive.Error()
	for _, c := range []struct {
		name            string
		members, update handler
		sent, err       string
	}{
		{"offline", offline, accepted, "orders logs ", ""},
		{"subscribed to one topic", body(`{"connectionSet":[{}],"subscriptionTable":{"orders":{}}}`), accepted,
			"logs ", active},
		{"pull consumer", body(`{"connectionSet":[{}]}`), accepted, "", active},
		{"new group", offline, inTurn(status(remoting.SubscriptionGroupNotExist), accepted), "orders orders logs ", ""},
		{"denied", offline, status(remoting.NoPermission), "orders ", "needs Get and Sub"},
	} {
		t.Run(c.name, func(t *testing.T) {
			serve(t, script{
				remoting.GetConsumerConnectionList: c.members, remoting.UpdateConsumerOffset: c.update,
				remoting.UpdateAndCreateSubscriptionGroup: accepted,
			}, func(t *testing.T, d *Destination, b *server) {
				offsets := []source.Offset{{Topic: "orders", Queue: firstQueue}, {Topic: "logs", Queue: firstQueue}}
				checkError(t, d.Commit(t.Context(), &source.GroupAt{Name: "g"}, offsets), c.err)
				sent := ""
				for _, r := range b.requests(remoting.UpdateConsumerOffset) {
					sent += fieldsOf(r, "topic") + " "
				}
				if sent != c.sent {
					t.Errorf("committed %q, want %q", sent, c.sent)
				}
			})
		})
	}
}

func TestToolsRecognizeDuolog(t *testing.T) {
	for _, c := range []struct {
		code   remoting.ResponseCode
		assume bool
		err    string
	}{
		{remoting.Success, false, ""},
		{remoting.RequestCodeNotSupported, false, source.ErrNotDuolog.Error()},
		{remoting.NoPermission, true, "Alter on the cluster"},
	} {
		serve(t, script{remoting.DescribeMirrors: status(c.code)}, func(t *testing.T, d *Destination, _ *server) {
			tools, err := d.Tools(t.Context(), nil, c.assume)
			checkError(t, err, c.err)
			if err == nil {
				must.OK(t, tools.Close())
			}
		})
	}
}

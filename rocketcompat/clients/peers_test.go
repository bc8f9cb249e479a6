package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"

	"github.com/duolog/duolog/internal/auth/sasl"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// clientsMessage announces connected clients of group g. An empty id is a disconnected client.
func clientsMessage(t *testing.T, start, number uint64, full bool, ids ...string) []byte {
	t.Helper()
	l := &peerMessage{About: aboutClients, Start: start, Number: number, Full: full}
	for i, id := range ids {
		m := clientState{Session: int64(i + 1), Entrance: "ROCKETMQ", Language: "JAVA", Version: remoting.Version}
		if id != "" {
			m.Beat = &remoting.Heartbeat{ClientID: id,
				Consumers: []remoting.ConsumerData{{Group: "g", Type: remoting.ConsumePassively,
					Model:         remoting.Clustering,
					Subscriptions: []remoting.SubscriptionData{{Topic: "T", Expression: "*", Version: 1}}}}}
		}
		b, err := json.Marshal(m)
		must.OK(t, err)
		l.Clients = append(l.Clients, b)
	}
	b, err := l.encode()
	must.OK(t, err)
	return b
}

// TestOldNodesAnnounceClients checks that a node's latest announcement wins, and that a restarted node loses its
// previous clients.
func TestOldNodesAnnounceClients(t *testing.T) {
	f := testRegistry(t, nil)
	f.peers = newPeers(f, nil) // without the refresh goroutine
	for _, step := range []struct {
		name    string
		message []byte
		fails   bool
		want    string
	}{
		{"a node of which nothing is known", clientsMessage(t, 1, 5, false, "a"), true, "[]"},
		{"all that it has", clientsMessage(t, 1, 6, true, "a", "b"), false, "[a b]"},
		{"one goes", clientsMessage(t, 1, 8, false, ""), false, "[b]"},
		{"an older message comes late", clientsMessage(t, 1, 7, false, "a"), false, "[b]"},
		{"the node restarted", clientsMessage(t, 2, 1, true, "c"), false, "[c]"},
		{"one has another name", clientsMessage(t, 2, 2, false, "d"), false, "[d]"},
	} {
		if _, err := serve(t, f, step.message); (err != nil) != step.fails {
			t.Errorf("%s: %v", step.name, err)
		}
		ids := f.MemberIDs(nil, "g")
		if got := fmt.Sprint(ids); got != step.want {
			t.Errorf("%s: members %s, want %s", step.name, got, step.want)
		}
	}
}

// TestClientsAreAnnouncedToOldNodes checks that once a legacy node announces its clients, this node announces its own,
// including existing ones, and resends lost announcements.
func TestClientsAreAnnouncedToOldNodes(t *testing.T) {
	received := make(chan *peerMessage, 10)
	// The legacy node accepts announcements, except for the first.
	f := testRegistry(t, func(_ context.Context, _ image.NodeID, channel uint8, _ bool, b []byte) ([]byte, error) {
		if channel == rpc.Channel {
			return nil, rpc.ErrLegacyNode
		}
		m, err := decodePeerMessage(b)
		if err == nil {
			received <- m
			if m.Number == 1 {
				err = errUnknownPeer
			}
		}
		return nil, err
	})
	f.peers = newPeers(f, nil)
	c := &fakeConnection{}
	f.heartbeat(f.Session(c), Info{ID: "m@1"}, beat("m@1", "g", remoting.Clustering, "T"))
	if f.HasOldPeers() {
		t.Error("a cluster of today has old nodes")
	}
	if _, err := serve(t, f, clientsMessage(t, 1, 1, true, "a")); err != nil ||
		!f.HasOldPeers() {
		t.Errorf("an old node is not noticed (%v)", err)
	}
	clients, _ := f.lists.begin(allShards)
	f.updateAll()
	f.peers.spawn(func() { f.peers.announceTo(f.peers.ctx, 2, clients) })
	for number := uint64(1); number <= 2; number++ {
		m := <-received
		var state clientState
		if m.About != aboutClients || m.Number != number || !m.Full || len(m.Clients) != 1 ||
			json.Unmarshal(m.Clients[0], &state) != nil || state.Beat.ClientID != "m@1" {
			t.Errorf("message %d is %+v", number, m)
		}
	}
	f.Remove(c)
	m := <-received
	var state clientState
	if m.Full || len(m.Clients) != 1 || json.Unmarshal(m.Clients[0], &state) != nil || state.Beat != nil {
		t.Errorf("update for a disconnected client is %+v", m)
	}
}

// TestForwardedPullsCarrySubscriptions covers a queue leader that does not know a client connected to another node.
func TestForwardedPullsCarrySubscriptions(t *testing.T) {
	f := testRegistry(t, nil)
	s := &fakeSession{name: "m"}
	b := beat("m@1", "g", remoting.Clustering, "T")
	b.Consumers[0].Subscriptions[0].Expression = "red || blue"
	register(f.table, s, b)
	pull := func(topic, version string) remoting.PullHeader {
		r := pullCommand(topic, version)
		h, err := remoting.DecodePull(f.withSubscription(r, s))
		must.OK(t, err)
		return h
	}
	if h := pull("T", "1"); h.Subscription != "red || blue" || h.SysFlag&remoting.PullSubscription == 0 {
		t.Errorf("it brings %+v", h)
	}
	for _, h := range []remoting.PullHeader{pull("T", "2"), pull("U", "1")} {
		if h.SysFlag&remoting.PullSubscription != 0 {
			t.Errorf("the pull carries a subscription that its client did not send: %+v", h)
		}
	}
}

func serve(t *testing.T, f *Registry, message rpc.Bytes) (rpc.Bytes, error) {
	return f.peers.servePeer(t.Context(), rpc.Origin{Node: 2}, &message)
}

func pullCommand(topic, version string) *remoting.Command {
	return remoting.NewRequest(remoting.PullMessage).Field("consumerGroup", "g").Field("topic", topic).
		Field("queueId", "0").Field("queueOffset", "0").Field("maxMsgNums", "1").Field("sysFlag", "0").
		Field("commitOffset", "0").Field("suspendTimeoutMillis", "0").Field("subVersion", version)
}

// fakeConnection is a connection on an unnamed listener.
type fakeConnection struct{ fakeSession }

func (*fakeConnection) Local() netip.AddrPort    { return netip.AddrPort{} }
func (*fakeConnection) Listener() *wire.Listener { return new(wire.Listener) }

// TestBadPeerMessages checks that a malformed message is an error, wherever it is truncated, and that a caller without
// a principal is anonymous.
func TestBadPeerMessages(t *testing.T) {
	f := testRegistry(t, nil)
	f.peers = newPeers(f, func(c *route.Caller, _ Session, r *remoting.Command) remoting.Result {
		return remoting.Reply(r.Response(remoting.Success, c.Principal))
	})
	whole, err := (&peerMessage{About: aboutRequest, Session: 1, command: pullCommand("T", "1")}).encode()
	must.OK(t, err)
	response, err := serve(t, f, whole)
	if got, _ := decodeCommand(response); err != nil || got == nil || got.Remark != sasl.Anonymous {
		t.Errorf("a pull returned %+v, %v; want the anonymous principal", got, err)
	}
	for end := range whole {
		if _, err := serve(t, f, whole[:end]); err == nil {
			t.Errorf("%d of %d bytes are accepted", end, len(whole))
		}
	}
}

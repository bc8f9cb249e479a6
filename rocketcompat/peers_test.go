package rocketcompat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore/group"
)

// unreachablePeers is a transport on which every call fails.
type unreachablePeers struct{}

func (unreachablePeers) Request(context.Context, image.NodeID, bool, []byte) ([]byte, error) {
	return nil, errors.New("out of reach")
}

func (unreachablePeers) Clients(context.Context, image.ShardID, group.Cursor) (group.Changes, error) {
	return group.Changes{}, errors.New("out of reach")
}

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
	n := openNode(t, vfs.NewMemory(), nil)
	n.front.peers = newPeers(n.front, unreachablePeers{}) // without the refresh goroutine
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
		if _, err := n.front.ServePeer(t.Context(), 2, step.message); (err != nil) != step.fails {
			t.Errorf("%s: %v", step.name, err)
		}
		ids := n.front.clients.memberIDs(nil, "g")
		if got := fmt.Sprint(ids); got != step.want {
			t.Errorf("%s: members %s, want %s", step.name, got, step.want)
		}
	}
}

// TestBadPeerMessages checks that a malformed message is an error, wherever it is truncated.
func TestBadPeerMessages(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	pull := &peerMessage{About: aboutRequest, Session: 1, Listener: "ROCKETMQ", command: pullRequest("T", 0, 0)}
	whole, err := pull.encode()
	must.OK(t, err)
	if _, err := n.front.ServePeer(t.Context(), 2, whole); err == nil {
		t.Error("a standalone node responds")
	}
	n.front.Join(unreachablePeers{})
	n.topic("T", 1)
	response, err := n.front.ServePeer(t.Context(), 2, whole)
	if got, _ := decodeCommand(response); err != nil || got == nil || got.Code != int32(remoting.PullNotFound) {
		t.Errorf("a pull returned %+v, %v", got, err)
	}
	for end := range whole {
		if _, err := n.front.ServePeer(t.Context(), 2, whole[:end]); err == nil {
			t.Errorf("%d of %d bytes are understood", end, len(whole))
		}
	}
	beat := &peerMessage{About: aboutRequest, command: remoting.NewRequest(remoting.HeartBeat)}
	b, _ := beat.encode()
	response, err = n.front.ServePeer(t.Context(), 2, b)
	if got, _ := decodeCommand(response); err != nil || got == nil ||
		got.Code != int32(remoting.RequestCodeNotSupported) {
		t.Errorf("a heartbeat, which nodes must not forward, returned %+v, %v", got, err)
	}
}

// oldNode accepts announcements as a legacy node does, except for the first message.
type oldNode struct {
	unreachablePeers
	received chan *peerMessage
}

func (o *oldNode) Request(_ context.Context, _ image.NodeID, _ bool, message []byte) ([]byte, error) {
	m, err := decodePeerMessage(message)
	if err != nil {
		return nil, err
	}
	o.received <- m
	if m.Number == 1 {
		return nil, errUnknownPeer
	}
	return nil, nil
}

// TestClientsAreAnnouncedToOldNodes checks that once a legacy node announces its clients, this node announces its own,
// including existing ones, and resends lost announcements.
func TestClientsAreAnnouncedToOldNodes(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	old := &oldNode{received: make(chan *peerMessage, 10)}
	n.front.peers = newPeers(n.front, old)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, c.call(heartbeatRequest("m@1", "g", "*")), remoting.Success)
	if n.front.HasOldPeers() {
		t.Error("a cluster of today has old nodes")
	}
	if _, err := n.front.ServePeer(t.Context(), 2, clientsMessage(t, 1, 1, true, "a")); err != nil ||
		!n.front.HasOldPeers() {
		t.Errorf("an old node is not noticed (%v)", err)
	}
	clients, _ := n.front.lists.begin(allShards)
	n.front.clients.updateAll()
	n.front.peers.spawn(func() { n.front.peers.announceTo(n.front.peers.ctx, 2, clients) })
	for number := uint64(1); number <= 2; number++ {
		m := <-old.received
		var state clientState
		if m.About != aboutClients || m.Number != number || !m.Full || len(m.Clients) != 1 ||
			json.Unmarshal(m.Clients[0], &state) != nil || state.Beat.ClientID != "m@1" {
			t.Errorf("message %d is %+v", number, m)
		}
	}
	_ = c.conn.Close()
	m := <-old.received
	var state clientState
	if m.Full || len(m.Clients) != 1 || json.Unmarshal(m.Clients[0], &state) != nil || state.Beat != nil {
		t.Errorf("update for a disconnected client is %+v", m)
	}
}

// TestForwardedPullsCarrySubscriptions covers a queue leader that does not know a client connected to another node.
func TestForwardedPullsCarrySubscriptions(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	s := &fakeSession{name: "m"}
	b := beat("m@1", "g", remoting.Clustering, "T")
	b.Consumers[0].Subscriptions[0].Expression = "red || blue"
	register(n.front.clients, s, b)
	pull := func(topic, version string) remoting.PullHeader {
		r := pullRequest(topic, 0, 0, with("consumerGroup", "g"), with("subVersion", version), with("sysFlag", "0"))
		h, err := remoting.DecodePull(n.front.withSubscription(r, s))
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

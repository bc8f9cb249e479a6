package clients

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service/rpc"
)

// Nodes at feature level 2 do not query coordinators for group membership: each announces its clients to all other
// nodes. While such a node is announcing, all nodes do the same and do not follow coordinators. This file and allShards
// can be deleted once upgrades from feature level 2 are not supported.

// announcements is the state of that protocol. It is guarded by peers.mu.
type announcements struct {
	// incarnation of this registry; invalidates the state of earlier ones on other nodes
	id   uint64
	to   map[image.NodeID]context.CancelFunc // the nodes that receive announcements
	from map[image.NodeID]announcer
}

// announcer is a node that announces its clients.
type announcer struct {
	id, messages uint64
	old          bool       // it is a legacy node
	start        image.UUID // the node's incarnation; its next one may be upgraded
}

const (
	// silence is the keepalive interval when nothing changes. A node that considered this one dead has dropped its
	// clients, and reports that in response to the next message.
	silence = 3 * time.Second
	// announceAgain is the interval of full announcements. Legacy nodes drop clients that have not been announced for
	// two minutes.
	announceAgain = 30 * time.Second
)

// HasOldPeers reports whether the cluster has legacy nodes, in which case coordinators do not know all clients.
func (f *Registry) HasOldPeers() bool { return f.oldPeers.Load() }

// findOld checks whether the cluster has legacy nodes.
func (n *peers) findOld() bool {
	img, found := n.registry.service.Image(), false
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, a := range n.old.from {
		node, ok := img.Node(id)
		found = found || ok && a.old && !node.Fenced && node.Incarnation == a.start
	}
	n.registry.oldPeers.Store(found)
	return found
}

// announce starts announcing the local clients to all nodes, and drops departed nodes and their clients.
func (n *peers) announce() {
	clients, begun := n.registry.lists.begin(allShards)
	if begun {
		n.registry.updateAll()
	}
	others := n.others()
	n.mu.Lock()
	defer n.mu.Unlock()
	for node, stop := range n.old.to {
		if !slices.Contains(others, node) {
			stop()
			delete(n.old.to, node)
		}
	}
	for node := range n.old.from {
		if !slices.Contains(others, node) {
			delete(n.old.from, node)
			n.loseAllBut(node, nil)
		}
	}
	for _, node := range others {
		if n.old.to[node] == nil && n.ctx.Err() == nil {
			ctx, stop := context.WithCancel(n.ctx)
			n.old.to[node] = stop
			n.running.Go(func() { n.announceTo(ctx, node, clients) })
		}
	}
}

// endAnnouncements is called when the last legacy node is gone. Announced clients remain valid until the coordinators'
// lists replace them.
func (n *peers) endAnnouncements() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, stop := range n.old.to {
		stop()
	}
	clear(n.old.to)
	n.registry.lists.end(allShards)
}

// announceTo sends announcements to one node. After a failure it resends the full list.
func (n *peers) announceTo(ctx context.Context, node image.NodeID, clients *group.Clients) {
	var cursor group.Cursor
	var began, written time.Time
	for number := uint64(1); ctx.Err() == nil; {
		if time.Since(began) > announceAgain {
			cursor, began = group.Cursor{}, time.Now()
		}
		changes, err := clients.After(ctx, cursor)
		if err != nil || changes.Cursor == cursor && time.Since(written) < silence {
			continue
		}
		m := &peerMessage{About: aboutClients, Start: n.old.id, Number: number, Full: changes.Whole, Compat: true}
		for _, c := range changes.Clients {
			if len(c.Details) == 0 {
				c.Details, _ = json.Marshal(clientState{Session: c.Session}) // cannot fail
			}
			m.Clients = append(m.Clients, c.Details)
		}
		number++
		cursor, written = changes.Cursor, time.Now()
		sending, cancel := context.WithTimeout(ctx, rpc.Timeout)
		if _, err := n.send(sending, node, m); err != nil {
			cursor = group.Cursor{}
			<-sending.Done() // back off before retrying
		}
		cancel()
	}
}

var errUnknownPeer = errors.New("no full client list has been received from that node yet")

// applyAnnouncement applies another node's announcement of its clients.
func (n *peers) applyAnnouncement(from image.NodeID, m *peerMessage) error {
	changed := make([]group.Client, len(m.Clients))
	for i, b := range m.Clients {
		var state clientState
		if err := json.Unmarshal(b, &state); err != nil {
			return err
		}
		changed[i].ClientKey = group.ClientKey{Node: int32(from), Session: state.Session}
		if state.Beat != nil {
			changed[i].Details = b
		}
	}
	node, _ := n.registry.service.Image().Node(from)
	n.mu.Lock()
	defer n.mu.Unlock()
	known, seen := n.old.from[from]
	restarted := !seen || known.id != m.Start
	switch {
	case n.ctx.Err() != nil:
		return n.ctx.Err()
	case !restarted && known.messages >= m.Number:
		return nil // superseded by a newer message
	case restarted && !m.Full:
		return errUnknownPeer
	}
	now := announcer{id: m.Start, messages: m.Number, old: !m.Compat}
	if node != nil {
		now.start = node.Incarnation
	}
	n.old.from[from] = now
	if now.old {
		n.registry.oldPeers.Store(true)
	}
	named := map[group.ClientKey]bool{}
	for i := range changed {
		named[changed[i].ClientKey] = true
		n.learn(&changed[i], anyGroup)
	}
	if restarted {
		n.loseAllBut(from, named)
	}
	return nil
}

// others returns the other nodes that serve RocketMQ clients.
func (n *peers) others() []image.NodeID {
	return slices.DeleteFunc(n.registry.service.Router.Serving(),
		func(id image.NodeID) bool { return id == n.registry.service.ID() })
}

func anyGroup(string) bool { return true }

// loseAllBut removes a node's clients that are not in named.
func (n *peers) loseAllBut(node image.NodeID, named map[group.ClientKey]bool) {
	for _, key := range n.registry.remote(anyGroup) {
		if image.NodeID(key.Node) == node && !named[key] {
			n.registry.notifyChanges(n.registry.lose(key, anyGroup))
		}
	}
}

package group

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/duolog/duolog/rocketcore/message"
)

// RocketMQ consumers assign a group's queues on the client side, all by the same rule, so they only need to agree on
// the member list. Clients register with each node that they are connected to. Every node lists its clients, the
// coordinator merges these lists, and all nodes follow the merged list. Producers are listed too, because any node may
// need to send one a transaction status check.

// ClientKey identifies a client's connection to a node.
type ClientKey struct {
	Node    int32 `json:"node"`
	Session int64 `json:"session"`
}

// Client is one connection of a RocketMQ client, with its memberships in one coordinator's groups.
type Client struct {
	ClientKey
	ID       string     `json:"id,omitempty"`       // the client id
	Host     string     `json:"host,omitempty"`     // the client's address, without the port
	Listener string     `json:"listener,omitempty"` // the listener that it connected to
	Consumes []Consumes `json:"consumes,omitempty"`
	// Details is the full client description that nodes exchange. If it is empty, the client is not, or is no longer, a
	// member of these groups.
	Details json.RawMessage `json:"details,omitempty"`
}

// Consumes is a client's membership in a consumer group.
type Consumes struct {
	Group  string   `json:"group"`
	Topics []string `json:"topics,omitempty"` // topics whose queues it shares with the other members
	// without a committed offset it starts at the end, unless the queue still has its first message
	FromEnd bool `json:"fromEnd,omitempty"`
}

// Cursor is a follower's position in a ClientList.
type Cursor struct {
	List   uint64 `json:"list"`
	Change uint64 `json:"change"`
}

// Changes are the updates of a ClientList after a cursor. Each client appears in its current state.
type Changes struct {
	Cursor  Cursor   `json:"place"`           // position after these changes
	Whole   bool     `json:"whole,omitempty"` // a full listing starts: clients that it omits are gone
	More    bool     `json:"more,omitempty"`  // more changes are available
	Clients []Client `json:"clients,omitempty"`
}

// ClientList is a list of clients that other nodes follow. Its changes are numbered, so that a follower receives only
// new ones. It is not safe for concurrent use.
type ClientList struct {
	id      uint64 // changes when the list is reset
	last    uint64 // number of the last change
	clients map[ClientKey]*listed
	changes []change                         // ordered by number; an entry is void if its client has changed again
	gone    int                              // number of departed clients still listed
	groups  map[string]map[ClientKey]*Client // consumers by group
}

type listed struct {
	Client
	number uint64 // number of its last change
}

type change struct {
	number uint64
	key    ClientKey
}

const (
	// changesBytes limits the size of one Changes, which always has at least one client.
	changesBytes = 1 << 20
	// maxGone limits how far departed clients may outnumber live ones. Beyond it, the list is reset.
	maxGone = 1000
)

// NewClientList returns an empty list. id must be positive and unique.
func NewClientList(id uint64) *ClientList {
	return &ClientList{id: id, clients: map[ClientKey]*listed{}, groups: map[string]map[ClientKey]*Client{}}
}

// Set records a client's current state and reports whether it changed.
func (l *ClientList) Set(c Client) bool {
	previous := l.clients[c.ClientKey]
	switch {
	case previous == nil && len(c.Details) == 0, previous != nil && bytes.Equal(previous.Details, c.Details):
		return false
	case previous != nil:
		l.count(previous, -1)
	}
	l.last++
	next := &listed{c, l.last}
	l.clients[c.ClientKey] = next
	l.changes = append(l.changes, change{l.last, c.ClientKey})
	l.count(next, 1)
	l.tidy()
	return true
}

// count adds a client to the list's indexes, or removes it if sign is negative.
func (l *ClientList) count(c *listed, sign int) {
	if len(c.Details) == 0 {
		l.gone += sign
	}
	for _, in := range c.Consumes {
		members := l.groups[in.Group]
		if sign < 0 {
			delete(members, c.ClientKey)
		} else if members == nil {
			members = map[ClientKey]*Client{}
			l.groups[in.Group] = members
		}
		if sign > 0 {
			members[c.ClientKey] = &c.Client
		} else if len(members) == 0 {
			delete(l.groups, in.Group)
		}
	}
}

// tidy drops void changes, and departed clients if there are too many.
func (l *ClientList) tidy() {
	if l.gone > maxGone+len(l.clients)-l.gone {
		l.id++ // followers can no longer learn the departures, so force a full listing
		l.gone = 0
		maps.DeleteFunc(l.clients, func(_ ClientKey, c *listed) bool { return len(c.Details) == 0 })
	}
	if len(l.changes) > 64+2*len(l.clients) {
		l.changes = slices.DeleteFunc(l.changes, l.void)
	}
}

func (l *ClientList) void(c change) bool {
	now := l.clients[c.key]
	return now == nil || now.number != c.number
}

// After returns the changes after a cursor, or false if there are none.
func (l *ClientList) After(p Cursor) (Changes, bool) {
	out := Changes{Whole: p.List != l.id, Cursor: Cursor{List: l.id, Change: l.last}}
	if out.Whole {
		p.Change = 0
	}
	first, _ := slices.BinarySearchFunc(l.changes, p.Change+1, func(c change, number uint64) int {
		return cmp.Compare(c.number, number)
	})
	size := 0
	for _, c := range l.changes[first:] {
		if l.void(c) {
			continue
		}
		client := &l.clients[c.key].Client
		size += len(client.Details)
		if size > changesBytes && len(out.Clients) > 0 {
			out.More = true
			break
		}
		out.Clients = append(out.Clients, *client)
		out.Cursor.Change = c.number
	}
	if !out.More {
		out.Cursor.Change = l.last
	}
	return out, out.Whole || len(out.Clients) > 0
}

// Consumer is a RocketMQ group member, which assigns queues on the client side.
type Consumer struct {
	ID, Host string
	Consumes
	// Locked are the queues that it has locked for orderly consumption. The coordinator sets it when describing a
	// group.
	Locked []message.Queue
}

// Consumers lists a group's consumers, ordered by id. A client connected to several nodes, or through several
// listeners, counts once. Two connections with the same id on the same listener count twice.
func (l *ClientList) Consumers(group string) []Consumer {
	members := slices.SortedFunc(maps.Values(l.groups[group]), func(a, b *Client) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Listener, b.Listener),
			cmp.Compare(a.Session, b.Session))
	})
	var out []Consumer
	var first *Client // first connection with the current id
	for _, c := range members {
		if first == nil || first.ID != c.ID {
			first = c
		}
		if c.Node != first.Node || c.Listener != first.Listener {
			continue
		}
		at := slices.IndexFunc(c.Consumes, func(in Consumes) bool { return in.Group == group })
		out = append(out, Consumer{ID: c.ID, Host: c.Host, Consumes: c.Consumes[at]})
	}
	return out
}

// Follower tracks a ClientList.
type Follower struct {
	cursor    Cursor
	known     map[ClientKey]bool // false: the list was reset and has not listed the client since
	resyncing bool               // the list was reset, and the full listing is incomplete
	whole     bool               // a full listing has completed at least once
}

// NewFollower returns a follower that assumes the known clients to exist until it has received a full listing.
func NewFollower(known ...ClientKey) *Follower {
	f := &Follower{known: map[ClientKey]bool{}}
	for _, key := range known {
		f.known[key] = true
	}
	return f
}

// Take applies changes and returns the affected clients. Departures come last, so that a client that reconnects never
// appears absent.
func (f *Follower) Take(c *Changes) []Client {
	if c.Whole {
		f.resyncing = true
		for key := range f.known {
			f.known[key] = false
		}
	}
	var there, gone []Client
	for _, client := range c.Clients {
		if len(client.Details) > 0 {
			f.known[client.ClientKey] = true
			there = append(there, client)
		} else if _, known := f.known[client.ClientKey]; known {
			delete(f.known, client.ClientKey)
			gone = append(gone, client)
		}
	}
	f.cursor = c.Cursor
	if !c.More && f.resyncing {
		f.resyncing, f.whole = false, true
		gone = append(gone, f.forget(func(named bool) bool { return !named })...)
	}
	return append(there, gone...)
}

// Whole reports whether the follower has received a full listing.
func (f *Follower) Whole() bool { return f.whole }

// Leave forgets all known clients and returns them as departed.
func (f *Follower) Leave() []Client { return f.forget(func(bool) bool { return true }) }

func (f *Follower) forget(which func(named bool) bool) (gone []Client) {
	for key, named := range f.known {
		if which(named) {
			delete(f.known, key)
			gone = append(gone, Client{ClientKey: key})
		}
	}
	slices.SortFunc(gone, func(a, b Client) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Session, b.Session))
	})
	return gone
}

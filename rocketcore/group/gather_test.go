package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

// fakeNodes are nodes with clients. A hanging node is listed as live but does not respond.
type fakeNodes struct {
	mu      sync.Mutex
	clients map[int32]*Clients
	hangs   map[int32]bool
	away    map[int32]bool
}

func newFakeNodes(count int32) *fakeNodes {
	n := &fakeNodes{clients: map[int32]*Clients{}, hangs: map[int32]bool{}, away: map[int32]bool{}}
	for node := range count {
		n.clients[node+1] = NewClients(uint64(node) + 1)
	}
	return n
}

func (n *fakeNodes) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (n *fakeNodes) Serving() (nodes []int32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for node := range n.clients {
		if !n.away[node] {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (n *fakeNodes) Clients(ctx context.Context, node int32, after Cursor) (Changes, error) {
	n.mu.Lock()
	clients, hangs := n.clients[node], n.hangs[node]
	n.mu.Unlock()
	if hangs {
		return Changes{}, errors.New("no answer")
	}
	return clients.After(ctx, after)
}

func (n *fakeNodes) join(node int32, id string) {
	n.clients[node].Set(Client{
		ClientKey: ClientKey{node, 1}, ID: id, Consumes: []Consumes{{Group: "g"}},
		Details: json.RawMessage(`"` + id + `"`),
	})
}

// listener is a node that follows a coordinator.
type listener struct {
	mu    sync.Mutex
	known map[ClientKey]string
	lost  int
}

func follows(ctx context.Context, h func() *Host) *listener {
	l := &listener{known: map[ClientKey]string{}}
	go NewFollower().Follow(ctx, func(ctx context.Context, p Cursor) (Changes, error) {
		return h().Clients(ctx, p)
	}, func(clients []Client) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, c := range clients {
			if len(c.Details) == 0 {
				delete(l.known, c.ClientKey)
				l.lost++
			} else {
				l.known[c.ClientKey] = c.ID
			}
		}
	})
	return l
}

func (l *listener) want(t *testing.T, when, want string) {
	t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	var ids []string
	for _, id := range l.known {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	if got := strings.Join(ids, " "); got != want {
		t.Errorf("%s: %q are known, want %q", when, got, want)
	}
}

// TestCoordinatorGathersClients: a follower of the coordinator receives the clients of all nodes together, and loses
// none when the coordinator changes.
func TestCoordinatorGathersClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := newFakeNodes(3)
		open := func() *Host {
			h, err := Open(Config{Storage: newFakeStorage(), Nodes: nodes})
			if err != nil {
				t.Fatal(err)
			}
			return h
		}
		var mu sync.Mutex
		host := open()
		l := follows(t.Context(), func() *Host {
			mu.Lock()
			defer mu.Unlock()
			return host
		})
		nodes.join(1, "a")
		nodes.join(2, "b")
		time.Sleep(followPause)
		l.want(t, "two have joined", "a b")
		if consumers, err := host.Describe("g"); err != nil ||
			fmt.Sprint(len(consumers.Consumers), consumers.State) != "2 Stable" {
			t.Errorf("%+v, %v", consumers, err)
		}

		// The coordinator is lost. The follower keeps its list until the next coordinator has synced with all nodes.
		host.Close()
		nodes.join(3, "c")
		time.Sleep(time.Minute)
		l.want(t, "there is no coordinator", "a b")
		nodes.set(func() { nodes.hangs[2] = true })
		mu.Lock()
		host = open()
		mu.Unlock()
		time.Sleep(unresponsiveNodeTimeout / 2)
		l.want(t, "the new coordinator knows a and c", "a b")
		nodes.set(func() { nodes.hangs[2] = false })
		time.Sleep(time.Second)
		l.want(t, "it knows all", "a b c")
		if l.lost > 0 {
			t.Errorf("%d clients were lost meanwhile", l.lost)
		}

		// A node dies, and comes back with another client.
		nodes.set(func() { nodes.hangs[3], nodes.away[3] = true, true })
		time.Sleep(2 * nodeScanInterval)
		l.want(t, "a node is gone", "a b")
		nodes.set(func() {
			nodes.hangs[3], nodes.away[3] = false, false
			nodes.clients[3] = NewClients(99)
		})
		nodes.join(3, "d")
		time.Sleep(2 * nodeScanInterval)
		l.want(t, "it is back", "a b d")

		// A live but unresponsive node does not block the others forever.
		host.Close()
		nodes.set(func() { nodes.hangs[3] = true })
		mu.Lock()
		host = open()
		mu.Unlock()
		time.Sleep(unresponsiveNodeTimeout + 2*time.Second)
		l.want(t, "a node says nothing", "a b")
		host.Close()
	})
}

// TestUnknownGroupWhileSyncing: until a coordinator has the clients of every node, it never reports a group as unknown.
func TestUnknownGroupWhileSyncing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := newFakeNodes(2)
		nodes.join(2, "c")
		nodes.hangs[2] = true
		h, err := Open(Config{Storage: newFakeStorage(), Nodes: nodes})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		synctest.Wait()
		if _, err := h.Describe("g"); !errors.Is(err, ErrLoading) {
			t.Errorf("while a node does not respond: %v", err)
		}
		nodes.set(func() { nodes.hangs[2] = false })
		time.Sleep(followPause)
		synctest.Wait()
		if d, err := h.Describe("g"); err != nil || len(d.Consumers) != 1 {
			t.Errorf("once it does: %+v, %v", d, err)
		}
		if _, err := h.Describe("none"); !errors.Is(err, ErrUnknownGroup) {
			t.Errorf("a group that is none: %v", err)
		}
	})
}

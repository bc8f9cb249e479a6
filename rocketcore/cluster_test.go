package rocketcore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// network carries messages between stores in one process.
type network struct {
	mu     sync.Mutex
	stores map[raftlog.ReplicaID]*Store
	opened []*Store // every store ever opened
	wires  sync.WaitGroup
	change func(*Config) // may be nil
}

// port is one replica's transport.
type port struct {
	net *network
}

func (p port) Send(to raftlog.ReplicaID, m raftlog.Message) {
	where := new(memory.Block)
	frame := where.Allocate(m.Size())[:0]
	for _, piece := range m.Buffers() {
		frame = append(frame, piece...)
	}
	m.Release()
	p.net.wires.Go(func() {
		defer where.Release()
		p.net.mu.Lock()
		s := p.net.stores[to]
		p.net.mu.Unlock()
		if s != nil {
			_ = s.Log().Step(frame, where) // a closed log rejects the message
		}
	})
}

func (p port) FetchFile(from raftlog.ReplicaID, file string, off int64, buf []byte) (int, error) {
	p.net.mu.Lock()
	s := p.net.stores[from]
	p.net.mu.Unlock()
	if s == nil {
		return 0, errors.New("the peer is gone")
	}
	return s.Log().ReadSnapshotFile(file, off, buf)
}

// newNetwork returns an empty network. Its replicas are closed when the test ends.
func newNetwork(t *testing.T) *network {
	n := &network{stores: map[raftlog.ReplicaID]*Store{}}
	t.Cleanup(func() {
		for _, s := range n.opened {
			_ = s.Close()
		}
		n.wires.Wait()
	})
	return n
}

// openAll opens three replicas.
func (n *network) openAll(t *testing.T) {
	t.Helper()
	members := []raftlog.ReplicaID{1, 2, 3}
	for _, id := range members {
		n.open(t, id, members)
	}
}

func (n *network) open(t *testing.T, id raftlog.ReplicaID, bootstrap []raftlog.ReplicaID) *Store {
	t.Helper()
	return n.openOn(t, vfs.NewMemory(), id, bootstrap)
}

func (n *network) openOn(t *testing.T, disk vfs.FS, id raftlog.ReplicaID, bootstrap []raftlog.ReplicaID) *Store {
	t.Helper()
	cfg := testConfig(disk)
	cfg.Replica, cfg.Bootstrap, cfg.Transport = id, bootstrap, port{n}
	if n.change != nil {
		n.change(&cfg)
	}
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stores[id], n.opened = s, append(n.opened, s)
	return s
}

// leader waits until a store is the leader and returns it.
func (n *network) leader(t *testing.T) *Store {
	t.Helper()
	for range 200 {
		n.mu.Lock()
		for _, s := range n.stores {
			if s.Log().Status().Serving {
				n.mu.Unlock()
				return s
			}
		}
		n.mu.Unlock()
		<-time.After(100 * time.Millisecond) // virtual time
	}
	t.Fatal("no leader")
	return nil
}

// sameAs checks that a store has the leader's applied index and hash, and returns the same results.
func (s *Store) sameAs(t *testing.T, leader *Store) {
	t.Helper()
	ctx := context.Background()
	if err := s.Log().AwaitApplied(ctx, leader.Log().Applied()); err != nil {
		t.Fatal(err)
	}
	if got, want := s.machine.Hash(), leader.machine.Hash(); got != want {
		t.Errorf("replica %d has hash %x, the leader %x", s.cfg.Replica, got, want)
	}
	if got, want := s.Queues().List(), leader.Queues().List(); !slices.Equal(got, want) {
		t.Errorf("replica %d has queues %v, the leader %v", s.cfg.Replica, got, want)
	}
	for _, q := range leader.Queues().List() {
		b, err := leader.Bounds(q)
		if got, err2 := s.Bounds(q); err != nil || err2 != nil || got != b {
			t.Errorf("replica %d has %+v of %s, the leader %+v", s.cfg.Replica, got, q, b)
		}
		for from := b.Start; from < b.End; {
			r, err := leader.Read(t.Context(), q, from, ReadOptions{MaxBytes: 64 << 10})
			got, err2 := s.Read(t.Context(), q, from, ReadOptions{MaxBytes: 64 << 10})
			if err != nil || err2 != nil || len(r.Batches) == 0 {
				t.Fatalf("%v, %v", err, err2)
			}
			for i := range r.Batches {
				f, g := &r.Batches[i], &got.Batches[i]
				if !bytes.Equal(f.Batch, g.Batch) || f.BaseOffset != g.BaseOffset || f.Position != g.Position ||
					f.Time != g.Time || f.Term != g.Term {
					t.Fatalf("replica %d has %+v, the leader %+v", s.cfg.Replica, g, f)
				}
			}
			from = r.Next
		}
	}
}

// TestReplicasRestart restarts replicas from checkpoints in the middle of segments. Entries after a checkpoint are
// applied only once the leader is heard from, so the index of a closed segment must wait for them.
func TestReplicasRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := context.Background()
		n := newNetwork(t)
		members, disks := []raftlog.ReplicaID{1, 2, 3}, map[raftlog.ReplicaID]*vfs.Fault{}
		for _, id := range members {
			disks[id] = vfs.NewFault(uint64(id))
			n.openOn(t, disks[id], id, members)
		}
		queue := testQueue(1, 0)
		if err := n.leader(t).Queues().Open(ctx, []message.Queue{queue}); err != nil {
			t.Fatal(err)
		}
		for round := range 6 {
			leader := n.leader(t)
			for i := range 100 + 7*round {
				if _, err := leader.Append(Append{Queue: queue, Batch: batchOf(int64(i), fmt.Sprintf("%4000d", i))}).
					Wait(ctx); err != nil {
					t.Fatal(err)
				}
			}
			id := members[round%3]
			n.mu.Lock()
			s := n.stores[id]
			delete(n.stores, id)
			n.mu.Unlock()
			closeStore(t, s)
			disks[id].BeforeOp(func(op vfs.Op) { // reading the log takes longer than writing an index
				if op.Kind == vfs.OpRead && strings.Contains(op.Name, "/log/") {
					time.Sleep(20 * time.Millisecond)
				}
			})
			n.openOn(t, disks[id], id, members)
			leader = n.leader(t)
			for _, s := range n.stores {
				s.sameAs(t, leader)
				if err := s.machine.index.Settle(ctx); err != nil {
					t.Fatal(err)
				}
				s.sameAs(t, leader)
			}
		}
	})
}

// TestReplicas runs a shard of three replicas, loses a leader, trims the start of the log, and adds a replica from a
// snapshot, which must rebuild the whole index.
func TestReplicas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := context.Background()
		n := newNetwork(t)
		n.openAll(t)
		leader := n.leader(t)
		queues := []message.Queue{testQueue(1, 0), testQueue(1, 1), testQueue(2, 0)}
		if err := leader.Queues().Open(ctx, queues); err != nil {
			t.Fatal(err)
		}
		sequence := int32(0)
		fill := func(s *Store, rounds int) {
			t.Helper()
			for i := range rounds {
				q := queues[i%len(queues)]
				o := message.BuildOptions{
					Producer: &message.Producer{ID: int64(i % len(queues)), Sequence: sequence / 3},
				}
				batch := message.Build([]message.Record{{Value: fmt.Appendf(nil, "%4000d", i)}}, o)
				for range 1 + i%2 { // send every second batch twice
					if _, err := s.Append(Append{Queue: q, Batch: slices.Clone(batch), LogAppendTime: i%5 == 0}).
						Wait(ctx); err != nil {
						t.Fatal(err)
					}
				}
				sequence++
			}
		}
		fill(leader, 120)
		for _, s := range n.stores {
			s.sameAs(t, leader)
		}
		follower := n.stores[leader.cfg.Replica%3+1]
		if _, err := follower.Append(Append{Queue: queues[0], Batch: batchOf(1, "x")}).
			Wait(ctx); !errors.Is(err, ErrNotLeader) {
			t.Errorf("append to a follower: %v", err)
		}

		n.mu.Lock()
		delete(n.stores, leader.cfg.Replica)
		n.mu.Unlock()
		if err := leader.Close(); err != nil {
			t.Fatal(err)
		}
		leader = n.leader(t)
		fill(leader, 120)
		if _, err := leader.Queues().Trim(ctx, queues[0], 60); err != nil {
			t.Fatal(err)
		}
		if _, err := leader.Queues().Trim(ctx, queues[1], 50); err != nil {
			t.Fatal(err)
		}
		if err := leader.Queues().Delete(ctx, queues[2:]); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(leader.Log().Checkpoint(), leader.machine.index.Settle(ctx),
			leader.Space().Retain(ctx)); err != nil {
			t.Fatal(err)
		}
		if first := leader.Log().Segments()[0].Sequence; first == 1 {
			t.Fatal("the log's beginning was not dropped")
		}
		if leader.packAll(t) == 0 {
			t.Fatal("there is no pack")
		}

		late := n.open(t, 9, nil)
		if err := leader.Log().AddLearner(ctx, 9); err != nil {
			t.Fatal(err)
		}
		queues = queues[:2]
		for i := range 30 {
			batch := batchOf(int64(i), fmt.Sprintf("%4000d", i))
			if _, err := leader.Append(Append{Queue: queues[i%2], Batch: batch}).Wait(ctx); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		late.sameAs(t, leader)
		if late.Log().Segments()[0].Sequence == 1 {
			t.Error("the new replica did not come from a snapshot")
		}
		if !late.Log().Segments()[0].Packed {
			t.Error("the new replica got no packs")
		}
		for _, s := range n.stores {
			if err := s.machine.index.Settle(ctx); err != nil {
				t.Fatal(err)
			}
		}
		late.sameAs(t, leader)
	})
}

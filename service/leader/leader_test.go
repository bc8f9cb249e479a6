package leader

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// testNode is a node of a cluster with two shards. It has no replicas until a test sets them.
type testNode struct {
	t       *testing.T
	img     *image.Image
	runtime *Runtime

	mu     sync.Mutex
	stores map[image.ShardID]*rocketcore.Store
	events []string
}

func newTestNode(t *testing.T) *testNode {
	img, _, _ := controller.Run(&image.Image{}, &controller.Bootstrap{
		ClusterID: "test-cluster", FeatureLevel: controller.FeatureLevel, Slots: 8,
		Shards: []controller.NewShard{
			{UID: image.UUID{1}, Name: "broker-a", Replicas: []image.NodeID{1}},
			{UID: image.UUID{2}, Name: "broker-b", Replicas: []image.NodeID{1}},
		},
	}, 1)
	n := &testNode{t: t, img: img, stores: map[image.ShardID]*rocketcore.Store{}}
	n.runtime = New(n)
	return n
}

func (n *testNode) Image() *image.Image { return n.img }

func (n *testNode) Store(shard image.ShardID) (*rocketcore.Store, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stores[shard], n.stores[shard] != nil
}

// set replaces a shard's replica, or removes it if store is nil.
func (n *testNode) set(shard image.ShardID, store *rocketcore.Store) {
	n.mu.Lock()
	n.stores[shard] = store
	n.mu.Unlock()
	n.runtime.ReplicasChanged()
}

func (n *testNode) note(event string, shard image.ShardID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events = append(n.events, fmt.Sprint(event, " ", shard))
}

// task notes its start and its end.
func (n *testNode) task(ctx context.Context, term Term) {
	n.note("start", term.Shard)
	<-ctx.Done()
	n.note("stop", term.Shard)
}

// expect checks the events since the previous call, in any order. It lets no virtual time pass, so it fails if the
// runtime waits for a timer.
func (n *testNode) expect(want ...string) {
	n.t.Helper()
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	slices.Sort(n.events)
	if !slices.Equal(n.events, want) {
		n.t.Errorf("events %q, want %q", n.events, want)
	}
	n.events = nil
}

// start runs f until the test ends.
func start(t *testing.T, f func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { f(t.Context()) })
	t.Cleanup(running.Wait)
}

// openReplica opens the only voter of a new shard, or else a replica that waits for a leader to add it.
func openReplica(t *testing.T, leads bool) *rocketcore.Store {
	c := rocketcore.Config{
		FS: vfs.NewMemory(), Dir: "shard", UID: [16]byte{1}, Replica: 1, Logger: slog.New(slog.DiscardHandler),
	}
	c.Options.Log.SegmentBytes = 4 << 20
	c.Options.Log.CommandBytes = 1 << 20
	if leads {
		c.Bootstrap = append(c.Bootstrap, 1)
	}
	store, err := rocketcore.Open(c)
	must.OK(t, err)
	t.Cleanup(func() { _ = store.Close() }) // some tests have closed it
	if leads {
		must.OK(t, store.Barrier(t.Context()))
	}
	return store
}

func TestTaskFollowsReplicas(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(n *testNode, first *rocketcore.Store)
		want   []string
	}{
		{"nothing changes", func(n *testNode, _ *rocketcore.Store) { n.runtime.ReplicasChanged() }, nil},
		{
			"leader is added", func(n *testNode, _ *rocketcore.Store) { n.set(1, openReplica(n.t, true)) },
			[]string{"start 1"},
		},
		{"follower is added", func(n *testNode, _ *rocketcore.Store) { n.set(1, openReplica(n.t, false)) }, nil},
		{"replica is removed", func(n *testNode, _ *rocketcore.Store) { n.set(0, nil) }, []string{"stop 0"}},
		{"replica stops", func(n *testNode, s *rocketcore.Store) { must.OK(n.t, s.Close()) }, []string{"stop 0"}},
		{
			"replica is replaced", func(n *testNode, _ *rocketcore.Store) { n.set(0, openReplica(n.t, true)) },
			[]string{"start 0", "stop 0"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n, first := newTestNode(t), openReplica(t, true)
				n.set(0, first)
				start(t, func(ctx context.Context) { n.runtime.Run(ctx, n.task) })
				n.expect("start 0")
				c.change(n, first)
				n.expect(c.want...)
			})
		})
	}
}

func TestTaskRunsOncePerTerm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, store := newTestNode(t), openReplica(t, true)
		n.set(1, store)
		number, _ := store.Leadership()
		start(t, func(ctx context.Context) {
			n.runtime.Run(ctx, func(_ context.Context, term Term) {
				if want := (Term{Replica{1, store}, number}); term != want {
					t.Errorf("got %v, want %v", term, want)
				}
				n.note("called", term.Shard)
			})
		})
		n.expect("called 1")
		n.runtime.ReplicasChanged()
		time.Sleep(10 * time.Second)
		n.expect()
	})
}

func TestFollowIncludesFollowers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.set(0, openReplica(t, true))
		n.set(1, openReplica(t, false))
		start(t, func(ctx context.Context) {
			n.runtime.Follow(ctx, func(ctx context.Context, r Replica) { n.task(ctx, Term{Replica: r}) })
		})
		n.expect("start 0", "start 1")
		n.set(1, nil)
		n.expect("stop 1")
	})
}

// A blocked task of a removed replica delays neither its replacement nor other tasks, but shutdown waits for it.
func TestRunWaitsForEveryTask(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, old := newTestNode(t), openReplica(t, true)
		n.set(0, old)
		ctx, cancel := context.WithCancel(t.Context())
		release := make(chan struct{})
		go func() {
			n.runtime.Run(ctx, func(ctx context.Context, term Term) {
				n.task(ctx, term)
				if term.Store == old {
					<-release
				}
			})
			n.note("returned", 0)
		}()
		n.expect("start 0")
		n.set(0, openReplica(t, true))
		n.expect("start 0", "stop 0")
		cancel()
		n.expect("stop 0")
		close(release)
		n.expect("returned 0")
	})
}

package servicetest

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/route"
)

const (
	nodeID    image.NodeID = 1
	clusterID              = "test-cluster"
)

// node implements env.Node. Its metadata quorum is a mutex around the controller, and it leads all shards.
type node struct {
	stores []*rocketcore.Store // by shard id
	ids    atomic.Uint32       // the number of ids generated
	image  atomic.Pointer[image.Image]

	mu      sync.Mutex    // serializes commands
	changed chan struct{} // closed by the next change of the image; guarded by mu
}

func openNode(t testing.TB, o Options, log *slog.Logger) *node {
	n := &node{changed: make(chan struct{})}
	n.image.Store(&image.Image{})
	bootstrap := &controller.Bootstrap{ClusterID: clusterID, FeatureLevel: controller.FeatureLevel, Slots: 8}
	for i := range max(o.Shards, 1) {
		shard := controller.NewShard{UID: n.newID(), Name: Broker(i), Replicas: []image.NodeID{nodeID}}
		bootstrap.Shards = append(bootstrap.Shards, shard)
		n.stores = append(n.stores, openStore(t, shard.UID, log))
	}
	incarnation := n.newID()
	listener := image.Listener{Name: Listener, Protocol: route.ProtocolRemoting, Host: "127.0.0.1", Port: 10911}
	commands := []controller.Command{
		bootstrap,
		&controller.RegisterNode{
			ClusterID: clusterID, Node: nodeID, Incarnation: incarnation, Directory: n.newID(),
			Listeners: []image.Listener{listener},
		},
		&controller.FenceNode{Node: nodeID, Incarnation: incarnation, Fenced: false},
	}
	for id, store := range n.stores {
		term := int64(store.Log().Status().Term)
		commands = append(commands, &controller.ReportLeader{Shard: image.ShardID(id), Node: nodeID, Term: term})
	}
	for _, cmd := range commands {
		_, err := n.Propose(t.Context(), cmd)
		must.OK(t, err)
	}
	return n
}

// openStore returns a shard of one replica in memory, which has elected itself.
func openStore(t testing.TB, uid image.UUID, log *slog.Logger) *rocketcore.Store {
	c := rocketcore.Config{FS: vfs.NewMemory(), Dir: "shard", UID: uid, Replica: 1, Logger: log}
	c.Bootstrap = append(c.Bootstrap, 1)
	c.Options.Log.SegmentBytes = 4 << 20
	c.Options.Log.CommandBytes = 1 << 20
	store, err := rocketcore.Open(c)
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, store.Close()) })
	must.OK(t, store.Barrier(t.Context()))
	return store
}

// newID returns the same sequence of ids in every test.
func (n *node) newID() image.UUID {
	count := n.ids.Add(1)
	return image.UUID{byte(count), 0xd0, 0x01, byte(count >> 8)}
}

func (n *node) ID() image.NodeID                  { return nodeID }
func (n *node) Image() *image.Image               { return n.image.Load() }
func (n *node) Barrier(ctx context.Context) error { return ctx.Err() }

func (n *node) Changed(after uint64) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Image().Version() <= after {
		return n.changed
	}
	done := make(chan struct{})
	close(done)
	return done
}

func (n *node) Store(id image.ShardID) (*rocketcore.Store, bool) {
	if id < 0 || int(id) >= len(n.stores) {
		return nil, false
	}
	return n.stores[id], true
}

func (n *node) Propose(ctx context.Context, cmd controller.Command) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var grown []string // the topics that may have new queues
	switch cmd := cmd.(type) {
	case *controller.CreateTopics:
		for i := range cmd.Topics {
			cmd.Topics[i].ID = n.newID()
			grown = append(grown, cmd.Topics[i].Name)
		}
	case *controller.GrowTopics:
		for _, growth := range cmd.Topics {
			grown = append(grown, growth.Name)
		}
	}
	result, err := n.decide(cmd)
	if err != nil {
		return nil, err
	}
	return result, n.openQueues(ctx, grown)
}

// decide applies a command as the metadata log would.
func (n *node) decide(cmd controller.Command) (any, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	img := n.Image()
	records, result := controller.Decide(img, cmd, time.Now().UnixMilli())
	if err, rejected := result.(error); rejected {
		return nil, err
	}
	next, err := img.Apply(records...)
	if err != nil {
		return nil, fmt.Errorf("apply %T: %w", cmd, err)
	}
	n.image.Store(next.At(img.Version() + 1))
	close(n.changed)
	n.changed = make(chan struct{})
	return result, nil
}

func (n *node) openQueues(ctx context.Context, topics []string) error {
	for _, name := range topics {
		t, exists := n.Image().Resolve(name)
		if !exists {
			continue
		}
		for id, store := range n.stores {
			queues := route.QueuesOn(t, image.ShardID(id))
			if len(queues) == 0 {
				continue
			}
			if err := store.Queues().Open(ctx, queues); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *node) AllocateProducerIDs(context.Context) (first int64, count int, err error) {
	registered, _ := n.Image().Node(nodeID)
	result, err := n.decide(&controller.AllocateProducerIDs{Node: nodeID, Incarnation: registered.Incarnation})
	if err != nil {
		return 0, 0, err
	}
	ids := result.(*controller.ProducerIDs)
	return ids.First, ids.Count, nil
}

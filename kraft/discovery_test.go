package kraft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

func TestInitialVoters(t *testing.T) {
	for _, test := range []struct {
		found   []image.NodeID
		founder []image.NodeID
	}{
		{nil, nil}, {[]image.NodeID{7}, []image.NodeID{7}}, {[]image.NodeID{2, 1}, []image.NodeID{1}},
		{[]image.NodeID{3, 1, 2}, []image.NodeID{1, 2, 3}},
		{[]image.NodeID{4, 3, 1, 2}, []image.NodeID{1, 2, 3}},
		{[]image.NodeID{4, 3, 1, 2, 5}, []image.NodeID{1, 2, 3, 4, 5}},
		{[]image.NodeID{9, 8, 7, 4, 3, 1, 2, 5}, []image.NodeID{1, 2, 3, 4, 5}},
	} {
		if f := initialVoters(Discovery{Nodes: test.found}); !slices.Equal(f.voters, test.founder) ||
			(f.missing == "") != (len(f.voters) > 0) {
			t.Errorf("%v: %+v", test.found, f)
		}
	}
	if f := initialVoters(Discovery{Nodes: []image.NodeID{1, 2}, Missing: "c"}); f.voters != nil || f.missing != "c" {
		t.Errorf("%+v", f)
	}
}

// discoverAll discovers the connected nodes. Bootstrap requires all of ids.
func (c *cluster) discoverAll(ids ...image.NodeID) func(context.Context) (Discovery, error) {
	return func(context.Context) (d Discovery, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, id := range ids {
			if e := c.ends[id]; e != nil && !e.cut && e.introduce != nil {
				d.Nodes = append(d.Nodes, id)
			} else {
				d.Missing = fmt.Sprint("node ", id)
			}
		}
		return d, nil
	}
}

// started opens, registers and unfences a node.
func started(ctx context.Context, cfg Config) (*Node, error) {
	n, err := Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return n, errors.Join(n.Register(ctx, address), n.Show(ctx))
}

// Nodes that know only each other's addresses start, crash, and lose unsynced data or a whole disk at any point of the
// bootstrap. They must end up as one cluster.
func TestBootstrapUnderFaultsFormsOneCluster(t *testing.T) {
	for seed := range uint64(40) {
		bubble.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			ids := []image.NodeID{1, 2, 3, 4}[:2+random.IntN(3)]
			c := newCluster()
			defer c.stop(t)
			c.adapt = func(cfg *Config) { cfg.Voters, cfg.Discover = nil, c.discoverAll(ids...) }
			// this node gets a new disk each time; with two nodes and one voter, that could erase the whole cluster
			loser := image.NodeID(0)
			if len(ids) > 2 {
				loser = ids[random.IntN(len(ids))]
			}
			losses := []vfs.Loss{vfs.ProcessCrash, vfs.DropUnsynced}
			var living sync.WaitGroup
			for _, id := range ids {
				disk := vfs.NewFault(seed<<8 | uint64(id))
				c.disks[id] = disk
				var lives []time.Duration
				for range random.IntN(4) {
					lives = append(lives, time.Duration(random.IntN(400))*time.Millisecond)
				}
				loss := losses[random.IntN(len(losses))]
				cfg := c.config(id)
				living.Go(func() {
					for _, life := range lives {
						ctx, cancel := context.WithTimeout(t.Context(), life)
						n, _ := started(ctx, cfg) // it may be killed before it starts
						<-ctx.Done()
						cancel()
						cfg.Network.(*endpoint).disconnect()
						disk.Crash()
						if n != nil {
							_ = n.Close() // its disk is gone
						}
						disk = disk.Reboot(loss)
						if id == loser {
							disk = vfs.NewFault(uint64(life))
						}
						<-time.After(life / 2)
						cfg.FS, cfg.Network = disk, c.plug(id)
					}
					n, err := started(t.Context(), cfg)
					if err != nil {
						t.Errorf("seed %d, node %d: %v", seed, id, err)
						return
					}
					c.mu.Lock()
					defer c.mu.Unlock()
					c.nodes[id] = n
				})
			}
			living.Wait()
			for _, id := range ids {
				if c.nodes[id] == nil || c.nodes[id].Identity().ClusterID != c.nodes[ids[0]].Identity().ClusterID {
					t.Fatalf("seed %d: the nodes are no single cluster", seed)
				}
			}
		})
	}
}

// A directory that never joined a cluster can be reused with another node id, or as a single node.
func TestUnjoinedDirectoryIsReusable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		cfg := c.config(1)
		wrong := errors.New("there are two nodes 1")
		cfg.Discover = func(context.Context) (Discovery, error) { return Discovery{}, wrong }
		if _, err := Open(t.Context(), cfg); !errors.Is(err, wrong) {
			t.Fatal(err)
		}
		cfg.NodeID, cfg.Voters, cfg.Discover = 2, nil, nil
		n := open(t, cfg)
		if id := n.Identity(); id.NodeID != 2 || id.ClusterID == "" {
			t.Errorf("%+v", id)
		}
		stop(t, n)
		c.tasks.Wait()
	})
}

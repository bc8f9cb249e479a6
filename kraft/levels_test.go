package kraft

import (
	"errors"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// New commands are rejected with an explanation until the last node is upgraded, and an old node cannot rejoin after
// that.
func TestRollingUpgrade(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster()
		defer c.stop(t)
		old := func(cfg *Config) { cfg.maxLevel = 1 }
		c.adapt = old
		c.start(t, 1, 2, 3)
		c.adapt = nil
		for _, id := range []image.NodeID{1, 2, 3} {
			if level := c.nodes[id].Image().FeatureLevel(); level != 1 {
				t.Errorf("before node %d is upgraded the cluster has level %d", id, level)
			}
			c.kill(t, id)
			c.start(t, id)
			if id == 3 {
				break
			}
			n := c.nodes[id]
			n.cfg.Rack = "west"
			const want = "a node with a rack or a single role (broker.rack, process.roles) requires feature level 2, " +
				"but the cluster has 1: upgrade all nodes"
			if err := n.Register(t.Context(), address); !errors.Is(err, controller.ErrFeatureLevel) ||
				!strings.Contains(err.Error(), want) {
				t.Errorf("a rack among old nodes: %v", err)
			}
			if _, err := n.Propose(t.Context(), &controller.PlaceReplicas{Nodes: []image.NodeID{3, 2, 1}}); !errors.Is(
				err, controller.ErrFeatureLevel) {
				t.Errorf("replicas move among old nodes: %v", err)
			}
		}
		n := c.nodes[1]
		for img := n.Image(); img.FeatureLevel() < controller.FeatureLevel; img = n.Image() {
			<-n.Changed(img.Version())
		}
		if err := n.Register(t.Context(), address); err != nil {
			t.Error(err)
		}
		c.kill(t, 2)
		cfg := c.config(2)
		old(&cfg)
		if n, err := Open(t.Context(), cfg); !errors.Is(err, ErrTooOld) {
			t.Errorf("an old node comes back: %v", err)
			c.nodes[2] = n
		}
	})
}

// A single node raises its feature level without waiting.
func TestSingleNodeUpgrade(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := config(vfs.NewFault(1))
		cfg.maxLevel = 1
		stop(t, start(t, cfg))
		cfg.maxLevel, cfg.Rack = 0, "west"
		n := start(t, cfg)
		defer stop(t, n)
		if level := n.Image().FeatureLevel(); level != controller.FeatureLevel {
			t.Errorf("the level is %d", level)
		}
	})
}

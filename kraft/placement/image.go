package placement

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// FromImage describes the nodes and shards of an image. Sizes are unknown, and neither new shards nor more replicas are
// requested; the caller may set those fields.
//
// A node that is down counts only if it holds replicas. That includes a node that is not registered but is a member of
// the metadata quorum: a founder that is still starting, or a node whose disk was replaced.
func FromImage(img *image.Image) Cluster {
	var c Cluster
	holders := map[image.NodeID]bool{}
	for s := range img.Shards() {
		c.Shards = append(c.Shards, Shard{ID: s.ID, Nodes: s.Nodes(), Pinned: s.Pinned})
		for _, r := range s.Replicas {
			holders[r.Node] = true
		}
	}
	for n := range img.Nodes() {
		if n.TakesReplicas() && (!n.Fenced || holders[n.ID]) {
			c.Nodes = append(c.Nodes, Node{ID: n.ID, Rack: n.Rack, Down: n.Fenced, Free: Unlimited})
		}
	}
	for id := range holders {
		if _, registered := img.Node(id); !registered && !img.Removed(id) {
			c.Nodes = append(c.Nodes, Node{ID: id, Down: true})
		}
	}
	slices.SortFunc(c.Nodes, func(a, b Node) int { return int(a.ID) - int(b.ID) })
	return c
}

// Replace returns the nodes of a shard after its replicas on the given nodes are replaced; nil if too few other nodes
// are available.
func Replace(img *image.Image, shard image.ShardID, nodes []image.NodeID) []image.NodeID {
	c := FromImage(img)
	for i := range c.Shards {
		if s := &c.Shards[i]; s.ID == shard {
			s.Avoid = nodes
		} else {
			s.Pinned = true
		}
	}
	for m := range Plan(c) {
		if m.Shard == shard && m.Reason == Evacuate {
			return m.To
		}
	}
	return nil
}

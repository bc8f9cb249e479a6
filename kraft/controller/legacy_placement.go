package controller

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
)

// Below placementLevel the state machine itself chooses replacements and marks nodes as drained. These rules must stay
// unchanged: they replay the metadata logs of builds before 0.1.0 (up to 6f7fe4a), and keep the images equal in a
// rolling upgrade.

// legacyDrained marks a node as drained when it loses its last preferred leadership, and clears the mark of nodes that
// get a replica.
func legacyDrained(img *image.Image, s *image.Shard, nodes []image.NodeID) (changed []image.Record) {
	if img.FeatureLevel() < movesLevel {
		return nil
	}
	leads := map[image.NodeID]bool{nodes[0]: true}
	for other := range img.Shards() {
		if other.ID != s.ID {
			leads[other.Replicas[0].Node] = true
		}
	}
	note := func(id image.NodeID, is bool) {
		if n, ok := img.Node(id); ok && n.Drained != is {
			next := *n
			next.Drained = is
			changed = append(changed, &next)
		}
	}
	for _, node := range nodes {
		note(node, false)
	}
	// otherwise the shard was only moving to the node
	arrived := s.Before == nil || slices.Contains(s.Before, s.Replicas[0].Node)
	if first := s.Replicas[0].Node; arrived && !leads[first] && !slices.Contains(nodes, first) {
		note(first, true)
	}
	return changed
}

// migrateDrained clears the flag of nodes that still hold replicas, which would otherwise be evacuated by the upgrade.
func migrateDrained(d *draft) {
	for n := range d.img.Nodes() {
		if holdsReplicas(d.img, n.ID) {
			d.setDrained(n.ID, false)
		}
	}
}

func (c *RemoveNode) legacyDecide(d *draft) any {
	records := []image.Record{image.RemoveNode(c.Node)}
	for s := range d.img.Shards() {
		if _, here := s.ReplicaOn(c.Node); !here {
			if _, retires := s.KeptOn(c.Node); retires {
				records = append(records, resetReplica(d.img, s, c.Node))
			}
			continue
		}
		next := legacySubstitute(d.img, s, c.Node)
		if next == nil {
			return reject(ErrNodeInUse, "node %d has a replica of shard %q, and no other node can replace it", c.Node,
				s.Name)
		}
		records = append(records, next)
	}
	if q, known := d.img.Quorum(); known {
		next := &image.Quorum{
			Next: q.Next, Members: slices.DeleteFunc(slices.Clone(q.Members), func(m image.Member) bool {
				return m.Node == c.Node
			}),
		}
		if !slices.ContainsFunc(next.Members, func(m image.Member) bool { return m.Voter }) {
			return reject(ErrInvalidVoters, "node %d is the last voter of the metadata quorum", c.Node)
		}
		records = append(records, next)
	}
	d.put(records...)
	return nil
}

// legacySubstitute moves a shard's replica to another node, preferring an undrained node in a rack without a replica.
// It returns nil if there is no candidate.
func legacySubstitute(img *image.Image, s *image.Shard, gone image.NodeID) *image.Shard {
	replicas := map[image.NodeID]int{}
	for other := range img.Shards() {
		for _, r := range other.Replicas {
			replicas[r.Node]++
		}
	}
	racks := map[string]bool{} // of the shard's other replicas
	for _, r := range without(s.Replicas, gone) {
		if n, ok := img.Node(r.Node); ok {
			racks[n.Rack] = true
		}
	}
	best := image.NoNode
	crowded := false
	for n := range img.Nodes() {
		if _, has := s.ReplicaOn(n.ID); has || n.Fenced || n.Role == image.ControllerRole {
			continue
		}
		shares := racks[n.Rack] || n.Drained
		if best == image.NoNode || crowded && !shares || crowded == shares && replicas[n.ID] < replicas[best] {
			best, crowded = n.ID, shares
		}
	}
	if best == image.NoNode {
		return nil
	}
	nodes := make([]image.NodeID, len(s.Replicas))
	for i, r := range s.Replicas {
		nodes[i] = r.Node
		if r.Node == gone {
			nodes[i] = best
		}
	}
	next := moved(img, s, nodes)
	next.Retiring = without(next.Retiring, gone)
	return next
}

package kraft

import (
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// usualReplicas is how many replicas a shard has where there are as many nodes.
const usualReplicas = 3

// gathering is how long the brokers of a cluster that began without shards are waited for, from the first of them on, if there are
// fewer than a shard usually has replicas.
const gathering = 3 * time.Second

// provide gives every node that serves its shards to lead, and shards of one replica two more as soon as there are three nodes: so a
// lone node grows into a cluster. A cluster that was founded by controllers gets its first shards here, and then its coordinator
// slots. Nodes serve only after that.
func (n *Node) provide(ctx context.Context) error {
	img := n.Image()
	nodes := serving(img)
	if bare(img) {
		if nodes = n.gathered(img); len(nodes) == 0 {
			return nil
		}
	}
	for _, cmd := range provisions(img, nodes, n.cfg.Options.ShardsPerNode) {
		if create, ok := cmd.(*controller.CreateShard); ok {
			create.Shard.UID = n.NewID()
		}
		if _, err := n.Propose(ctx, cmd); err != nil {
			return err
		}
	}
	if !bare(img) {
		return nil
	}
	_, err := n.Propose(ctx, dealSlots(n.Image()))
	return err
}

// bare says that a cluster has no coordinators yet, and maybe no shards.
func bare(img *image.Image) bool { return img.SlotShard(0) == image.NoShard }

// HasShards says that the cluster has its first shards.
func (n *Node) HasShards() bool { return !bare(n.Image()) }

func dealSlots(img *image.Image) *controller.AssignSlots {
	shards := slices.Collect(img.Shards())
	cmd := &controller.AssignSlots{}
	for slot := range img.SlotCount() {
		cmd.Slots = append(cmd.Slots, image.Slot{Number: int32(slot), Shard: shards[slot%len(shards)].ID})
	}
	return cmd
}

// serving are the nodes that clients see and that may get shards, in order.
func serving(img *image.Image) (nodes []*image.Node) {
	for node := range img.Nodes() {
		if !node.Fenced && !node.Drained && node.Role != image.ControllerRole {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// gathered are the nodes that wait for the first shards; none while more of them may come.
func (n *Node) gathered(img *image.Image) (nodes []*image.Node) {
	n.watching.Lock()
	defer n.watching.Unlock()
	first := int64(0)
	for node := range img.Nodes() {
		if node.Role == image.ControllerRole || !n.watch.alive(node, n.uptime()) {
			continue
		}
		if nodes = append(nodes, node); first == 0 || node.Registered < first {
			first = node.Registered
		}
	}
	if len(nodes) < usualReplicas && n.log.LogTime()-first < gathering.Milliseconds() {
		return nil
	}
	return nodes
}

// provisions are what nodes lack. A node that has given a shard's leadership to another replica lacks nothing: the cluster has as many shards
// as before.
func provisions(img *image.Image, nodes []*image.Node, each int) (cmds []controller.Command) {
	leads, holds, surplus := map[image.NodeID]int{}, map[image.NodeID]bool{}, 0
	grows := len(nodes) >= usualReplicas && controller.Allowed(img, uint8(controller.KindPlaceReplicas), 1) == nil
	for s := range img.Shards() {
		first := s.Replicas[0].Node
		at := slices.IndexFunc(nodes, func(n *image.Node) bool { return n.ID == first })
		if leads[first]++; leads[first] > each {
			surplus++
		}
		for _, r := range s.Replicas {
			holds[r.Node] = true
		}
		if len(s.Replicas) == 1 && grows && at >= 0 {
			cmds = append(cmds, &controller.PlaceReplicas{Shard: s.ID, Nodes: around(nodes, nodes[at])})
		}
	}
	for _, node := range nodes {
		for range each - leads[node.ID] {
			if holds[node.ID] && surplus > 0 {
				surplus--
				continue
			}
			cmds = append(cmds, &controller.CreateShard{Shard: controller.NewShard{Replicas: around(nodes, node)}})
		}
	}
	return cmds
}

// around are the nodes for the replicas of a shard that one of them is to lead: it, and the next ones in the ring, in other racks as
// far as there are some.
func around(nodes []*image.Node, first *image.Node) []image.NodeID {
	chosen := []image.NodeID{first.ID}
	if len(nodes) < usualReplicas {
		return chosen
	}
	at := slices.Index(nodes, first)
	racks := map[string]bool{first.Rack: true}
	for _, anyRack := range []bool{false, true} {
		for _, n := range slices.Concat(nodes[at:], nodes[:at]) {
			if len(chosen) < usualReplicas && !slices.Contains(chosen, n.ID) && (anyRack || !racks[n.Rack]) {
				chosen, racks[n.Rack] = append(chosen, n.ID), true
			}
		}
	}
	return chosen
}

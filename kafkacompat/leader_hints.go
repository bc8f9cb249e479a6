package kafkacompat

import (
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/route"
)

// leaderHints redirects clients that reached the wrong node, saving them a Metadata request (KIP-951).
type leaderHints struct {
	img      *image.Image
	listener string
	nodes    []hintedNode // without duplicates
}

type hintedNode struct {
	id      int32
	address image.Listener
	rack    *string
}

// of returns a partition's leader and epoch, or -1 if unknown, and records the leader's address. It uses the hints'
// image, which may be newer than the partition's: a batch can be rejected long after its partition was resolved.
func (h *leaderHints) of(p *partition) (leader, epoch int32) {
	if p.Shard == nil {
		return -1, -1
	}
	topic, ok := h.img.TopicByID(p.topic.ID)
	if !ok {
		return -1, -1
	}
	now, ok := route.PartitionOf(h.img, topic, p.queue.Number)
	if !ok || now.Shard.Leader == image.NoNode {
		return -1, -1
	}
	shard := now.Shard
	address, ok := endpoint(h.img, shard.Leader, h.listener)
	if !ok {
		return -1, -1
	}
	leader, epoch = int32(shard.Leader), now.Epoch()
	for _, n := range h.nodes {
		if n.id == leader {
			return leader, epoch
		}
	}
	node, _ := h.img.Node(shard.Leader)
	h.nodes = append(h.nodes, hintedNode{leader, address, orNull(node.Rack)})
	return leader, epoch
}

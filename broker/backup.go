package broker

import (
	"context"

	"github.com/duolog/duolog/broker/backups"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/rocketcore"
)

// newCopies connects backups to the node's logs and peers. It runs before the metadata and the shards are open, because
// the requests of other nodes can arrive from then on.
func newCopies(b *Broker) *backups.Copies {
	c := &backups.Copies{
		Node: b.opts.NodeID, Version: b.opts.Version,
		Metadata: func() *kraft.Node { return b.meta },
		Replica: func(id image.ShardID) (*rocketcore.Store, bool) {
			if b.shards == nil {
				return nil, false
			}
			return b.shards.Store(id)
		},
	}
	if b.peers == nil {
		return c
	}
	mesh := b.peers.Mesh()
	c.Forward = func(ctx context.Context, node int32, body []byte) ([]byte, error) {
		return mesh.Call(ctx, node, peers.ServiceBackup, true, body)
	}
	mesh.Handle(peers.ServiceBackup, func(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
		return c.ServePeer(ctx, body)
	})
	return c
}

// TieredObjects returns the objects of tiered storage that the cluster's shards need.
func (b *Broker) TieredObjects(ctx context.Context) (map[string]bool, error) {
	return tiering.Named(ctx, b.remote)
}

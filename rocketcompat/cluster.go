package rocketcompat

import (
	"context"
	"net/netip"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
)

// Cluster is the front's interface to its node. Package broker implements it.
type Cluster interface {
	// NodeID returns the id of this node.
	NodeID() image.NodeID
	// Store returns the replica of a shard that this node holds.
	Store(shard image.ShardID) (*rocketcore.Store, bool)
	// Metadata accepts changes to topics and groups, and assigns ids to topics that have none. Propose returns once
	// Image contains the change and new queues accept appends on this node. Errors come from the controller or the
	// metadata log.
	controller.Metadata
	// Barrier returns once Image contains every change committed before the call.
	Barrier(ctx context.Context) error
}

// Endpoint is the listener and address through which a client reached this node. Responses advertise addresses of the
// same listener.
type Endpoint struct {
	Listener string         // name of the listener
	Local    netip.AddrPort // address on which the client reached this node
	// Shard serves requests that name no broker. image.NoShard means the first shard that this node leads.
	Shard image.ShardID
	// VIP is set if the client may connect two ports below the port in a route (RocketMQ's VIP channel).
	VIP bool
}

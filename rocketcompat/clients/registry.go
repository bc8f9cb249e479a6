// Package clients is the registry of RocketMQ clients, over remoting and gRPC: their groups and subscriptions, the
// notifications and requests that a broker sends them, and the clients of other nodes. A restart loses the
// registrations, which clients restore with their next heartbeat.
package clients

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Registry knows the RocketMQ clients of all nodes. It is safe for concurrent use.
type Registry struct {
	*table
	service      *service.Service
	shardOf      func(listener string) image.ShardID
	slots        slotView
	lists        *clientLists
	listCalls    *rpc.Method[listRequest, group.Changes]
	notices      *notices
	peers        *peers // nil on a standalone node
	oldPeers     atomic.Bool
	cachedRoutes cachedRoutes

	connections         sync.Map // Connection → *LocalSession
	numbered            sync.Map // int64 → *LocalSession
	lastSession         atomic.Int64
	subscriptionFetches singleflight.Group // see FetchSubscriptions
}

// New returns a registry, which reports its clients to the service's coordinators and sends their transaction checks.
// It must be called before the service starts.
//
// shardOf returns the shard that a listener's port is dedicated to. If it is nil or returns image.NoShard, a request
// that names no broker targets the first shard that this node leads.
func New(s *service.Service, shardOf func(listener string) image.ShardID) *Registry {
	if shardOf == nil {
		shardOf = func(string) image.ShardID { return image.NoShard }
	}
	f := &Registry{table: newTable(s.Log, s.Now, s.Metrics), service: s, shardOf: shardOf}
	f.slots.image = s.Image
	f.lists = newClientLists(s.ID(), f.slots.shardsOf)
	f.update, f.notices = f.lists.update, newNotices(f.notify, f.all)
	f.isGRPC = s.Router.IsGRPC
	f.listCalls = rpc.Provide(s.Calls, "client lists", f.serveList)
	s.Coordinators.SetClients(func(shard image.ShardID) group.Nodes { return coordinatorNodes{f, shard} })
	s.Go(func(ctx context.Context) { s.Produce.RunChecks(ctx, f.writers) })
	s.Every(s.Options().SweepInterval(), func(context.Context) { // clients that are silent but still connected
		f.notifyChanges(f.expire(s.Options().ClientExpiry, f.HasOldPeers()))
	})
	return f
}

// Join connects the registry to the other nodes, if there are any. It must be called before the first request.
func (f *Registry) Join(serve ServeFunc) {
	if f.service.Calls.Clustered() {
		f.peers = newPeers(f, serve)
		f.peers.running.Go(f.peers.run)
	} else {
		f.service.OnSlotMoves(func(context.Context) { f.updateAll() })
	}
}

// Close stops notifying clients and following other nodes.
func (f *Registry) Close() {
	f.peers.close()
	f.notices.close()
}

// Endpoint returns the endpoint for a listener name and the address on which the client reached this node.
func (f *Registry) Endpoint(listener string, local netip.AddrPort) route.Endpoint {
	return route.Endpoint{Listener: listener, Local: local, Shard: f.shardOf(listener)}
}

// Rebalance tells the members of a group to rebalance.
func (f *Registry) Rebalance(group string) { f.notices.notify(f.all(group)) }

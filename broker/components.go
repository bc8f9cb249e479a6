package broker

import (
	"net/http"
	"slices"

	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/broker/peers"
	"github.com/duolog/duolog/broker/shards"
	"github.com/duolog/duolog/broker/tiering"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/authorizer"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/rpc"
)

// newAuthorizer creates the authorizer shared by all client listeners.
func newAuthorizer(b *Broker) *authorizer.Authorizer {
	a := authorizer.New(authorizer.Options{Now: b.opts.Now, Logger: b.log, Metrics: b.metrics})
	p := b.opts.Security.Permissions
	super := authorizer.ParsePrincipals(p.SuperUsers)
	a.Configure(authorizer.Settings{On: p.On, SuperUsers: super, AllowWithoutRules: p.AllowWithoutRules})
	if p.On && len(super) == 0 && !p.AllowWithoutRules {
		b.log.Warn("authorization is enabled without super.users, so no client can create ACLs")
	}
	return a
}

// serveHTTP starts the HTTP server, with the API and the console if the node has them.
func (b *Broker) serveHTTP() {
	b.http = httpserver.New(httpserver.Config{
		Options: &b.opts, Current: b.now, Image: b.imageOrEmpty, Metrics: b.metrics, Health: b.health,
		Listeners: b.listeners, Logins: b.logins, Authorizer: b.authorizer,
		Service: func() *service.Service { return b.fronts.service },
	})
	var web http.Handler
	if b.api != nil {
		web = b.web(b.api)
	}
	b.http.Start(web)
}

// connectPeers creates the registry of typed calls and, if the node has a controller listener, its network.
func (b *Broker) connectPeers() {
	d := b.listeners.TakeController()
	if d == nil {
		b.calls = rpc.New(b.id(), node{b}.Image, nil)
		return
	}
	b.peers = peers.New(b.ctx, peers.Config{
		Options: &b.opts, Current: b.now, Metadata: b.metadata.Load, Locate: b.metadata.Store,
		Listener: d.Wire, Address: b.listeners.PeerAddress(), TLS: b.listeners.NodeTLS(),
		Integrity: b.integrity, Metrics: b.metrics, Explain: b.dirs.WithCommand, Stopping: b.health.Stopping,
		Fail: b.fail,
	})
	b.calls = b.peers.NewCalls(node{b}.Image)
}

// quorum returns this node's configuration for the metadata quorum.
func (b *Broker) quorum() kraft.Config {
	c := kraft.Config{
		FS: b.opts.FS, Dir: b.opts.DataDir, NodeID: image.NodeID(b.opts.NodeID), Rack: b.opts.Rack, Role: b.opts.Role,
		ClusterID: b.opts.Cluster.ID, NewClusterID: b.opts.Cluster.NewID, Previous: b.dirs.Previous(),
		Logger:  b.log,
		Metrics: b.metrics.Labeled("log", "metadata"),
	}
	c.Options.Log.Now, c.Options.ShardsPerNode = b.opts.Now, b.opts.Placement.ShardsPerNode
	c.Options.Log.Integrity = b.integrity
	c.Options.Log.Space, c.Options.Log.UseReserve = b.dirs.Data().Disk.Monitor, true
	dataDir := b.dirs.Data()
	c.Options.Log.Activity, c.Options.Log.Unfit = &dataDir.Activity, b.fitness.AvoidsElections(dataDir)
	if b.peers != nil {
		c.Network, c.Address = b.peers, b.listeners.PeerAddress()
	}
	for _, v := range b.opts.Cluster.Voters {
		c.Voters = append(c.Voters, image.NodeID(v.NodeID))
	}
	slices.Sort(c.Voters)
	c.Discover = peers.Discovery(&b.opts, b.peers)
	return c
}

func newShards(b *Broker) *shards.Set {
	return shards.New(b.ctx, shards.Config{
		Options: &b.opts, Current: b.now, Metadata: b.meta, Dirs: b.dirs, Peers: b.peers, Fitness: b.fitness,
		Health: b.health, Integrity: b.integrity, Metrics: b.metrics, Tiering: b.remote,
		OpenPorts: b.listeners.OpenShardPorts, Counted: b.listeners.Limits().SetShards, Run: b.run, Fail: b.fail,
	})
}

// openTiering opens the node's object store.
func openTiering(b *Broker) (*tiering.Node, error) {
	return tiering.Open(tiering.Config{
		Options: &b.opts, Current: b.now, Metadata: b.metadata.Load,
		Serving: func() bool { return b.serving.Load() != nil }, Replica: node{b}.Store,
		Backups: b.backups, Calls: b.calls, Metrics: b.metrics, Run: b.run,
	})
}

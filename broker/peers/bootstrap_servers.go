package peers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
)

// Node discovery through controller.quorum.bootstrap.servers, which lists addresses but no node ids.
//
// A node queries the identity at each address. If any of these nodes belongs to a cluster, it joins that cluster.
// Bootstrapping a new cluster requires a response from a distinct node at every address, and then proceeds as with
// controller.quorum.voters: see package kraft.
//
// A single address that resolves to this node creates a single-node cluster. That would wrongly create a second cluster
// if several nodes share the name, as with a Kubernetes headless service, or if this node has lost its disk and its
// cluster is waiting for it. So the name must be this node's own, and no member of a cluster may have connected during
// a grace period.

// Discovery returns the function with which a new node discovers its cluster, or nil if the voters are configured. p is
// nil for a node without a controller listener.
func Discovery(o *config.Options, p *Network) func(context.Context) (kraft.Discovery, error) {
	never := func(format string, args ...any) func(context.Context) (kraft.Discovery, error) {
		return func(context.Context) (kraft.Discovery, error) { return kraft.Discovery{}, fmt.Errorf(format, args...) }
	}
	if len(o.Cluster.Voters) > 0 {
		for _, address := range o.Cluster.Bootstrap {
			if !slices.ContainsFunc(o.Cluster.Voters, func(v config.Voter) bool {
				return strings.EqualFold(v.Address, address)
			}) {
				return never("controller.quorum.bootstrap.servers lists %s, but controller.quorum.voters does not: "+
					"set only one of them, or use the same addresses in both", address)
			}
		}
		return nil
	}
	switch {
	case len(o.Cluster.Bootstrap) == 0:
		return nil
	case p == nil:
		return never("controller.quorum.bootstrap.servers is set, but listeners has no %s listener for connections "+
			"between nodes", config.Controller)
	}
	return p.discover
}

// probeResult is the identity of the node at an address.
type probeResult struct {
	address string
	peer.Identity
	err error
}

// probe queries the identity at every bootstrap address and records each node's address.
func (p *Network) probe(ctx context.Context) []probeResult {
	all := make([]probeResult, len(p.opts.Cluster.Bootstrap))
	var wg sync.WaitGroup
	for i, address := range p.opts.Cluster.Bootstrap {
		wg.Go(func() {
			identity, err := p.mesh.Identify(ctx, address)
			all[i] = probeResult{address, identity, err}
		})
	}
	wg.Wait()
	cluster := p.mesh.Identity().Cluster
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastProbe = time.Now()
	for _, f := range all {
		if f.err != nil {
			continue
		}
		maps.DeleteFunc(p.bootstrapAddrs, func(_ int32, address string) bool { return address == f.address })
		if foreign := cluster != "" && f.Cluster != "" && f.Cluster != cluster; !foreign {
			p.bootstrapAddrs[f.Node] = f.address
		}
	}
	return all
}

// singleNodeGrace is how long a node waits for connections from an existing cluster before it bootstraps a single-node
// cluster. Peers reconnect twice a second.
const singleNodeGrace = 1500 * time.Millisecond

// discover looks for an existing cluster, or for the nodes with which to bootstrap one.
func (p *Network) discover(ctx context.Context) (d kraft.Discovery, err error) {
	self := p.mesh.Identity()
	var missing []string
	at := map[int32]probeResult{}
	for _, f := range p.probe(ctx) {
		other, twice := at[f.Node]
		switch {
		case f.err != nil:
			missing = append(missing, fmt.Sprintf("%s does not respond (%v)", f.address, f.err))
			continue
		case f.Node == self.Node && f.Directory != self.Directory:
			return d, fmt.Errorf("the node at %s is also node %d: give each node a unique node.id", f.address, f.Node)
		case twice && f.Directory != other.Directory:
			return d, fmt.Errorf("the nodes at %s and %s are both node %d: give each node a unique node.id",
				other.address, f.address, f.Node)
		case twice:
			missing = append(missing, fmt.Sprintf("%s and %s both resolve to node %d: list each node once",
				other.address, f.address, f.Node))
		}
		at[f.Node] = f
		d.Nodes = append(d.Nodes, image.NodeID(f.Node))
	}
	if _, listed := at[self.Node]; listed && p.opts.Role == image.BrokerRole {
		missing = append(missing,
			fmt.Sprintf("node %d has process.roles=broker and cannot vote: list only controllers", self.Node))
	} else if listed && len(p.opts.Cluster.Bootstrap) == 1 {
		missing = append(missing, p.singleNodeBlockers()...)
	}
	d.Missing = strings.Join(missing, "; ")
	return d, nil
}

// singleNodeBlockers returns the reasons not to bootstrap a single-node cluster although the only bootstrap address
// resolves to this node.
func (p *Network) singleNodeBlockers() []string {
	p.mu.RLock()
	caller := p.caller
	p.mu.RUnlock()
	address := p.opts.Cluster.Bootstrap[0]
	switch {
	case caller.Cluster != "":
		return []string{
			fmt.Sprintf("node %d of cluster %s expects node %d at this address: add that node's address to "+
				"controller.quorum.bootstrap.servers so that this node rejoins its cluster", caller.Node,
				caller.Cluster, p.opts.NodeID),
		}
	case !p.opts.IsOwnAddress(address):
		return []string{
			fmt.Sprintf("%s resolves to this node but may also resolve to others: list each node by its own address, "+
				"or set controller.quorum.voters=%d@%s for a single-node cluster", address, p.opts.NodeID, address),
		}
	case time.Since(p.began) < singleNodeGrace:
		return []string{"waiting for connections from an existing cluster"}
	}
	return nil
}

// compareInterval is the interval between checks for nodes of other clusters. The checks stop when every address has
// responded once.
const compareInterval = 10 * time.Second

// CheckClusterIDs warns about nodes in controller.quorum.bootstrap.servers that belong to another cluster. Clusters
// cannot be merged.
func (p *Network) CheckClusterIDs(ctx context.Context) {
	responded := map[string]bool{}
	p.warnOtherClusters(ctx, responded)
	for range ticks.Every(ctx, compareInterval) {
		if len(responded) == len(p.opts.Cluster.Bootstrap) {
			return
		}
		p.warnOtherClusters(ctx, responded)
	}
}

// warnOtherClusters probes all addresses, and records those that responded with a cluster id.
func (p *Network) warnOtherClusters(ctx context.Context, responded map[string]bool) {
	for _, f := range p.probe(ctx) {
		if f.err != nil || responded[f.address] || f.Cluster == "" {
			continue
		}
		responded[f.address] = true
		if own := p.metadata().Image().ClusterID(); f.Cluster != own {
			p.logger.Warn("controller.quorum.bootstrap.servers lists a node of another cluster; to form one cluster, "+
				"restart one of the nodes with an empty data directory", "address", f.address, "node", f.Node,
				"its_cluster", f.Cluster, "this_cluster", own)
		}
	}
}

// probeInterval is the minimum interval between probes for disconnected nodes, and probeTimeout limits one probe.
const (
	probeInterval = 10 * time.Second
	probeTimeout  = 500 * time.Millisecond
)

// bootstrapAddress returns a node's address in controller.quorum.bootstrap.servers. This address is still valid when a
// whole cluster restarts at addresses other than the registered ones.
func (p *Network) bootstrapAddress(node int32) (address string, known bool) {
	p.mu.Lock()
	again := len(p.opts.Cluster.Bootstrap) > 0 && time.Since(p.lastProbe) > probeInterval
	if again {
		p.lastProbe = time.Now()
	}
	p.mu.Unlock()
	if again {
		ctx, cancel := context.WithTimeout(p.ctx, probeTimeout)
		defer cancel()
		p.probe(ctx)
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	address, known = p.bootstrapAddrs[node]
	return address, known
}

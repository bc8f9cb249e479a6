package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/listeners"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/service/rpc"
)

// Peer services of the logs, in addition to peer.JoinService. All other requests are typed calls (rpc.Channels).
const (
	serviceMetadata  peer.Service = 1 // metadata quorum requests
	serviceFiles     peer.Service = 2 // files of a log's snapshot
	serviceShard     peer.Service = 3 // commands for a shard's leader
	serviceDiskSpace peer.Service = 4 // whether a replica can lead, for nodes without serviceFitness
	serviceAddress   peer.Service = 6 // address lookup of a node
	serviceBackup    peer.Service = 7 // copies of a shard's log

	serviceRepair peer.Service = 13 // repair of corrupt files (raftlog.RepairPeer)
	serviceNodes  peer.Service = 14 // ids of the cluster's nodes

	serviceSecurity peer.Service = 20 // the node's security profile
	serviceFitness  peer.Service = 24 // whether a replica can lead, and the node's view of the cluster

	serviceAnnounce peer.Service = 30 // exchange of the nodes' current addresses
)

// peers connects this node to the other nodes. It carries the raft messages of the metadata log and of all shards, and
// requests.
type peers struct {
	b    *Broker
	mesh *peer.Mesh

	serving sync.WaitGroup // the listener's goroutine

	joinRejections metrics.Counter
	joinWarnings   loglimit.Limit

	book      addressBook
	switchLog loglimit.Limit

	mu           sync.RWMutex
	logs         map[raftlog.UID]*raftlog.Log // guarded by mu
	replicaNodes map[replicaKey]image.NodeID  // guarded by mu; the nodes of replicas, learned from their messages

	// Discovery through controller.quorum.bootstrap.servers.
	began          time.Time
	bootstrapAddrs map[int32]string // guarded by mu; each node's bootstrap address
	lastProbe      time.Time        // guarded by mu; when the addresses were last probed
	caller         peer.Identity    // guarded by mu; a cluster member that connected while this node had no cluster
}

type replicaKey struct {
	log     raftlog.UID
	replica raftlog.ReplicaID
}

var _ kraft.Network = (*peers)(nil)

// newPeers returns nil for a node without a controller listener.
func newPeers(b *Broker) *peers {
	if b.listeners.First(config.Controller) == nil {
		return nil
	}
	p := &peers{
		b: b, logs: map[raftlog.UID]*raftlog.Log{}, replicaNodes: map[replicaKey]image.NodeID{},
		bootstrapAddrs: map[int32]string{}, began: time.Now(),
		joinRejections: b.metrics.Counter("duolog_peer_rejected_joins_total",
			"Join requests rejected because the node's security settings are weaker than the cluster's."),
	}
	p.mesh = peer.New(peer.Config{
		Identity: peer.Identity{Node: b.opts.NodeID}, Address: p.address, Dial: b.opts.Network.Dial,
		TLS:     b.listeners.NodeTLS(),
		Deliver: p.deliver, Accept: p.accept, Gone: p.peerExited,
		Failed:  func(node int32, address string) { p.switchAddress(node, address) },
		Options: peer.Options{BulkBytes: b.opts.PeerQueueBytes()},
		Logger:  b.log, Metrics: b.metrics,
	})
	p.mesh.Handle(serviceFiles, p.handleFileRead)
	p.mesh.Handle(serviceRepair, p.serveRepair)
	p.mesh.Handle(serviceDiskSpace, p.handleDiskSpace)
	p.mesh.Handle(serviceFitness, p.handleFitness)
	p.mesh.Handle(serviceAddress, p.handleAddress)
	p.mesh.Handle(serviceAnnounce, p.handleAnnounce)
	p.mesh.Handle(serviceNodes, p.handleNodes)
	p.mesh.Handle(serviceSecurity, p.handleSecurity)
	return p
}

// Locate makes the metadata available to address lookups.
func (p *peers) Locate(meta *kraft.Node) { p.b.metadata.Store(meta) }

// addressLookupTimeout limits one address lookup at another node.
const addressLookupTimeout = time.Second

// address resolves a node's address, querying other nodes if necessary. The node may have joined while this one was
// down, and if it now leads the quorum, this node must respond to it before it can receive any metadata.
func (p *peers) address(node int32) (string, error) {
	if announced, _ := p.book.lookup(node); announced != "" {
		return announced, nil
	}
	if address, ok := p.bootstrapAddress(node); ok {
		return address, nil
	}
	address, err := p.knownAddress(node)
	if err == nil {
		return address, nil
	}
	for _, other := range p.others() {
		if other == node {
			continue
		}
		ctx, cancel := context.WithTimeout(p.b.ctx, addressLookupTimeout)
		response, failed := p.mesh.Call(ctx, other, serviceAddress, false,
			binary.BigEndian.AppendUint32(nil, uint32(node)))
		cancel()
		if failed == nil {
			return string(response), nil
		}
	}
	return "", err
}

// others returns all other known nodes.
func (p *peers) others() (nodes []int32) {
	for _, v := range p.b.opts.Cluster.Voters {
		nodes = append(nodes, v.NodeID)
	}
	if meta := p.b.metadata.Load(); meta != nil {
		for n := range meta.Image().Nodes() {
			nodes = append(nodes, int32(n.ID))
		}
	}
	p.mu.RLock()
	nodes = slices.AppendSeq(nodes, maps.Keys(p.bootstrapAddrs))
	p.mu.RUnlock()
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(n int32) bool { return n == p.b.opts.NodeID })
}

// handleAddress serves another node's address lookup.
func (p *peers) handleAddress(_ context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	if len(body) != 4 {
		return nil, errors.New("address request has no node id")
	}
	address, err := p.knownAddress(int32(binary.BigEndian.Uint32(body)))
	return []byte(address), err
}

// knownAddress returns a node's address from controller.quorum.voters, its registration, or its admission to the
// quorum.
func (p *peers) knownAddress(node int32) (string, error) {
	if address, ok := p.configuredAddress(node); ok {
		return address, nil
	}
	if address, ok := p.storedAddress(node); ok {
		return address, nil
	}
	return "", fmt.Errorf("node %d is not registered and not in controller.quorum.voters", node)
}

// accept rejects a node whose data directory is not the one that the cluster knows, so that the node learns why it gets
// no responses. Only the quorum leader can decide this: another node may have stale metadata, and must accept a leader
// that it does not know yet.
func (p *peers) accept(remote peer.Identity) error {
	if remote.Cluster != "" && p.mesh.Identity().Cluster == "" {
		p.mu.Lock()
		p.caller = remote
		p.mu.Unlock()
	}
	meta := p.b.metadata.Load()
	if meta == nil || remote.Cluster == "" || meta.QuorumLeader() != p.b.id() {
		return nil
	}
	known := remote.Directory
	if n, ok := meta.Image().Node(image.NodeID(remote.Node)); ok {
		known = n.Directory
	} else if q, ok := meta.Image().Quorum(); ok {
		m, member := q.Member(image.NodeID(remote.Node))
		if !member {
			return fmt.Errorf("node %d was removed from the cluster; to rejoin, stop it and %s", remote.Node,
				logdirs.EmptyDirAdvice)
		}
		known = m.Directory
	}
	if known != remote.Directory {
		return fmt.Errorf("node %d has data directory %s, but is registered with %s: either two nodes share this "+
			"node.id, or the disk is stale; if it is, stop the node and %s",
			remote.Node, image.FormatUUID(remote.Directory), image.FormatUUID(known), logdirs.EmptyDirAdvice)
	}
	return nil
}

// deliver passes a raft message to its log, if the log is open.
func (p *peers) deliver(from peer.Identity, log [16]byte, message []byte, where *memory.Block) {
	if l := p.log(log); l != nil {
		p.recordSender(from, log, message)
		if err := l.Step(message, where); err != nil && !errors.Is(err, raftlog.ErrOtherReplica) {
			p.b.log.Warn("rejected raft message from peer", "node", from.Node, "err", err)
		}
	}
}

// peerExited notifies the logs with a replica on a node that its process has exited, so that they elect a new leader
// immediately if it led.
func (p *peers) peerExited(node int32) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for key, host := range p.replicaNodes {
		if log := p.logs[key.log]; log != nil && host == image.NodeID(node) {
			log.PeerExited(key.replica)
		}
	}
}

// recordSender records which node hosts a replica. A new replica has no metadata in which to look this up, but must
// still respond.
func (p *peers) recordSender(from peer.Identity, log raftlog.UID, message []byte) {
	replica, ok := raftlog.Sender(message)
	key, node := replicaKey{log, replica}, image.NodeID(from.Node)
	if !ok || p.senderNode(key) == node {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replicaNodes[key] = node
}

func (p *peers) senderNode(key replicaKey) image.NodeID {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if node, ok := p.replicaNodes[key]; ok {
		return node
	}
	return image.NoNode
}

func (p *peers) log(uid raftlog.UID) *raftlog.Log {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.logs[uid]
}

// Attach routes incoming messages for uid to a log.
func (p *peers) Attach(uid raftlog.UID, log *raftlog.Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.logs[uid] = log
}

// detach reverses Attach.
func (p *peers) detach(uid raftlog.UID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.logs, uid)
}

// Identify sets this node's identity.
func (p *peers) Identify(id kraft.Identity) {
	p.mesh.SetIdentity(peer.Identity{Cluster: id.ClusterID, Node: int32(id.NodeID), Directory: id.Directory})
}

// Serve registers the metadata quorum's request handlers.
func (p *peers) Serve(introduce, handle func(context.Context, []byte) ([]byte, error)) {
	p.mesh.Handle(peer.JoinService, p.guardJoin(introduce))
	p.mesh.Handle(serviceMetadata, func(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
		return handle(ctx, body)
	})
}

// Introduce sends a request to a node that may not belong to a cluster yet.
func (p *peers) Introduce(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	if p.mesh.Identity().Cluster == "" {
		return p.requestJoin(ctx, int32(to), body)
	}
	return p.mesh.Call(ctx, int32(to), peer.JoinService, false, body)
}

// Call sends a request to a member of the metadata quorum.
func (p *peers) Call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	response, err := p.mesh.Call(ctx, int32(to), serviceMetadata, false, body)
	if errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrBusy) {
		err = fmt.Errorf("%w: %w", kraft.ErrNotSent, err)
	}
	return response, err
}

// Transport returns the raft transport of a log.
func (p *peers) Transport(uid raftlog.UID, nodeOf func(raftlog.ReplicaID) image.NodeID) raftlog.Transport {
	return &transport{p: p, uid: uid, nodeOf: nodeOf}
}

// transport connects one log to its other replicas.
type transport struct {
	p      *peers
	uid    raftlog.UID
	nodeOf func(raftlog.ReplicaID) image.NodeID
}

var _ raftlog.Fetcher = (*transport)(nil)

// node returns the node that hosts a replica.
func (t *transport) node(replica raftlog.ReplicaID) image.NodeID {
	if node := t.nodeOf(replica); node != image.NoNode {
		return node
	}
	return t.p.senderNode(replicaKey{t.uid, replica})
}

func (t *transport) Send(to raftlog.ReplicaID, m raftlog.Message) {
	node := t.node(to)
	if node != image.NoNode && t.p.mesh.Send(int32(node), t.uid, m.Bulk(), m.Buffers(), m.Release) {
		return
	}
	if log := t.p.log(t.uid); log != nil {
		log.Unreachable(to)
	}
}

// open starts accepting peer connections, long before client connections.
func (p *peers) open(d *listeners.Listener) {
	p.serving.Go(func() {
		if err := d.Wire.Serve(wire.Handler(p.mesh.Serve)); err != nil {
			p.b.fail(fmt.Errorf("listener %s stopped: %w", d.Name, err))
		}
	})
}

// close closes all peer connections. The logs must already be closed.
func (p *peers) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.b.listeners.First(config.Controller).Wire.Close(ctx) // connections still open are closed forcibly
	p.mesh.Close()
	p.serving.Wait()
}

// newCalls returns the node's registry of typed calls, which other nodes can reach from then on.
func newCalls(b *Broker) *rpc.Registry {
	if b.peers == nil {
		return rpc.New(b.id(), node{b}.Image, nil)
	}
	calls := rpc.New(b.id(), node{b}.Image, b.peers.send)
	for _, channel := range rpc.Channels() {
		b.peers.mesh.Handle(peer.Service(channel),
			func(ctx context.Context, from peer.Identity, m []byte) ([]byte, error) {
				return calls.Serve(ctx, image.NodeID(from.Node), channel, m)
			})
	}
	return calls
}

// send implements rpc.Transport.
func (p *peers) send(ctx context.Context, to image.NodeID, channel uint8, bulk bool, message []byte) ([]byte, error) {
	response, err := p.mesh.Call(ctx, int32(to), peer.Service(channel), bulk, message)
	return response, transportError(err)
}

// transportError classifies the error of a call. Callers repeat a request after rocketcore.ErrNotLeader, so that error
// must mean that the request had no effect.
func transportError(err error) error {
	// A call whose connection breaks after it was sent matches both ErrUnreachable and ErrNoResponse.
	notSent := errors.Is(err, peer.ErrUnreachable) && !errors.Is(err, peer.ErrNoResponse)
	switch {
	case err == nil:
		return nil
	case peer.NotServed(err, rpc.Channel):
		return rpc.ErrLegacyNode
	case notSent, errors.Is(err, peer.ErrBusy):
		return fmt.Errorf("%w: %w", rocketcore.ErrNotLeader, err)
	}
	return fmt.Errorf("%w: %w", rocketcore.ErrUnknownOutcome, err)
}

package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/broker/logdirs"
	"github.com/duolog/duolog/internal/loglimit"
	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/integrity"
)

// Peer services of the logs, in addition to peer.JoinService. All other requests are typed calls (rpc.Channels).
const (
	ServiceMetadata  peer.Service = 1 // metadata quorum requests
	ServiceFiles     peer.Service = 2 // files of a log's snapshot
	ServiceShard     peer.Service = 3 // commands for a shard's leader
	ServiceDiskSpace peer.Service = 4 // whether a replica can lead, for nodes without ServiceFitness
	ServiceAddress   peer.Service = 6 // address lookup of a node
	ServiceBackup    peer.Service = 7 // copies of a shard's log

	ServiceRepair peer.Service = 13 // repair of corrupt files (raftlog.RepairPeer)
	ServiceNodes  peer.Service = 14 // ids of the cluster's nodes

	ServiceSecurity peer.Service = 20 // the node's security profile
	ServiceFitness  peer.Service = 24 // whether a replica can lead, and the node's view of the cluster

	ServiceAnnounce peer.Service = 30 // exchange of the nodes' current addresses
)

// Config is a Network's access to its node.
type Config struct {
	Options  *config.Options        // as at startup
	Current  func() *config.Options // with the dynamic settings
	Metadata func() *kraft.Node     // returns nil until Locate was called
	Locate   func(*kraft.Node)      // receives the metadata while it is still opening

	Listener *wire.Listener // the controller listener, which the Network serves and closes
	Address  string         // at which other nodes reach it
	TLS      *peer.TLS      // nil: plaintext

	Integrity *integrity.Tracker
	Metrics   *metrics.Registry
	// Explain adds this node's remedy to the reason for which another node rejects it.
	Explain  func(reason string) string
	Stopping func() bool
	Fail     func(error) // fails the node
}

// Network connects this node to the other nodes. It carries the raft messages of the metadata log and of all shards,
// and requests.
type Network struct {
	ctx       context.Context // ends when the node stops
	opts      *config.Options
	now       func() *config.Options
	metadata  func() *kraft.Node
	locate    func(*kraft.Node)
	listener  *wire.Listener
	own       string // this node's address
	integrity *integrity.Tracker
	logger    *slog.Logger
	explain   func(reason string) string
	stopping  func() bool
	fail      func(error)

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

var _ kraft.Network = (*Network)(nil)

// New returns the network of a node that stops when ctx is done. Other components register their services with its Mesh
// before Open.
func New(ctx context.Context, c Config) *Network {
	p := &Network{
		ctx: ctx, opts: c.Options, now: c.Current, metadata: c.Metadata, locate: c.Locate, listener: c.Listener,
		own: c.Address, integrity: c.Integrity, logger: c.Options.Logger, explain: c.Explain, stopping: c.Stopping,
		fail: c.Fail,
		logs: map[raftlog.UID]*raftlog.Log{}, replicaNodes: map[replicaKey]image.NodeID{},
		bootstrapAddrs: map[int32]string{}, began: time.Now(),
		joinRejections: c.Metrics.Counter("duolog_peer_rejected_joins_total",
			"Join requests rejected because the node's security settings are weaker than the cluster's."),
	}
	p.mesh = peer.New(peer.Config{
		Identity: peer.Identity{Node: p.opts.NodeID}, Address: p.address, Dial: p.opts.Network.Dial,
		TLS:     c.TLS,
		Deliver: p.deliver, Accept: p.accept, Gone: p.peerExited,
		Failed:  func(node int32, address string) { p.switchAddress(node, address) },
		Options: peer.Options{BulkBytes: p.opts.PeerQueueBytes()},
		Logger:  p.logger, Metrics: c.Metrics,
	})
	p.mesh.Handle(ServiceFiles, p.handleFileRead)
	p.mesh.Handle(ServiceRepair, p.serveRepair)
	p.mesh.Handle(ServiceAddress, p.handleAddress)
	p.mesh.Handle(ServiceAnnounce, p.handleAnnounce)
	p.mesh.Handle(ServiceNodes, p.handleNodes)
	p.mesh.Handle(ServiceSecurity, p.handleSecurity)
	return p
}

// Mesh returns the connections, for the services of other components.
func (p *Network) Mesh() *peer.Mesh { return p.mesh }

func (p *Network) id() image.NodeID { return image.NodeID(p.opts.NodeID) }

// Locate makes the metadata available to address lookups.
func (p *Network) Locate(meta *kraft.Node) { p.locate(meta) }

// addressLookupTimeout limits one address lookup at another node.
const addressLookupTimeout = time.Second

// address resolves a node's address, querying other nodes if necessary. The node may have joined while this one was
// down, and if it now leads the quorum, this node must respond to it before it can receive any metadata.
func (p *Network) address(node int32) (string, error) {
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
	for _, other := range p.Others() {
		if other == node {
			continue
		}
		ctx, cancel := context.WithTimeout(p.ctx, addressLookupTimeout)
		response, failed := p.mesh.Call(ctx, other, ServiceAddress, false,
			binary.BigEndian.AppendUint32(nil, uint32(node)))
		cancel()
		if failed == nil {
			return string(response), nil
		}
	}
	return "", err
}

// Others returns all other known nodes.
func (p *Network) Others() (nodes []int32) {
	for _, v := range p.opts.Cluster.Voters {
		nodes = append(nodes, v.NodeID)
	}
	if meta := p.metadata(); meta != nil {
		for n := range meta.Image().Nodes() {
			nodes = append(nodes, int32(n.ID))
		}
	}
	p.mu.RLock()
	nodes = slices.AppendSeq(nodes, maps.Keys(p.bootstrapAddrs))
	p.mu.RUnlock()
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(n int32) bool { return n == p.opts.NodeID })
}

// handleAddress serves another node's address lookup.
func (p *Network) handleAddress(_ context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	if len(body) != 4 {
		return nil, errors.New("address request has no node id")
	}
	address, err := p.knownAddress(int32(binary.BigEndian.Uint32(body)))
	return []byte(address), err
}

// knownAddress returns a node's address from controller.quorum.voters, its registration, or its admission to the
// quorum.
func (p *Network) knownAddress(node int32) (string, error) {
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
func (p *Network) accept(remote peer.Identity) error {
	if remote.Cluster != "" && p.mesh.Identity().Cluster == "" {
		p.mu.Lock()
		p.caller = remote
		p.mu.Unlock()
	}
	meta := p.metadata()
	if meta == nil || remote.Cluster == "" || meta.QuorumLeader() != p.id() {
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
func (p *Network) deliver(from peer.Identity, log [16]byte, message []byte, where *memory.Block) {
	if l := p.log(log); l != nil {
		p.recordSender(from, log, message)
		if err := l.Step(message, where); err != nil && !errors.Is(err, raftlog.ErrOtherReplica) {
			p.logger.Warn("rejected raft message from peer", "node", from.Node, "err", err)
		}
	}
}

// peerExited notifies the logs with a replica on a node that its process has exited, so that they elect a new leader
// immediately if it led.
func (p *Network) peerExited(node int32) {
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
func (p *Network) recordSender(from peer.Identity, log raftlog.UID, message []byte) {
	replica, ok := raftlog.Sender(message)
	key, node := replicaKey{log, replica}, image.NodeID(from.Node)
	if !ok || p.senderNode(key) == node {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replicaNodes[key] = node
}

func (p *Network) senderNode(key replicaKey) image.NodeID {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if node, ok := p.replicaNodes[key]; ok {
		return node
	}
	return image.NoNode
}

func (p *Network) log(uid raftlog.UID) *raftlog.Log {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.logs[uid]
}

// Attach routes incoming messages for uid to a log.
func (p *Network) Attach(uid raftlog.UID, log *raftlog.Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.logs[uid] = log
}

// Detach reverses Attach.
func (p *Network) Detach(uid raftlog.UID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.logs, uid)
}

// Identify sets this node's identity.
func (p *Network) Identify(id kraft.Identity) {
	p.mesh.SetIdentity(peer.Identity{Cluster: id.ClusterID, Node: int32(id.NodeID), Directory: id.Directory})
}

// Serve registers the metadata quorum's request handlers.
func (p *Network) Serve(introduce, handle func(context.Context, []byte) ([]byte, error)) {
	p.mesh.Handle(peer.JoinService, p.guardJoin(introduce))
	p.mesh.Handle(ServiceMetadata, func(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) {
		return handle(ctx, body)
	})
}

// Introduce sends a request to a node that may not belong to a cluster yet.
func (p *Network) Introduce(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	if p.mesh.Identity().Cluster == "" {
		return p.requestJoin(ctx, int32(to), body)
	}
	return p.mesh.Call(ctx, int32(to), peer.JoinService, false, body)
}

// Call sends a request to a member of the metadata quorum.
func (p *Network) Call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	response, err := p.mesh.Call(ctx, int32(to), ServiceMetadata, false, body)
	if errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrBusy) {
		err = fmt.Errorf("%w: %w", kraft.ErrNotSent, err)
	}
	return response, err
}

// Open starts accepting peer connections, long before client connections.
func (p *Network) Open() {
	p.serving.Go(func() {
		if err := p.listener.Serve(wire.Handler(p.mesh.Serve)); err != nil {
			p.fail(fmt.Errorf("listener %s stopped: %w", p.listener.Name(), err))
		}
	})
}

// Close closes all peer connections. The logs must already be closed.
func (p *Network) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.listener.Close(ctx) // connections still open are closed forcibly
	p.mesh.Close()
	p.serving.Wait()
}

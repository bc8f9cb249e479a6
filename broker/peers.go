package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/leader"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
)

// What nodes ask each other, besides peer.Introductions.
const (
	serviceMetadata peer.Service = 1 // the metadata quorum's own
	serviceFiles    peer.Service = 2 // files of a log's snapshot
	serviceShard    peer.Service = 3 // commands for a shard's leader
	serviceRoom     peer.Service = 4 // whether there is room for writes
	serviceClients  peer.Service = 5 // what the nodes' RocketMQ fronts tell each other
	serviceWhere    peer.Service = 6 // where a node is reached
	serviceBackup   peer.Service = 7 // copies of a shard's log
	serviceUnread   peer.Service = 8 // what groups have to read in queues

	serviceClientLists peer.Service = 9  // RocketMQ's clients, as nodes and coordinators list them
	serviceLeaders     peer.Service = 10 // what leaders of shards do for others (package leader)
	serviceRelay       peer.Service = 11 // Kafka requests of the HTTP API's callers
	serviceSurvey      peer.Service = 12 // figures for the HTTP API
	serviceRepair      peer.Service = 13 // repair of corrupt files (raftlog.RepairPeer)
)

// Voter is a node of a new cluster's metadata quorum.
type Voter struct {
	NodeID  int32
	Address string // host:port of its CONTROLLER listener
}

// peers is this node's way to the other nodes: it carries the messages of the metadata log and of all shards, and requests.
type peers struct {
	b    *Broker
	mesh *peer.Mesh

	serving sync.WaitGroup // the listener

	mu    sync.RWMutex
	logs  map[raftlog.UID]*raftlog.Log // guarded by mu
	heard map[heard]image.NodeID       // guarded by mu; where replicas are that this node has not read of yet

	// For nodes that know each other by controller.quorum.bootstrap.servers.
	began  time.Time
	places map[int32]string // guarded by mu; which node is at which of the addresses
	looked time.Time        // guarded by mu; when they were asked last
	caller peer.Identity    // guarded by mu; a node of a cluster that looked for this one, which belongs to none
}

type heard struct {
	log     raftlog.UID
	replica raftlog.ReplicaID
}

var _ kraft.Network = (*peers)(nil)

// newPeers returns nil for a node that no other one can reach.
func newPeers(b *Broker) *peers {
	if b.listener(Controller) == nil {
		return nil
	}
	p := &peers{b: b, logs: map[raftlog.UID]*raftlog.Log{}, heard: map[heard]image.NodeID{}, places: map[int32]string{}, began: time.Now()}
	p.mesh = peer.New(peer.Config{
		Identity: peer.Identity{Node: b.opts.NodeID}, Address: p.address, Dial: b.opts.Network.Dial, TLS: b.tls,
		Deliver: p.deliver, Accept: p.accept, Gone: p.gone,
		Options: peer.Options{BulkBytes: allowance(b.opts.MemoryBytes).share(64, int64(b.opts.commandBytes()), 64<<20)},
		Logger:  b.log, Metrics: b.metrics,
	})
	p.mesh.Handle(serviceFiles, p.answerFile)
	p.mesh.Handle(serviceRepair, p.serveRepair)
	p.mesh.Handle(serviceRoom, p.answerRoom)
	p.mesh.Handle(serviceWhere, p.answerWhere)
	p.mesh.Handle(serviceBackup, p.answerBackup)
	p.mesh.Handle(serviceUnread, p.answerUnread)
	return p
}

// Locate lets address go by the metadata, as soon as they are there.
func (p *peers) Locate(meta *kraft.Node) { p.b.metadata.Store(meta) }

// whereTimeout bounds the question to one node where another one is.
const whereTimeout = time.Second

// address finds a node, by the help of others if need be: it may have joined while this one was away. If it leads the quorum by now,
// this one has to answer it before it can learn anything.
func (p *peers) address(node int32) (string, error) {
	if address, ok := p.place(node); ok {
		return address, nil
	}
	address, err := p.known(node)
	if err == nil {
		return address, nil
	}
	for _, other := range p.others() {
		if other == node {
			continue
		}
		ctx, cancel := context.WithTimeout(p.b.ctx, whereTimeout)
		answer, failed := p.mesh.Call(ctx, other, serviceWhere, false, binary.BigEndian.AppendUint32(nil, uint32(node)))
		cancel()
		if failed == nil {
			return string(answer), nil
		}
	}
	return "", err
}

// others are the nodes that this one could ask for something.
func (p *peers) others() (nodes []int32) {
	for _, v := range p.b.opts.Voters {
		nodes = append(nodes, v.NodeID)
	}
	if meta := p.b.metadata.Load(); meta != nil {
		for n := range meta.Image().Nodes() {
			nodes = append(nodes, int32(n.ID))
		}
	}
	p.mu.RLock()
	nodes = slices.AppendSeq(nodes, maps.Keys(p.places))
	p.mu.RUnlock()
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), func(n int32) bool { return n == p.b.opts.NodeID })
}

// answerWhere tells another node where one is reached.
func (p *peers) answerWhere(_ context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	if len(body) != 4 {
		return nil, errors.New("the request names no node")
	}
	address, err := p.known(int32(binary.BigEndian.Uint32(body)))
	return []byte(address), err
}

// known finds a node where controller.quorum.voters says, or where it is registered or, before that, was admitted.
func (p *peers) known(node int32) (string, error) {
	for _, v := range p.b.opts.Voters {
		if v.NodeID == node {
			return v.Address, nil
		}
	}
	if meta := p.b.metadata.Load(); meta != nil {
		if n, ok := meta.Image().Node(image.NodeID(node)); ok {
			for _, l := range n.Listeners {
				if l.Protocol == string(Controller) {
					return net.JoinHostPort(l.Host, strconv.Itoa(l.Port)), nil
				}
			}
		}
		if q, ok := meta.Image().Quorum(); ok {
			if m, ok := q.Member(image.NodeID(node)); ok && m.Address != "" {
				return m.Address, nil
			}
		}
	}
	return "", fmt.Errorf("node %d is not registered and not in controller.quorum.voters", node)
}

// accept refuses a node whose data directory is not the one that the cluster knows, so that it is told why it gets no answers. Only
// the quorum's leader can say that: another node may have been away, and must listen to a leader that it does not know yet.
func (p *peers) accept(who peer.Identity) error {
	if who.Cluster != "" && p.mesh.Identity().Cluster == "" {
		p.mu.Lock()
		p.caller = who
		p.mu.Unlock()
	}
	meta := p.b.metadata.Load()
	if meta == nil || who.Cluster == "" || meta.QuorumLeader() != p.b.id() {
		return nil
	}
	known := who.Directory
	if n, ok := meta.Image().Node(image.NodeID(who.Node)); ok {
		known = n.Directory
	} else if q, ok := meta.Image().Quorum(); ok {
		m, member := q.Member(image.NodeID(who.Node))
		if !member {
			return fmt.Errorf("node %d was removed from the cluster; to have it join again, stop it and %s", who.Node, beginAnew)
		}
		known = m.Directory
	}
	if known != who.Directory {
		return fmt.Errorf("node %d comes with data directory %s, the cluster knows it with %s: there are two nodes with this node.id, or it is an old disk; then stop it and %s",
			who.Node, image.FormatUUID(who.Directory), image.FormatUUID(known), beginAnew)
	}
	return nil
}

// deliver gives a message to its log, if that is open here.
func (p *peers) deliver(from peer.Identity, log [16]byte, message []byte, where *memory.Block) {
	if l := p.log(log); l != nil {
		p.hear(from, log, message)
		if err := l.Step(message, where); err != nil && !errors.Is(err, raftlog.ErrOtherReplica) {
			p.b.log.Warn("a message of another node is refused", "node", from.Node, "err", err)
		}
	}
}

// gone tells the logs that a node had replicas of whose process has ended, so that they elect another leader at once if it led.
func (p *peers) gone(node int32) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for who, home := range p.heard {
		if log := p.logs[who.log]; log != nil && home == image.NodeID(node) {
			log.PeerExited(who.replica)
		}
	}
}

// hear notes on which node a replica is. A new replica has no metadata to read it in, and must answer all the same.
func (p *peers) hear(from peer.Identity, log raftlog.UID, message []byte) {
	replica, ok := raftlog.Sender(message)
	who, node := heard{log, replica}, image.NodeID(from.Node)
	if !ok || p.whereHeard(who) == node {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heard[who] = node
}

func (p *peers) whereHeard(who heard) image.NodeID {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if node, ok := p.heard[who]; ok {
		return node
	}
	return image.NoNode
}

func (p *peers) log(uid raftlog.UID) *raftlog.Log {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.logs[uid]
}

// Attach gives a log the messages that others send for it.
func (p *peers) Attach(uid raftlog.UID, log *raftlog.Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.logs[uid] = log
}

// detach ends what Attach began.
func (p *peers) detach(uid raftlog.UID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.logs, uid)
}

// Identify says who this node is.
func (p *peers) Identify(id kraft.Identity) {
	p.mesh.SetIdentity(peer.Identity{Cluster: id.ClusterID, Node: int32(id.NodeID), Directory: id.Directory})
}

// Serve sets who answers for the metadata quorum.
func (p *peers) Serve(introduce, answer func(context.Context, []byte) ([]byte, error)) {
	handler := func(f func(context.Context, []byte) ([]byte, error)) peer.Handler {
		return func(ctx context.Context, _ peer.Identity, body []byte) ([]byte, error) { return f(ctx, body) }
	}
	p.mesh.Handle(peer.Introductions, handler(introduce))
	p.mesh.Handle(serviceMetadata, handler(answer))
}

// Introduce asks a node that may belong to no cluster yet.
func (p *peers) Introduce(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	return p.mesh.Call(ctx, int32(to), peer.Introductions, false, body)
}

// Call asks a node of the metadata quorum.
func (p *peers) Call(ctx context.Context, to image.NodeID, body []byte) ([]byte, error) {
	answer, err := p.mesh.Call(ctx, int32(to), serviceMetadata, false, body)
	if errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrBusy) {
		err = fmt.Errorf("%w: %w", kraft.ErrNotSent, err)
	}
	return answer, err
}

// Ask gives the RocketMQ front of another node a message.
func (p *peers) Ask(ctx context.Context, node image.NodeID, bulk bool, message []byte) ([]byte, error) {
	return p.ask(ctx, node, serviceClients, bulk, message)
}

// ask has another node answer. Its errors tell what was not done from what may have been.
func (p *peers) ask(ctx context.Context, node image.NodeID, service peer.Service, bulk bool, message []byte) ([]byte, error) {
	answer, err := p.mesh.Call(ctx, int32(node), service, bulk, message)
	switch {
	case errors.Is(err, peer.ErrUnreachable), errors.Is(err, peer.ErrBusy):
		err = fmt.Errorf("%w: %w", rocketcore.ErrNotLeader, err)
	case err != nil:
		err = fmt.Errorf("%w: %w", rocketcore.ErrUnknownOutcome, err)
	}
	return answer, err
}

// serveClients lets the RocketMQ front answer other nodes.
func (p *peers) serveClients(l *clientLists) {
	p.mesh.Handle(serviceClients, func(ctx context.Context, from peer.Identity, message []byte) ([]byte, error) {
		return l.rocket.Answer(ctx, image.NodeID(from.Node), message)
	})
	p.mesh.Handle(serviceClientLists, l.serve)
}

// newLeaders returns what this node does for others as the leader of shards, and asks others for. They reach it by serveLeaders.
func newLeaders(b *Broker) *leader.Services {
	if b.peers == nil {
		return leader.New(b.id(), node{b}.Image, nil)
	}
	return leader.New(b.id(), node{b}.Image, func(ctx context.Context, to image.NodeID, message []byte) ([]byte, error) {
		return b.peers.ask(ctx, to, serviceLeaders, false, message)
	})
}

func (p *peers) serveLeaders(all *leader.Services) {
	p.mesh.Handle(serviceLeaders, func(ctx context.Context, _ peer.Identity, message []byte) ([]byte, error) {
		return all.Serve(ctx, message)
	})
}

// Transport carries the messages of a log.
func (p *peers) Transport(uid raftlog.UID, home func(raftlog.ReplicaID) image.NodeID) raftlog.Transport {
	return &transport{p: p, uid: uid, home: home}
}

// transport is the way of one log to its other replicas.
type transport struct {
	p    *peers
	uid  raftlog.UID
	home func(raftlog.ReplicaID) image.NodeID
}

var _ raftlog.Fetcher = (*transport)(nil)

// node is where a replica is.
func (t *transport) node(replica raftlog.ReplicaID) image.NodeID {
	if node := t.home(replica); node != image.NoNode {
		return node
	}
	return t.p.whereHeard(heard{t.uid, replica})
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

// fileTimeout bounds the reading of one part of a snapshot's file.
const fileTimeout = 5 * time.Second

// fileHead is what stands before a file's name in a request: the log's uid, the offset, the number of bytes.
const fileHead = 16 + 8 + 4

// maxFilePart bounds what one request may read.
const maxFilePart = 4 << 20

func (t *transport) FetchFile(from raftlog.ReplicaID, file string, off int64, buf []byte) (int, error) {
	node := t.node(from)
	if node == image.NoNode {
		return 0, fmt.Errorf("the node of replica %d is not known", from)
	}
	buf = buf[:min(len(buf), maxFilePart)]
	request := append(make([]byte, 0, fileHead+len(file)), t.uid[:]...)
	request = binary.LittleEndian.AppendUint64(request, uint64(off))
	request = binary.LittleEndian.AppendUint32(request, uint32(len(buf)))
	ctx, cancel := context.WithTimeout(t.p.b.ctx, fileTimeout)
	defer cancel()
	part, err := t.p.mesh.Call(ctx, int32(node), serviceFiles, true, append(request, file...))
	if err != nil {
		return 0, err
	}
	if len(part) > len(buf) {
		return 0, fmt.Errorf("node %d answers with %d bytes of %d", node, len(part), len(buf))
	}
	return copy(buf, part), nil
}

// answerFile reads a part of a snapshot's file for another node.
func (p *peers) answerFile(_ context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	if len(body) < fileHead {
		return nil, errors.New("the request for a file is cut off")
	}
	log := p.log(raftlog.UID(body[:16]))
	if log == nil {
		return nil, errors.New("the log is not open here")
	}
	off, size := int64(binary.LittleEndian.Uint64(body[16:])), binary.LittleEndian.Uint32(body[24:])
	if size > maxFilePart {
		return nil, fmt.Errorf("%d bytes of a file, at most %d", size, maxFilePart)
	}
	buf := make([]byte, size)
	n, err := log.ReadSnapshotFile(string(body[fileHead:]), off, buf)
	return buf[:n], err
}

// open lets other nodes in, long before clients.
func (p *peers) open(d *boundListener) {
	p.serving.Go(func() {
		if err := d.wire.Serve(wire.Handler(p.mesh.Serve)); err != nil {
			p.b.fail(fmt.Errorf("listener %s has stopped: %w", d.Name, err))
		}
	})
}

// close ends all connections with other nodes, after the logs.
func (p *peers) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.b.listener(Controller).wire.Close(ctx) // what is cut is cut
	p.mesh.Close()
	p.serving.Wait()
}

package raftlog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/memory"
)

// simNetwork carries messages between replicas. Each direction of each pair is a separate link with its own random
// source, so that links are independent. Messages are lost, delayed, duplicated and corrupted according to
// simConditions. Without reordering, a link is FIFO.
type simNetwork struct {
	w *simWorld

	mu         sync.Mutex // guards the fields below
	links      map[simLinkKey]*simLink
	cut        map[[2]int]int // from → to machine pairs that are cut; counted, because cuts overlap
	conditions simConditions
	healed     bool // cuts are ignored
	sent       int
	seen       func(frame []byte, block *memory.Block) // if not nil, called for each delivered frame
}

type simLinkKey struct{ from, to ReplicaID }

// simLink is one direction between two replicas.
type simLink struct {
	rng  *rand.Rand
	last time.Time // arrival time of the newest message
}

// simConditions are the current network conditions.
type simConditions struct {
	loss, duplicate, corrupt float64 // probabilities
	minDelay, maxDelay       time.Duration
	reorder                  bool
}

func newSimNetwork(w *simWorld, conditions simConditions) *simNetwork {
	return &simNetwork{w: w, links: map[simLinkKey]*simLink{}, cut: map[[2]int]int{}, conditions: conditions}
}

func (n *simNetwork) setConditions(conditions simConditions) (before simConditions) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before, n.conditions = n.conditions, conditions
	return before
}

// sever cuts one direction between two machines until the returned function is called.
func (n *simNetwork) sever(from, to int) (heal func()) {
	key := [2]int{from, to}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[key]++
	return sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.cut[key]--
	})
}

func (n *simNetwork) severed(from, to int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut[[2]int{from, to}] > 0 && !n.healed
}

// calm ends all cuts, losses and delays.
func (n *simNetwork) calm() {
	n.setConditions(simConditions{minDelay: time.Millisecond, maxDelay: 2 * time.Millisecond})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.healed = true
}

// link returns the link between two replicas. The caller must hold mu.
func (n *simNetwork) link(from, to ReplicaID) *simLink {
	key := simLinkKey{from, to}
	l := n.links[key]
	if l == nil {
		l = &simLink{rng: rand.New(rand.NewPCG(n.w.seed, uint64(from)<<32|uint64(to)))}
		n.links[key] = l
	}
	return l
}

// route returns the delays of a message's copies, and the bit to flip in one of them (-1 for none).
func (n *simNetwork) route(from, to ReplicaID, size int) (delays []time.Duration, flip int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent++
	l, w := n.link(from, to), n.conditions
	copies := 1
	if l.rng.Float64() < w.duplicate {
		copies = 2
	}
	flip = -1
	if l.rng.Float64() < w.corrupt {
		flip = l.rng.IntN(size * 8)
	}
	now := time.Now()
	for range copies {
		lost := l.rng.Float64() < w.loss
		at := now.Add(w.minDelay + time.Duration(l.rng.Int64N(int64(w.maxDelay-w.minDelay)+1)))
		if !w.reorder {
			if !at.After(l.last) {
				at = l.last.Add(time.Microsecond)
			}
			l.last = at
		}
		if !lost {
			delays = append(delays, at.Sub(now))
		}
	}
	return delays, flip
}

// simPort is the Transport of one run of a replica.
type simPort struct {
	node *simNode
	life int
}

// Send is called by the log; it copies the message, as a socket would.
func (p *simPort) Send(to ReplicaID, m Message) {
	n := p.node.w.net
	if !p.node.alive(p.life) {
		return
	}
	b := slices.Concat(m.Buffers()...)
	if len(b) != m.Size() {
		p.node.w.violate("a message claims %d bytes and has %d", m.Size(), len(b))
	}
	p.watch(b)
	delays, flip := n.route(p.node.id, to, len(b))
	var underWay atomic.Int32
	underWay.Store(int32(len(delays)))
	if len(delays) == 0 {
		m.Release()
	}
	for i, delay := range delays {
		block := new(memory.Block)
		frame := append(block.Allocate(len(b))[:0], b...)
		if i == 0 && flip >= 0 {
			frame[flip/8] ^= 1 << (flip % 8)
		}
		time.AfterFunc(delay, func() {
			if !bytes.Equal(slices.Concat(m.Buffers()...), b) { // a transport may read the buffers this late
				p.node.w.violate("a message of %s changed on its way", p.node)
			}
			if underWay.Add(-1) == 0 {
				m.Release()
			}
			n.deliver(p.node, to, frame, block, i == 0 && flip >= 0)
			block.Release()
		})
	}
}

// watch reports a message's promises to the ledger. Requests may be sent before the term is durable; responses may not.
func (p *simPort) watch(b []byte) {
	in, err := decodeMessage(b)
	if err != nil {
		p.node.w.violate("replica %d sends an undecodable message: %v", p.node.id, err)
		return
	}
	m := in.message
	ledger, from, term := p.node.ledger(), ReplicaID(m.GetFrom()), Term(m.GetTerm())
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		ledger.leads(from, term)
	case raftpb.MsgVoteResp:
		ledger.promises(from, term)
		if !m.GetReject() {
			ledger.vote(from, term, ReplicaID(m.GetTo()))
		}
	case raftpb.MsgAppResp:
		ledger.promises(from, term)
	}
}

// deliver passes a frame to the target replica, if it is running.
func (n *simNetwork) deliver(from *simNode, to ReplicaID, frame []byte, block *memory.Block, corrupt bool) {
	target := n.w.node(to)
	if target == nil || n.severed(from.host, target.host) {
		return
	}
	l, _ := target.running()
	if l == nil {
		return
	}
	n.mu.Lock()
	if n.seen != nil {
		n.seen(frame, block)
	}
	n.mu.Unlock()
	err := l.Step(frame, block)
	if (err != nil) != corrupt {
		n.w.violate("replica %d received a message (corrupt: %t) and returned %v", to, corrupt, err)
	}
}

var errSimUnreachable = errors.New("machine is unreachable in the simulated network")

// FetchFile reads a snapshot's file from a peer; it takes a round trip.
func (p *simPort) FetchFile(from ReplicaID, file string, off int64, buf []byte) (int, error) {
	n := p.node.w.net
	source := n.w.node(from)
	if source == nil {
		return 0, errSimUnreachable
	}
	delays, flip := n.route(p.node.id, from, max(len(buf), 1))
	if len(delays) == 0 || n.severed(p.node.host, source.host) || n.severed(source.host, p.node.host) {
		n.w.sleep(100 * time.Millisecond)
		return 0, errSimUnreachable
	}
	n.w.sleep(2 * delays[0])
	l, _ := source.running()
	if l == nil || !p.node.alive(p.life) {
		return 0, errSimUnreachable
	}
	if off%3 == 0 && len(buf) > 1 {
		buf = buf[:len(buf)/2] // a short read is not end of file
	}
	got, err := l.ReadSnapshotFile(file, off, buf)
	if flip >= 0 && flip/8 < got {
		buf[flip/8] ^= 1 << (flip % 8) // the receiver must detect this
	}
	return got, err
}

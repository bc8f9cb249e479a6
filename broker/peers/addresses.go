package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/ticks"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
)

// A node registers its address in the metadata, which needs a quorum, which in turn needs the addresses. To break this
// cycle after addresses have changed, each node announces its address to the nodes that it can reach, and receives the
// announcements that they have heard. So the nodes find each other if a chain of valid addresses connects them.
//
// An announced address is only a fallback for one that has failed, and is not stored. The handshake verifies the
// cluster id and the node id at every address.

const (
	// announceInterval applies while the quorum is unreachable. Otherwise only every announceRounds-th round is sent.
	announceInterval = 500 * time.Millisecond
	announceRounds   = 6
	// announcementLifetime is how long an announcement is used and passed on.
	announcementLifetime = 10 * time.Second
)

// addressBook holds the addresses that other nodes have announced. The zero value is ready to use.
type addressBook struct {
	mu        sync.Mutex
	announced map[int32]announcement
	inUse     map[int32]string // announced addresses that replace a failed one, until they fail too
	failed    map[int32]string // the address of the last failed connection attempt
}

type announcement struct {
	address string
	heard   time.Time
	direct  bool // received from the node itself
	moved   bool // the address differed from the stored one when it was first announced
}

func (a announcement) expired() bool { return time.Since(a.heard) > announcementLifetime }

// record adds an announcement. A node's own announcement takes precedence over one that was passed on.
func (k *addressBook) record(node int32, a announcement) {
	k.mu.Lock()
	defer k.mu.Unlock()
	previous := k.announced[node]
	if !a.direct && previous.direct && !previous.expired() {
		return
	}
	a.moved = a.moved || previous.moved && previous.address == a.address
	if k.announced == nil {
		k.announced = map[int32]announcement{}
	}
	k.announced[node] = a
}

// recent returns the addresses that nodes have recently announced to this one. Those that were passed on are omitted,
// because they would circulate forever.
func (k *addressBook) recent() map[int32]string {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := map[int32]string{}
	for node, a := range k.announced {
		if a.direct && !a.expired() {
			all[node] = a.address
		}
	}
	return all
}

// fail records that a node is not at an address. It returns the announced address if that now replaces it.
func (k *addressBook) fail(node int32, address string) (replacement string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.failed == nil {
		k.failed, k.inUse = map[int32]string{}, map[int32]string{}
	}
	k.failed[node] = address
	if k.inUse[node] == address {
		delete(k.inUse, node)
	}
	a := k.announced[node]
	if !a.moved || a.expired() || a.address == address || a.address == k.inUse[node] {
		return ""
	}
	k.inUse[node] = a.address
	return a.address
}

// lookup returns the announced address that is in use for a node, and the address that failed last. Either may be "".
func (k *addressBook) lookup(node int32) (inUse, failed string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.inUse[node], k.failed[node]
}

// Announce sends this node's address to the other nodes until ctx is done.
func (p *Network) Announce(ctx context.Context) {
	round := 0
	for range ticks.Every(ctx, announceInterval) {
		meta := p.metadata()
		if meta == nil {
			continue
		}
		round++
		settled := meta.QuorumReachable()
		if settled && round%announceRounds != 0 {
			continue
		}
		var calls sync.WaitGroup
		for _, node := range p.Others() {
			if _, registered := meta.Image().Node(image.NodeID(node)); registered || !settled {
				calls.Go(func() { p.announceTo(ctx, node, p.own) })
			}
		}
		calls.Wait()
	}
}

func (p *Network) announceTo(ctx context.Context, node int32, own string) {
	ctx, cancel := context.WithTimeout(ctx, addressLookupTimeout)
	defer cancel()
	response, err := p.mesh.Call(ctx, node, ServiceAnnounce, false, []byte(own))
	if peer.NotJoined(err) {
		// A new node with the same id has taken over the address. It accepts connections, as a node whose disk was
		// replaced must.
		if address, err := p.address(node); err == nil && p.switchAddress(node, address) {
			p.mesh.Disconnect(node)
		}
		return
	}
	var heard map[int32]string
	if err != nil || json.Unmarshal(response, &heard) != nil {
		return // the node is down, or runs an earlier release
	}
	for other, address := range heard {
		p.recordAddress(other, address, false)
	}
}

// handleAnnounce records a node's address, and responds with the addresses of the others.
func (p *Network) handleAnnounce(_ context.Context, from peer.Identity, body []byte) ([]byte, error) {
	if _, _, err := net.SplitHostPort(string(body)); err != nil || len(body) > image.MaxNameBytes {
		return nil, errors.New("announcement has no valid address")
	}
	p.recordAddress(from.Node, string(body), true)
	return json.Marshal(p.book.recent())
}

func (p *Network) recordAddress(node int32, address string, direct bool) {
	if node == p.opts.NodeID {
		return
	}
	// A node that has not moved stays at its configured address, which may be a proxy or another network.
	stored, known := p.storedAddress(node)
	_, configured := p.configuredAddress(node)
	moved := known && stored != address || !known && !configured
	p.book.record(node, announcement{address: address, heard: time.Now(), direct: direct, moved: moved})
}

// switchAddress records that a node is not at an address, and reports whether its announced address is used instead.
func (p *Network) switchAddress(node int32, failed string) bool {
	announced := p.book.fail(node, failed)
	if announced == "" {
		return false
	}
	if skipped, ok := p.switchLog.AllowUpTo(time.Now(), 5); ok {
		attributes := []any{"node", node, "previous", failed, "address", announced, "suppressed", skipped}
		if configured, _ := p.configuredAddress(node); configured != "" && configured == failed {
			p.logger.Warn("peer is unreachable at its configured address; trying the address that it announced. If "+
				"the address has changed, update controller.quorum.voters", attributes...)
		} else {
			p.logger.Info("peer has announced a new address", attributes...)
		}
	}
	return true
}

// configuredAddress returns a node's address in controller.quorum.voters.
func (p *Network) configuredAddress(node int32) (string, bool) {
	i := slices.IndexFunc(p.opts.Cluster.Voters, func(v config.Voter) bool { return v.NodeID == node })
	if i < 0 {
		return "", false
	}
	return p.opts.Cluster.Voters[i].Address, true
}

// storedAddress returns a node's address from its registration, or from its admission to the quorum.
func (p *Network) storedAddress(node int32) (string, bool) {
	meta := p.metadata()
	if meta == nil {
		return "", false
	}
	if n, ok := meta.Image().Node(image.NodeID(node)); ok {
		for _, l := range n.Listeners {
			if l.Protocol == string(config.Controller) {
				return net.JoinHostPort(l.Host, strconv.Itoa(l.Port)), true
			}
		}
	}
	if q, ok := meta.Image().Quorum(); ok {
		if m, ok := q.Member(image.NodeID(node)); ok && m.Address != "" {
			return m.Address, true
		}
	}
	return "", false
}

// addressAdvice names the addresses at which nodes were not found, and the setting that corrects them. It is meant to
// be appended to a description of the failure.
func (p *Network) addressAdvice(nodes ...image.NodeID) string {
	var tried []string
	for _, node := range nodes {
		if _, failed := p.book.lookup(int32(node)); failed != "" {
			tried = append(tried, fmt.Sprintf("%d@%s", node, failed))
		}
	}
	if len(tried) == 0 {
		return ""
	}
	setting := "controller.quorum.voters"
	if len(p.opts.Cluster.Voters) == 0 {
		setting = "controller.quorum.bootstrap.servers"
	}
	return fmt.Sprintf(" (tried %s; if an address has changed, list the current one in %s)", strings.Join(tried, ","),
		setting)
}

package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// hostID identifies the machine of a node or a client.
type hostID int

// network connects the machines. As with TCP, data arrives in order, late or never. A direction between two machines
// can be severed, and then nothing passes until it heals.
type network struct {
	mu         sync.Mutex // guards the fields below
	seed       uint64
	listeners  map[netip.AddrPort]*listener
	severed    map[[2]hostID]int // number of faults that sever each direction (from, to)
	poweredOff map[hostID]bool   // machines without power; their peers are not notified of closed connections
	known      map[hostID]bool
	conns      map[*conn]struct{} // both ends of each connection
	delay      time.Duration      // maximum packet delay
	ports      int                // ports assigned so far
	sent       [256]atomic.Int64  // bytes, by host
}

func newNetwork(seed uint64, delay time.Duration) *network {
	return &network{
		seed: seed<<20 + 1, listeners: map[netip.AddrPort]*listener{}, severed: map[[2]hostID]int{},
		poweredOff: map[hostID]bool{}, known: map[hostID]bool{}, conns: map[*conn]struct{}{}, delay: delay,
	}
}

// hosts are all machines.
func (n *network) hosts() []hostID {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.known))
}

// sentBytes returns the payload bytes that each machine has sent.
func (n *network) sentBytes() (byHost [256]int64) {
	for host := range n.sent {
		byHost[host] = n.sent[host].Load()
	}
	return byHost
}

// maxDelay returns the maximum packet delay.
func (n *network) maxDelay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.delay
}

// retransmission is the delay after which a lost packet is resent.
const retransmission = 200 * time.Millisecond

// sever blocks traffic from one machine to another until the returned function is called.
func (n *network) sever(from, to hostID) (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	severed := n.severed // calm replaces the map
	severed[[2]hostID{from, to}]++
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		severed[[2]hostID{from, to}]--
	}
}

// setDelay sets the maximum packet delay.
func (n *network) setDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = d
}

// passes reports whether a packet is delivered. The caller must hold mu.
func (n *network) passes(from, to hostID) bool {
	return n.severed[[2]hostID{from, to}] == 0 && !n.poweredOff[from] && !n.poweredOff[to]
}

// attachment is a process's connection to the network. When the process exits, its listeners and connections are
// closed.
type attachment struct {
	n      *network
	host   hostID
	random *sharedRand

	mu   sync.Mutex
	gone bool // guarded by mu
}

// errDetached is returned to a process that should no longer be running.
var errDetached = errors.New("machine is down")

// attach connects a machine's new process to the network.
func (n *network) attach(host hostID) *attachment {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.poweredOff, host)
	n.known[host] = true
	n.ports++
	return &attachment{n: n, host: host, random: newSharedRand(n.seed, uint64(n.ports)<<32)}
}

// detach ends a process. If the machine still has power, its kernel notifies the peers; otherwise they are not
// notified.
func (a *attachment) detach(power bool) {
	a.mu.Lock()
	a.gone = true
	a.mu.Unlock()
	for _, c := range a.n.release(a, power) {
		c.end(errDetached, power)
	}
}

// release removes a process's listeners and returns its connections in creation order.
func (n *network) release(a *attachment, power bool) (conns []*conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.poweredOff[a.host] = !power
	for _, address := range slices.SortedFunc(maps.Keys(n.listeners), netip.AddrPort.Compare) {
		if l := n.listeners[address]; l.owner == a {
			l.end()
			delete(n.listeners, address)
		}
	}
	for c := range n.conns {
		if c.owner == a {
			conns = append(conns, c)
		}
	}
	slices.SortFunc(conns, func(c, d *conn) int { return cmp.Or(c.local.Compare(d.local), c.remote.Compare(d.remote)) })
	return conns
}

// arrives reports whether a packet is currently delivered.
func (n *network) arrives(from, to hostID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.passes(from, to)
}

// forget removes a closed connection.
func (n *network) forget(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

func (a *attachment) isGone() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.gone
}

func addressOf(host hostID, port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(host)}), uint16(port))
}

// Listen binds a port of this machine.
func (a *attachment) Listen(address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	if a.isGone() {
		return nil, errDetached
	}
	a.n.mu.Lock()
	defer a.n.mu.Unlock()
	if a.n.listeners[at] != nil {
		return nil, fmt.Errorf("%s: %w", address, syscall.EADDRINUSE)
	}
	l := &listener{owner: a, address: at, waiting: make(chan *conn, 128), closed: make(chan struct{})}
	a.n.listeners[at] = l
	return l, nil
}

// Dial connects to an address. If the machine does not respond, it blocks until ctx is done.
func (a *attachment) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	host := hostID(to.Addr().As4()[3])
	for {
		if a.isGone() {
			return nil, errDetached
		}
		c, wait, err := a.connect(host, to)
		if err != nil {
			return nil, err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			if c != nil {
				_ = c.Close() // never used
			}
			return nil, fmt.Errorf("connecting to %s: %w", address, ctx.Err())
		}
		if c != nil {
			return c, nil
		}
	}
}

// connect makes one attempt. It returns neither a connection nor an error if the machine does not respond.
func (a *attachment) connect(host hostID, to netip.AddrPort) (*conn, time.Duration, error) {
	n := a.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.passes(a.host, host) || !n.passes(host, a.host) {
		return nil, retransmission + a.random.below(n.delay), nil
	}
	l := n.listeners[to]
	if l == nil {
		return nil, 0, fmt.Errorf("connecting to %s: %w", to, syscall.ECONNREFUSED)
	}
	n.ports++
	there, back := newStreams(n, a.host, host, n.ports)
	from := addressOf(a.host, 20000+n.ports%40000)
	near := newConn(a, back, there, from, to)
	far := newConn(l.owner, there, back, to, from)
	select {
	case l.waiting <- far:
	default:
		return nil, 0, fmt.Errorf("connecting to %s: %w", to, syscall.ECONNREFUSED)
	}
	n.conns[near], n.conns[far] = struct{}{}, struct{}{}
	return near, 40*time.Microsecond + a.random.below(2*n.delay), nil
}

type listener struct {
	owner   *attachment
	address netip.AddrPort
	waiting chan *conn
	closed  chan struct{}
	once    sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.waiting:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) end() { l.once.Do(func() { close(l.closed) }) }

func (l *listener) Close() error {
	l.owner.n.mu.Lock()
	defer l.owner.n.mu.Unlock()
	if l.owner.n.listeners[l.address] == l {
		delete(l.owner.n.listeners, l.address)
	}
	l.end()
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

// calm clears all network faults.
func (n *network) calm() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.severed = map[[2]hostID]int{}
	n.delay = time.Millisecond
}

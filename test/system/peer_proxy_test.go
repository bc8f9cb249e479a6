package system

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
)

// peerProxy forwards all connections between nodes. No traffic passes to or from an isolated node. Its connections stay
// open and the data arrives late, as on a network that drops packets.
type peerProxy struct {
	mu      sync.Mutex // guards the rest
	cut     map[int32]bool
	changed chan struct{} // closed and replaced when cut changes
	open    map[net.Conn]struct{}
	closed  bool

	running sync.WaitGroup
}

func newPeerProxy() *peerProxy {
	return &peerProxy{cut: map[int32]bool{}, changed: make(chan struct{}), open: map[net.Conn]struct{}{}}
}

// cutOff isolates a node or reconnects it.
func (s *peerProxy) cutOff(node int32, cut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut[node] = cut
	close(s.changed)
	s.changed = make(chan struct{})
}

// pass waits until two nodes can reach each other. It returns false if the proxy is closed.
func (s *peerProxy) pass(a, b int32) bool {
	for {
		s.mu.Lock()
		cut, closed, changed := s.cut[a] || s.cut[b], s.closed, s.changed
		s.mu.Unlock()
		if !cut || closed {
			return !closed
		}
		<-changed
	}
}

// serve accepts connections for a node until l is closed.
func (s *peerProxy) serve(l net.Listener, node int32, address string) {
	s.running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			s.running.Go(func() { s.connect(c, node, address) })
		}
	})
}

// hello is the minimum length of the peer handshake (docs/format/peer.md). Its last four bytes are the node id.
const hello = 4 + 1 + len("duolog peer") + 2 + 4 + 4

// connect forwards one connection.
func (s *peerProxy) connect(from net.Conn, node int32, address string) {
	defer s.hold(from)()
	head := make([]byte, hello)
	if _, err := io.ReadFull(from, head); err != nil {
		return
	}
	caller := int32(binary.LittleEndian.Uint32(head[hello-4:]))
	if !s.pass(caller, node) {
		return
	}
	to, err := net.Dial("tcp", address)
	if err != nil {
		return // the node is down
	}
	defer s.hold(to)()
	if _, err := to.Write(head); err != nil {
		return
	}
	back := make(chan struct{})
	go func() {
		defer close(back)
		s.carry(from, to, caller, node)
	}()
	s.carry(to, from, caller, node)
	<-back
}

// carry copies data in one direction while the two nodes can reach each other.
func (s *peerProxy) carry(to, from net.Conn, a, b int32) {
	defer func() { _ = errors.Join(to.Close(), from.Close()) }() // also stops the opposite direction
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if n > 0 && s.pass(a, b) {
			_, werr := to.Write(buf[:n])
			err = errors.Join(err, werr)
		}
		if err != nil {
			s.pass(a, b) // a partition delays the close as well
			return
		}
	}
}

// hold tracks a connection until the returned function closes it.
func (s *peerProxy) hold(c net.Conn) (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = c.Close()
	}
	s.open[c] = struct{}{}
	return func() {
		_ = c.Close() // it may be closed
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, c)
	}
}

// close closes all connections. The listeners must already be closed.
func (s *peerProxy) close() {
	s.mu.Lock()
	s.closed = true
	close(s.changed)
	s.changed = make(chan struct{})
	for c := range s.open {
		_ = c.Close()
	}
	s.mu.Unlock()
	s.running.Wait()
}

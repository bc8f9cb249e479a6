package wire

import (
	"errors"
	"net"
	"sync"
)

// Sockets merges several listening sockets into one net.Listener, so that they share a Listener with its name and
// limits. Additional sockets can be added and closed while it accepts. Its address is that of the first socket.
type Sockets struct {
	net.Listener
	accepted chan acceptResult
	accept   sync.Once

	mu     sync.Mutex // guards the fields below
	others []net.Listener
	closed chan struct{}
	ended  bool
}

type acceptResult struct {
	conn net.Conn
	err  error
}

// NewSockets returns a Sockets that contains only first.
func NewSockets(first net.Listener) *Sockets {
	return &Sockets{Listener: first, accepted: make(chan acceptResult), closed: make(chan struct{})}
}

// Add also accepts connections from other, which is closed together with the first socket at the latest.
func (s *Sockets) Add(other net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		_ = other.Close() // s is already closed
		return
	}
	s.others = append(s.others, other)
	go s.forward(other)
}

// forward passes on the connections that l accepts until l is closed.
func (s *Sockets) forward(l net.Listener) {
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) && l != s.Listener {
			return
		}
		select {
		case s.accepted <- acceptResult{conn, err}:
		case <-s.closed:
			if conn != nil {
				_ = conn.Close() // s is closed, so it would not be served
			}
			return
		}
	}
}

// Accept waits for the next connection on any of the sockets.
func (s *Sockets) Accept() (net.Conn, error) {
	s.accept.Do(func() { go s.forward(s.Listener) })
	select {
	case a := <-s.accepted:
		return a.conn, a.err
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// Close closes all sockets.
func (s *Sockets) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.ended = true
		close(s.closed)
	}
	err := s.Listener.Close()
	for _, l := range s.others {
		_ = l.Close() // may already be closed
	}
	return err
}

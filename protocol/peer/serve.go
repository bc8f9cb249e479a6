package peer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"time"

	"github.com/duolog/duolog/protocol/wire"
)

// Serve handles a connection that another node has opened. It is a [wire.Handler].
func (m *Mesh) Serve(c *wire.Conn) error {
	from, err := m.accept(c)
	if err != nil {
		return m.suppressRepeated(err)
	}
	m.mu.Lock()
	self := m.self
	m.served[c] = struct{}{}
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.served, c)
	}()
	s := &session{m: m, c: c, from: from, sameCluster: from.Cluster != "" && from.Cluster == self.Cluster,
		slots: make(chan struct{}, m.opts.Requests)}
	if s.sameCluster && from.Node != self.Node {
		c.ReleaseSlot() // idle connections to the listener must not displace a member of the cluster
	}
	for {
		f, err := c.ReadFrame()
		if err != nil {
			return err
		}
		if err := s.handleFrame(f); err != nil {
			return err
		}
	}
}

// suppressRepeated marks err as not to be logged if it was logged recently, because a rejected node reconnects twice a
// second.
func (m *Mesh) suppressRepeated(err error) error {
	const pause, limit = time.Minute, 1000
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(m.loggedAt, func(_ string, at time.Time) bool { return now.Sub(at) > pause })
	if _, logged := m.loggedAt[err.Error()]; logged {
		return fmt.Errorf("%w: %w", wire.ErrClosed, err)
	}
	if len(m.loggedAt) < limit {
		m.loggedAt[err.Error()] = now
	}
	return err
}

// accept reads the hello and accepts or rejects the connection.
func (m *Mesh) accept(c *wire.Conn) (from Identity, err error) {
	f, err := c.ReadFrame()
	if err != nil {
		return from, err
	}
	defer f.Release()
	h, err := decodeHello(f.Bytes)
	if err != nil {
		return from, err
	}
	self := m.Identity()
	w := welcome{version: min(h.newest, newestVersion), identity: self}
	rejection := m.checkHello(&h, self)
	if rejection != nil {
		w.rejection = rejection.Error()
	}
	if err := sendFrame(c, w.encode()); err != nil {
		return from, err
	}
	return h.identity, rejection
}

// checkHello returns an error if the connection must be rejected.
func (m *Mesh) checkHello(h *hello, self Identity) error {
	switch {
	case h.newest < oldestVersion || h.oldest > newestVersion:
		return fmt.Errorf("incompatible peer protocol: node %d supports versions %d to %d, node %d supports %d to %d",
			h.identity.Node, h.oldest, h.newest, self.Node, oldestVersion, newestVersion)
	case h.target == anyNode:
		return nil
	case h.identity.Cluster != "" && self.Cluster != "" && h.identity.Cluster != self.Cluster:
		return fmt.Errorf("cluster id mismatch: node %d belongs to cluster %q, node %d to cluster %q; one of them "+
			"uses the data directory of another cluster or the address of another node",
			h.identity.Node, h.identity.Cluster, self.Node, self.Cluster)
	case h.target != self.Node:
		return fmt.Errorf(
			"expected node %d at this address, found node %d (controller.quorum.voters, advertised.listeners)",
			h.target, self.Node)
	case h.identity.Node == self.Node:
		return fmt.Errorf("duplicate node id %d (node.id)", self.Node)
	case m.cfg.Accept != nil:
		return m.cfg.Accept(h.identity)
	}
	return nil
}

// session is an inbound connection from another node.
type session struct {
	m           *Mesh
	c           *wire.Conn
	from        Identity
	sameCluster bool          // both nodes belong to the same cluster
	slots       chan struct{} // semaphore: one token per running request
}

// handleFrame handles one frame and releases it. An error closes the connection.
func (s *session) handleFrame(f wire.Frame) error {
	b := f.Bytes
	if len(b) > 0 && b[0] == frameRequest {
		r, err := decodeRequest(b)
		if err != nil {
			return err
		}
		return s.startRequest(&r, f)
	}
	defer f.Memory().Release()
	defer f.Release()
	if len(b) == 0 {
		return fmt.Errorf("%w: empty frame", ErrBadFrame)
	}
	switch b[0] {
	case framePing:
		if err := sendFrame(s.c, []byte{framePong}); err != nil {
			return err
		}
	case frameMessage:
		log, message, err := decodeMessage(b)
		if err != nil {
			return err
		}
		if s.sameCluster {
			s.m.cfg.Deliver(s.from, log, message, f.Memory())
		}
	default:
		return fmt.Errorf("%w: kind %d", ErrBadFrame, b[0])
	}
	return nil
}

// startRequest starts the handler of a request, unless the concurrency limit is reached.
func (s *session) startRequest(r *request, f wire.Frame) error {
	h := s.m.handlers[r.service].Load()
	outcome, reason := byte(outcomeFailed), ""
	switch {
	case !s.sameCluster && r.service != JoinService:
		reason = notJoined
	case h == nil:
		reason = notServed(r.service)
	default:
		select {
		case s.slots <- struct{}{}:
			if s.m.spawn(func() { s.work(*h, r, f) }) {
				return nil
			}
			reason = "node is shutting down"
		default:
			outcome = outcomeBusy
		}
	}
	f.Release()
	return s.respond(r, outcome, []byte(reason))
}

// work runs the handler and sends the response.
func (s *session) work(h Handler, r *request, f wire.Frame) {
	defer func() { <-s.slots }()
	defer f.Release()
	ctx, cancel := context.WithTimeout(s.c.Context(), r.timeout)
	defer cancel()
	outcome := byte(outcomeDone)
	body, err := s.handle(ctx, h, r)
	if err != nil {
		outcome, body = outcomeFailed, []byte(clip(err.Error()))
	}
	if err := s.respond(r, outcome, body); err != nil {
		s.m.cfg.Logger.Debug("failed to send peer response", "node", s.from.Node, "err", err)
	}
}

// handle calls h and turns a panic into an error, so that a bug in a handler does not crash the node.
func (s *session) handle(ctx context.Context, h Handler, r *request) (body []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			s.m.cfg.Logger.Error("panic in peer request handler", "service", r.service, "panic", p, "stack",
				string(debug.Stack()))
			err = fmt.Errorf("internal error in service %d", r.service)
		}
	}()
	return h(ctx, s.from, r.body)
}

func (s *session) respond(r *request, outcome byte, body []byte) error {
	a := response{outcome: outcome, number: r.number}
	return sendFrame(s.c, a.head(), body)
}

// sendFrame queues a frame with its length.
func sendFrame(c *wire.Conn, pieces ...[]byte) error {
	return c.Send(append([][]byte{frameLength(pieces)}, pieces...)...)
}

// notJoined is the error message for a request between nodes of which one has no cluster.
const notJoined = "nodes are not in the same cluster yet"

// NotJoined reports whether a call failed because one of the two nodes has not joined a cluster.
func NotJoined(err error) bool {
	remote, ok := errors.AsType[*RemoteError](err)
	return ok && remote.Message == notJoined
}

// notServed is the error message for a service without a handler. Nodes of all releases send and match it.
func notServed(s Service) string { return fmt.Sprintf("service %d is not ready", s) }

// NotServed reports whether a call failed because the other node has no handler for its service.
func NotServed(err error, s Service) bool {
	remote, ok := errors.AsType[*RemoteError](err)
	return ok && remote.Message == notServed(s)
}

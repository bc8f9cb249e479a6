package grpcapi

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/service/access"
)

// A client's calls may arrive on any connection and at any node, so its state belongs to a session (class
// GrpcChannelManager). Each node keeps the part of the session that its own calls created: the settings and the
// membership where the Telemetry stream arrived, and the lease renewals where messages were received. peers.go keeps
// the parts consistent.

// maxSessions limits a node's sessions per principal and source address.
const maxSessions = 20_000

// Reasons for the end of a session, other than a revoked user.
var (
	errTerminated = errors.New("the client has terminated")
	errExpired    = errors.New("the session has expired")
	errShutdown   = errors.New("this node is shutting down")
)

// sessionKey identifies a session on all nodes. The principal keeps other users from acting on a client's session.
type sessionKey struct{ ID, Principal string }

// origin is the unit to which maxSessions applies.
type origin struct {
	principal string
	address   netip.Addr
}

// session is this node's state of one client. It implements clients.Connection and access.Revocable.
type session struct {
	sessionKey
	server   *Server
	origin   origin
	ctx      context.Context // canceled, with the reason, when the session ends
	cancel   context.CancelCauseFunc
	renewals renewals

	registering sync.Mutex                // orders the changes of the session's entry in the registry
	registered  atomic.Pointer[wire.Conn] // the connection that the registry shows; nil if there never was an entry

	mu        sync.Mutex                           // guards the rest
	seen      time.Time                            // start of the last call, or end of the last stream, on this node
	elsewhere remoteState                          // as other nodes last reported it
	beat      *remoting.Heartbeat                  // the client's settings; nil unless it is registered on this node
	telemetry chan *v2.TelemetryCommand            // outgoing commands; nil without a Telemetry stream
	pending   map[string]chan *v2.TelemetryCommand // pending calls, by nonce
}

// remoteState is a session's state on the other nodes.
type remoteState struct {
	seen       time.Time // the last call
	streaming  bool      // a Telemetry stream is open
	registered time.Time // when a node last reported that it has the client's settings
}

// sessions is the table of a node's sessions.
type sessions struct {
	mu     sync.RWMutex
	byKey  map[sessionKey]*session // guarded by mu; nil once the server is closed
	counts map[origin]int          // guarded by mu
}

// find returns a session, or nil if there is none.
func (t *sessions) find(key sessionKey) *session {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byKey[key]
}

func (t *sessions) all() []*session {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.byKey))
}

// remove reports whether the session was in the table.
func (t *sessions) remove(s *session) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey[s.sessionKey] != s {
		return false
	}
	delete(t.byKey, s.sessionKey)
	t.counts[s.origin]--
	if t.counts[s.origin] == 0 {
		delete(t.counts, s.origin)
	}
	return true
}

// close empties the table, rejects new sessions, and returns the removed ones.
func (t *sessions) close() []*session {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.Collect(maps.Values(t.byKey))
	t.byKey = nil
	return all
}

// openSession finds or creates a client's session, which ends if the user is removed or disabled.
func (s *Server) openSession(key sessionKey, from netip.Addr) (*session, error) {
	found := s.sessions.find(key)
	if found == nil {
		var err error
		if found, err = s.createSession(key, origin{key.Principal, from}); err != nil {
			return nil, err
		}
	}
	s.service.Guard.CloseIfRevoked(found, key.Principal)
	return found, nil
}

func (s *Server) createSession(key sessionKey, from origin) (*session, error) {
	t := &s.sessions
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.byKey == nil:
		return nil, errShutdown
	case t.byKey[key] != nil:
		return t.byKey[key], nil
	case t.counts[from] >= maxSessions:
		return nil, reject(v2.Code_TOO_MANY_REQUESTS, "%s has reached the limit of %d client sessions from %v",
			from.principal, maxSessions, from.address)
	}
	fresh := &session{sessionKey: key, server: s, origin: from, seen: time.Now()}
	fresh.ctx, fresh.cancel = context.WithCancelCause(context.Background())
	t.byKey[key] = fresh
	t.counts[from]++
	s.counts.sessions.Add(1)
	return fresh, nil
}

// touch records activity of the client.
func (s *session) touch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = time.Now()
}

// expired reports whether the client has been silent for too long. An open Telemetry stream shows that the client is
// still connected, so it then has as long as a remoting client.
func (s *session) expired(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.silent(now) &&
		(s.telemetry == nil && !s.elsewhere.streaming || s.idle(now) > s.server.service.Options().ClientExpiry)
}

// silent reports whether the client has made no call within its timeout. The caller must hold mu.
func (s *session) silent(now time.Time) bool {
	idle := s.idle(now)
	return idle > s.server.opts.SessionTimeout || idle >= abandonedAfter && s.renewals.abandoned(now)
}

// idle returns the time since the client's last known activity on any node. The caller must hold mu.
func (s *session) idle(now time.Time) time.Duration {
	return min(now.Sub(s.seen), now.Sub(s.elsewhere.seen))
}

// Context returns a context that is canceled when the session ends.
func (s *session) Context() context.Context { return s.ctx }

// Close ends the session on this node: it ends waiting calls, unregisters the client, and releases its unacknowledged
// messages for redelivery.
func (s *session) Close(reason error) {
	if !s.server.sessions.remove(s) {
		return
	}
	s.cancel(reason)
	s.server.counts.sessions.Add(-1)
	s.unregister()
	s.server.release(s.renewals.close(), false)
}

// endError returns the error for a waiting call that the end of the session interrupts: only a revoked user gets one.
func (s *session) endError() error {
	if cause := context.Cause(s.ctx); errors.Is(cause, access.ErrRevoked) {
		return reject(v2.Code_UNAUTHORIZED, "%v", cause)
	}
	return nil
}

// unregister drops the client's settings and its entry in the registry.
func (s *session) unregister() {
	s.registering.Lock()
	defer s.registering.Unlock()
	s.mu.Lock()
	s.beat = nil
	s.mu.Unlock()
	s.server.registry.Remove(s)
}

// Remote is the client's address.
func (s *session) Remote() netip.AddrPort { return s.registered.Load().RemoteAddr() }

// Local is the address on which the client reached this node.
func (s *session) Local() netip.AddrPort { return s.registered.Load().LocalAddr() }

// Listener returns the listener through which the client reached this node.
func (s *session) Listener() *wire.Listener { return s.registered.Load().Listener() }

// sweepSessions ends expired sessions, and unregisters clients whose Telemetry stream has moved to another node.
func (s *Server) sweepSessions(ctx context.Context) {
	now := time.Now()
	var uncertain []*session
	for _, found := range s.sessions.all() {
		found.mu.Lock()
		registered := found.beat != nil
		if found.silent(now) || registered && found.telemetry == nil {
			uncertain = append(uncertain, found)
		}
		found.mu.Unlock()
		if registered {
			s.registry.KeepAlive(found)
		}
	}
	s.queryPeers(ctx, uncertain)
	each(uncertain, func(found *session) {
		if !found.expired(now) {
			found.unregisterIfMoved()
			return
		}
		s.log.Debug("gRPC session expired", "client_id", found.ID, "principal", found.Principal)
		s.counts.expired.Inc()
		found.Close(errExpired)
	})
}

func (s *session) unregisterIfMoved() {
	s.registering.Lock()
	defer s.registering.Unlock()
	s.mu.Lock()
	moved := s.telemetry == nil && s.elsewhere.streaming
	if moved {
		s.beat = nil
	}
	s.mu.Unlock()
	if moved {
		s.server.registry.Remove(s)
	}
}

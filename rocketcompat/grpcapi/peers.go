package grpcapi

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/rpc"
)

// Nodes exchange two kinds of messages about sessions. A node queries the others before it draws a conclusion from a
// client's silence. It announces the events that concern the renewals of other nodes: immediately if the client's call
// depends on that, and otherwise in batches. No node is essential to a session: without a response, each node acts on
// the calls that it has seen itself, and the leases of a failed node expire.

const (
	// peerTimeout limits the wait for other nodes. A client may be waiting, which times out after three seconds.
	peerTimeout = time.Second
	// peerBatch limits the entries of one message.
	peerBatch = 1000
)

// peerMethods are the methods that a node serves to the others.
type peerMethods struct {
	query    *rpc.Method[[]sessionKey, []sessionState]
	announce *rpc.Method[[]event, struct{}]
	adopt    *rpc.Method[handover, struct{}]

	mu     sync.Mutex
	queued []event // guarded by mu; for the next batch
}

func (s *Server) servePeers() {
	s.peers.query = rpc.Provide(s.service.Calls, "grpc session query", s.serveQuery)
	s.peers.announce = rpc.Provide(s.service.Calls, "grpc session events", s.serveEvents)
	s.peers.adopt = rpc.Provide(s.service.Calls, "grpc session handover", s.serveHandover).Bulk()
}

func (s *Server) otherNodes() (others []image.NodeID) {
	for node := range s.service.Image().Nodes() {
		if node.ID != s.service.ID() && !node.Fenced {
			others = append(others, node.ID)
		}
	}
	return others
}

// broadcast sends entries to all other nodes concurrently, in batches. It gives up on a node at the first error.
func broadcast[T any](
	ctx context.Context, s *Server, entries []T, send func(ctx context.Context, to image.NodeID, batch []T) error,
) {
	var sending sync.WaitGroup
	for _, node := range s.otherNodes() {
		sending.Go(func() {
			for batch := range slices.Chunk(entries, peerBatch) {
				ctx, cancel := context.WithTimeout(ctx, peerTimeout)
				err := send(ctx, node, batch)
				cancel()
				if err != nil {
					s.log.Debug("failed to exchange gRPC session state", "node", node, "err", err)
					return
				}
			}
		})
	}
	sending.Wait()
}

// sessionState is one node's state of a session. Nodes exchange durations, because their clocks may differ.
type sessionState struct {
	Key                   sessionKey
	Idle                  time.Duration
	Streaming, Registered bool
}

func (s *Server) serveQuery(_ context.Context, _ rpc.Origin, keys *[]sessionKey) (states []sessionState, _ error) {
	for _, key := range *keys {
		if found := s.sessions.find(key); found != nil {
			found.mu.Lock()
			states = append(states,
				sessionState{key, time.Since(found.seen), found.telemetry != nil, found.beat != nil})
			found.mu.Unlock()
		}
	}
	return states, nil
}

// queryPeers updates the remote state of sessions.
func (s *Server) queryPeers(ctx context.Context, of []*session) {
	if len(of) == 0 {
		return
	}
	keys := make([]sessionKey, len(of))
	for i, found := range of {
		keys[i] = found.sessionKey
	}
	var mu sync.Mutex
	reported := map[sessionKey][]sessionState{}
	broadcast(ctx, s, keys, func(ctx context.Context, to image.NodeID, batch []sessionKey) error {
		states, err := s.peers.query.CallNode(ctx, to, &batch)
		mu.Lock()
		defer mu.Unlock()
		for _, state := range states {
			reported[state.Key] = append(reported[state.Key], state)
		}
		return err
	})
	for _, found := range of {
		found.learn(reported[found.sessionKey], time.Now())
	}
}

func (s *session) learn(states []sessionState, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := &s.elsewhere
	known.streaming = false
	for _, state := range states {
		if seen := now.Add(-state.Idle); seen.After(known.seen) {
			known.seen = seen
		}
		known.streaming = known.streaming || state.Streaming
		if state.Registered {
			known.registered = now
		}
	}
}

// event is something that a client did on one node and that concerns its renewals on all nodes.
type event struct {
	Key sessionKey
	Age time.Duration // when the event is sent

	Settled      string     `json:",omitempty"` // the handle of a message that needs no more renewal
	Receive      *receiveID `json:",omitempty"` // a push consumer's receive began
	Disconnected bool       `json:",omitempty"` // a Telemetry stream or a receive broke
	InReceive    bool       `json:",omitempty"` // it was a receive
	Terminated   bool       `json:",omitempty"`

	at time.Time
}

// announce sends events to the other nodes and waits until they have applied them.
func (s *Server) announce(ctx context.Context, events ...event) {
	broadcast(ctx, s, events, func(ctx context.Context, to image.NodeID, batch []event) error {
		batch = slices.Clone(batch)
		for i := range batch {
			batch[i].Age = time.Since(batch[i].at)
		}
		_, err := s.peers.announce.CallNode(ctx, to, &batch)
		return err
	})
}

// announceLater adds an event to the next batch.
func (s *Server) announceLater(e event) {
	if !s.service.Calls.Clustered() {
		return
	}
	s.peers.mu.Lock()
	defer s.peers.mu.Unlock()
	s.peers.queued = append(s.peers.queued, e)
}

func (s *Server) announceQueued(ctx context.Context) {
	s.peers.mu.Lock()
	events := s.peers.queued
	s.peers.queued = nil
	s.peers.mu.Unlock()
	if len(events) > 0 {
		s.announce(ctx, events...)
	}
}

func (s *Server) serveEvents(_ context.Context, _ rpc.Origin, events *[]event) (struct{}, error) {
	now := time.Now()
	var lost []held
	for _, e := range *events {
		switch found := s.sessions.find(e.Key); {
		case found == nil:
		case e.Terminated:
			found.Close(errTerminated)
		case e.Disconnected:
			found.renewals.disconnected(now.Add(-e.Age), e.InReceive)
		case e.Receive != nil:
			lost = append(lost, found.renewals.observe(*e.Receive, now.Add(-e.Age), true)...)
		default:
			found.renewals.stop(e.Settled)
		}
	}
	s.release(lost, true)
	return struct{}{}, nil
}

// handover is the renewals of one session, which a node that shuts down passes to another.
type handover struct {
	Key    sessionKey
	Leases []handedLease
}

type handedLease struct {
	held
	Left time.Duration // until renewal stops
}

// handOver passes the renewals of closed sessions to other nodes, because the clients may still be processing the
// messages. Without another node, the leases last until they expire.
func (s *Server) handOver(closed []*session) {
	ctx, cancel := context.WithTimeout(context.Background(), returnTime)
	defer cancel()
	others := s.otherNodes()
	each(closed, func(found *session) {
		for leases := range slices.Chunk(found.renewals.export(), peerBatch) {
			for _, node := range others {
				if _, err := s.peers.adopt.CallNode(ctx, node, &handover{found.sessionKey, leases}); err == nil {
					break
				}
			}
		}
	})
}

func (s *Server) serveHandover(_ context.Context, _ rpc.Origin, h *handover) (struct{}, error) {
	if s.draining.Err() != nil {
		return struct{}{}, errShutdown
	}
	for _, l := range h.Leases {
		found, err := s.openSession(h.Key, l.Caller.Remote.Addr())
		if err != nil {
			return struct{}{}, err
		}
		found.renewals.adopt(l)
	}
	return struct{}{}, nil
}

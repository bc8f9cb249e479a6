package rocketcompat

import (
	"context"
	"net/netip"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// remoteSession is a client's connection to another node.
type remoteSession struct {
	peers    *peers
	node     image.NodeID
	number   int64 // session number on that node
	remote   netip.AddrPort
	listener string
}

func (s *remoteSession) Remote() netip.AddrPort { return s.remote }
func (s *remoteSession) ListenerName() string   { return s.listener }

// ConsumersChanged does nothing, because the client's own node notifies it.
func (s *remoteSession) ConsumersChanged(string) {}

// Push sends the client a one-way request. As with any one-way request, delivery is not confirmed.
func (s *remoteSession) Push(request *remoting.Command) error {
	select {
	case s.peers.pushes <- struct{}{}:
	default:
		return remoting.ErrTooManyCalls
	}
	request.Flag |= remoting.FlagOneWay
	push := func() {
		defer func() { <-s.peers.pushes }()
		ctx, cancel := context.WithTimeout(s.peers.ctx, peerTimeout)
		defer cancel()
		_, _ = s.Call(ctx, request)
	}
	if !s.peers.spawn(push) {
		<-s.peers.pushes
		return remoting.ErrConnClosed
	}
	return nil
}

// Call sends the client a request and waits for the response.
func (s *remoteSession) Call(ctx context.Context, request *remoting.Command) (*remoting.Command, error) {
	return s.peers.send(ctx, s.node, &peerMessage{About: aboutClient, Session: s.number, command: request})
}

// CheckTransaction sends a transaction check to a producer, which responds through its own node.
func (s *remoteSession) CheckTransaction(q *TransactionCheck) error {
	front := s.peers.front
	check, err := front.checkRequest(q, front.StoreHost(front.Endpoint(s.listener, netip.AddrPort{})))
	if err != nil {
		return err
	}
	return s.Push(check)
}

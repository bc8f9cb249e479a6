package kraft

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/raftlog"
)

// A command proposed on a node that does not lead the quorum is forwarded to the leader with a mark, a unique proposal
// id. The leader appends both to the log and responds once it has applied the command. The result comes from the
// proposer's own state machine, which recognizes the mark. Results therefore need no wire format, and the proposer's
// image includes the change when the result arrives.

// markBytes is the length of a mark: a process id and a proposal counter.
const markBytes = 16

// Request types between the nodes of a cluster: the first byte of a request.
const (
	requestPropose   = 1
	requestHeartbeat = 2
	requestQuorum    = 3
	requestLevel     = 4
	requestUsage     = 5
	// The following require controller.FinalizationLevel of the receiver.
	requestUpgrade  = 6
	requestFinalize = 7
	requestPrepare  = 8
)

// The leader's status for a proposal: the first byte of a response.
const (
	proposalApplied   = 0
	proposalNotStored = 1
	proposalUnknown   = 2
)

// handleRequest serves requests from the other nodes of the cluster.
func (n *Node) handleRequest(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) == 0 {
		return nil, errors.New("empty request")
	}
	switch body[0] {
	case requestPropose:
		return n.handleProposal(ctx, body[1:])
	case requestHeartbeat:
		return n.handleHeartbeat(body[1:])
	case requestQuorum:
		q := n.ownView()
		return enc.Encode(q.fields), nil
	case requestLevel:
		return n.ownLevel(), nil
	case requestUsage:
		return json.Marshal(n.ownUsage())
	case requestUpgrade:
		return json.Marshal(n.ownUpgradeReport())
	case requestFinalize:
		return n.handleFinalize(ctx)
	case requestPrepare:
		return n.handlePrepare(ctx, body[1:])
	default:
		return nil, fmt.Errorf("unknown request type %d", body[0])
	}
}

// errNotStored means that a forwarded command was definitely not stored, so it can be proposed again.
var errNotStored = errors.New("the command was not stored")

// errRepeat means that the connection to the leader broke, and that the command may be applied twice without harm.
var errRepeat = errors.New("the command must be sent again")

// isRepeatable reports whether a command is sent again if it may have been lost. Otherwise the proposer waits for its
// result, for a new leader or for its deadline. These commands are proposed without a deadline, at startup or after an
// upgrade, and a second copy of them changes nothing.
func isRepeatable(cmd controller.Command) bool {
	switch cmd.(type) {
	case *controller.Bootstrap, *controller.RegisterNode, *controller.FenceNode, *controller.MarkRocketMQ:
		return true
	}
	return false
}

const (
	forwardTimeout    = 5 * time.Second
	forwardRetryDelay = 50 * time.Millisecond // delay before a retry at the same leader
)

// forward sends a command to the quorum leader and waits for the result from the local state machine.
func (n *Node) forward(
	ctx context.Context, leader image.NodeID, kind, version uint8, data []byte, repeatable bool,
) (any, error) {
	_, term := n.log.Leader()
	mark := binary.BigEndian.AppendUint64(append([]byte{}, n.process[:]...), n.proposals.Add(1))
	result := n.machine.expect(string(mark))
	defer n.machine.forget(string(mark))
	body := append([]byte{requestPropose, kind, version}, mark...)
	call, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	go n.cancelOnNewTerm(call, term, cancel)
	reply, err := n.cfg.Network.Call(call, leader, append(body, data...))
	switch {
	case errors.Is(err, ErrNotSent), err == nil && len(reply) > 0 && reply[0] == proposalNotStored:
		return nil, errNotStored
	case err != nil && call.Err() == nil && repeatable:
		return nil, errRepeat
	case err != nil, len(reply) == 0 || reply[0] != proposalApplied:
		if n.superseded(ctx, term, result) {
			return nil, errNotStored
		}
	}
	select {
	case r := <-result:
		return r, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", raftlog.ErrUnknownOutcome, context.Cause(ctx))
	case <-n.ctx.Done():
		return nil, fmt.Errorf("%w: %w", raftlog.ErrUnknownOutcome, raftlog.ErrClosed)
	}
}

// cancelOnNewTerm cancels a call to the leader of a term once a later term has a leader, because a hung leader never
// responds.
func (n *Node) cancelOnNewTerm(call context.Context, term raftlog.Term, cancel context.CancelFunc) {
	for {
		changed := n.log.LeaderChanged()
		if leader, now := n.log.Leader(); leader != 0 && now > term {
			cancel()
			return
		}
		select {
		case <-call.Done():
			return
		case <-changed:
		}
	}
}

// superseded reports whether a command sent to the leader of a term can no longer be committed: this node has caught up
// with a later leader's log, and no result has arrived.
func (n *Node) superseded(ctx context.Context, term raftlog.Term, result <-chan any) bool {
	for {
		changed, now := n.log.LeaderChanged(), raftlog.Term(0)
		if leader, t := n.log.Leader(); leader != 0 {
			now = t
		}
		if now > term && n.log.ReadIndex(ctx) == nil {
			return len(result) == 0
		}
		select {
		case <-ctx.Done():
			return false
		case <-n.ctx.Done():
			return false
		case <-changed:
		case <-time.After(forwardRetryDelay):
		}
		if len(result) > 0 {
			return false
		}
	}
}

// handleProposal proposes a command forwarded by another node.
func (n *Node) handleProposal(ctx context.Context, b []byte) ([]byte, error) {
	if len(b) < 2+markBytes {
		return nil, errors.New("truncated proposal")
	}
	kind := b[0]
	version := b[1]
	mark := b[2 : 2+markBytes]
	data := b[2+markBytes:]
	if _, err := controller.DecodeCommand(kind, version, data); err != nil {
		return nil, err
	}
	_, err := n.proposeLocal(ctx, raftlog.Command{Kind: kind, Version: version, Head: mark, Body: data})
	switch {
	case errors.Is(err, raftlog.ErrUnknownOutcome):
		return []byte{proposalUnknown}, nil
	case err != nil:
		return []byte{proposalNotStored}, nil
	}
	return []byte{proposalApplied}, nil
}

// heartbeatRequest is the wire form of a heartbeat.
type heartbeatRequest struct {
	Node        image.NodeID
	Incarnation image.UUID
	Shown       bool // the node wants to be unfenced
}

func (b *heartbeatRequest) fields(e *enc.Codec) {
	enc.NonNegative(e, &b.Node)
	enc.UUID(e, &b.Incarnation)
	enc.Bool(e, &b.Shown)
}

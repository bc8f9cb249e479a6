package kraft

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/raftlog"
)

// A command that is proposed at a node which does not lead the quorum goes to the one that does, with a mark. The leader
// puts both into the log and answers when the command is applied there; the result comes out of the proposer's own machine,
// which knows it by the mark. So results need no form on the wire, and the proposer's image has the change when it gets one.

// markBytes is the length of a mark: a number of the process and one of the proposal.
const markBytes = 16

// What one node asks another of its cluster; the first byte of a request.
const (
	askPropose = 1
	askBeat    = 2
	askQuorum  = 3
	askLevel   = 4
	askUsage   = 5
)

// How the leader answers a proposal; the first byte of an answer.
const (
	proposalApplied   = 0
	proposalNotStored = 1
	proposalUnknown   = 2
)

// answer serves the other nodes of the cluster.
func (n *Node) answer(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) == 0 {
		return nil, errors.New("the request is empty")
	}
	switch body[0] {
	case askPropose:
		return n.answerProposal(ctx, body[1:])
	case askBeat:
		return n.answerBeat(body[1:])
	case askQuorum:
		q := n.ownView()
		return q.encode(), nil
	case askLevel:
		return n.ownLevel(), nil
	case askUsage:
		return json.Marshal(n.ownUsage())
	default:
		return nil, fmt.Errorf("request %d is unknown to this version", body[0])
	}
}

// errNotStored says that a forwarded command was certainly not stored: it can be proposed again.
var errNotStored = errors.New("the command was not stored")

const (
	forwardTimeout = 5 * time.Second
	forwardPause   = 50 * time.Millisecond // until the next try at the same leader
)

// forward has the quorum's leader propose a command, and waits for the result here.
func (n *Node) forward(ctx context.Context, leader image.NodeID, kind, version uint8, data []byte) (any, error) {
	_, term := n.log.Leader()
	mark := binary.BigEndian.AppendUint64(append([]byte{}, n.process[:]...), n.proposals.Add(1))
	result := n.machine.expect(string(mark))
	defer n.machine.forget(string(mark))
	body := append([]byte{askPropose, kind, version}, mark...)
	call, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	go n.untilOvertaken(call, term, cancel)
	reply, err := n.cfg.Network.Call(call, leader, append(body, data...))
	switch {
	case errors.Is(err, ErrNotSent), err == nil && len(reply) > 0 && reply[0] == proposalNotStored:
		return nil, errNotStored
	case err != nil, len(reply) == 0 || reply[0] != proposalApplied:
		if n.overtaken(ctx, term, result) {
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

// untilOvertaken gives a call to the leader of a term up when there is a later one: a leader that hangs never answers.
func (n *Node) untilOvertaken(call context.Context, term raftlog.Term, giveUp context.CancelFunc) {
	for {
		changed := n.log.LeaderChanged()
		if leader, now := n.log.Leader(); leader != 0 && now > term {
			giveUp()
			return
		}
		select {
		case <-call.Done():
			return
		case <-changed:
		}
	}
}

// overtaken says that a command which was given to the leader of a term will not be stored any more: a later leader's log
// is applied here up to now, and the result has not come.
func (n *Node) overtaken(ctx context.Context, term raftlog.Term, result <-chan any) bool {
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
		case <-time.After(forwardPause):
		}
		if len(result) > 0 {
			return false
		}
	}
}

// answerProposal proposes a command of another node.
func (n *Node) answerProposal(ctx context.Context, b []byte) ([]byte, error) {
	if len(b) < 2+markBytes {
		return nil, errors.New("the proposal is cut off")
	}
	kind, version, mark, data := b[0], b[1], b[2:2+markBytes], b[2+markBytes:]
	if _, err := controller.DecodeCommand(kind, version, data); err != nil {
		return nil, err
	}
	_, err := n.proposeHere(ctx, raftlog.Command{Kind: kind, Version: version, Head: mark, Body: data})
	switch {
	case errors.Is(err, raftlog.ErrUnknownOutcome):
		return []byte{proposalUnknown}, nil
	case err != nil:
		return []byte{proposalNotStored}, nil
	}
	return []byte{proposalApplied}, nil
}

// beat is a heartbeat as it travels.
type beat struct {
	Node        image.NodeID
	Incarnation image.UUID
	Shown       bool // the node wants clients to see it
}

func (b *beat) encode() []byte {
	var w enc.Writer
	w.Uint(askBeat)
	w.Int(int64(b.Node))
	w.UUID(b.Incarnation)
	w.Bool(b.Shown)
	return w.Bytes()
}

func decodeBeat(data []byte) (beat, error) {
	r := enc.NewReader(data)
	b := beat{Node: image.NodeID(r.Int(0, math.MaxInt32)), Incarnation: r.UUID(), Shown: r.Bool()}
	return b, r.Close()
}

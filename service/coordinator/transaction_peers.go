package coordinator

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/internal/worktime"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/rpc"
)

// transactionRequest is an inter-node request to a shard's leader. With Ends, it ends a transaction in the shard's
// queues and groups; otherwise it verifies that queues and groups belong to a transaction.
type transactionRequest struct {
	// Metadata is the sender's metadata version. The receiver waits until it has reached that version.
	Metadata uint64       `json:"metadata"`
	ID       string       `json:"id,omitempty"`
	Producer txn.Producer `json:"producer"`
	Members  []byte       `json:"members"`
	Add      bool         `json:"add,omitempty"`

	Ends   bool  `json:"ends,omitempty"`
	Bumped bool  `json:"bumped,omitempty"`
	Commit bool  `json:"commit,omitempty"`
	Epoch  int32 `json:"epoch,omitempty"` // coordinator epoch
}

// transactionResponse has one error code per member.
type transactionResponse struct {
	Codes []code `json:"codes"`
	Text  string `json:"text,omitempty"` // message of one of the errors
	Epoch int32  `json:"epoch,omitempty"`
}

// encodeMembers writes the queue count (4 bytes), each queue's topic id (16) and number (4), and then the group names,
// each prefixed by its length (2).
func encodeMembers(members []txn.Member) []byte {
	le := binary.LittleEndian
	b := make([]byte, 4, 4+20*len(members))
	queues := uint32(0)
	for _, m := range members {
		if m.Group == "" {
			b = le.AppendUint32(append(b, m.Queue.Topic[:]...), uint32(m.Queue.Number))
			queues++
		}
	}
	le.PutUint32(b, queues)
	for _, m := range members {
		if m.Group != "" {
			b = fields.AppendText(b, m.Group)
		}
	}
	return b
}

// members decodes the output of encodeMembers: the queues in order, then the groups.
func (m *transactionRequest) members() (out []txn.Member, err error) {
	r := fields.Reader{Rest: m.Members}
	for range r.Count(20) {
		var member txn.Member
		copy(member.Queue.Topic[:], r.Bytes(16))
		member.Queue.Number = int32(r.U32())
		out = append(out, member)
	}
	for len(r.Rest) > 0 && !r.Failed {
		out = append(out, txn.Member{Group: r.Text()})
	}
	if r.Failed {
		return nil, errors.New("truncated transaction member list")
	}
	return out, nil
}

// callShard sends a request to a shard's leader, which may be this node.
func (c *Service) callShard(ctx context.Context, id image.ShardID, m *transactionRequest) (transactionResponse, error) {
	m.Metadata = c.env.Image().Version()
	resp, err := c.transactionCalls.Call(ctx, id, m)
	if err != nil {
		err = unavailable.errorf("%v", err)
	}
	return resp, err
}

// serveTransactionRequest handles a request for a shard that this node leads.
func (c *Service) serveTransactionRequest(
	ctx context.Context, from rpc.Origin, m *transactionRequest,
) (transactionResponse, error) {
	if err := c.awaitMetadata(ctx, m.Metadata); err != nil {
		return transactionResponse{}, err
	}
	if m.Ends {
		return c.endLocally(ctx, from.Shard, m), nil
	}
	return c.verifyLocally(ctx, m), nil
}

// awaitMetadata waits until this node's metadata reaches version.
func (c *Service) awaitMetadata(ctx context.Context, version uint64) error {
	defer worktime.Pause(ctx).Resume()
	for {
		known := c.env.Image().Version()
		if known >= version {
			return nil
		}
		select {
		case <-c.env.Changed(known):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

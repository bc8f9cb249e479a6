package grpcapi

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/duolog/duolog/internal/rocketfmt"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/produce"
)

// transaction is a decoded transaction id. It locates the prepared message, so any node can end the transaction without
// stored state.
type transaction struct {
	number    int64 // number of the prepared message, or of its check
	position  int64
	fromCheck bool // the id comes from a transaction check
	broker    string
}

func (t *transaction) String() string {
	return fmt.Sprintf("%X-%X-%t-%s", t.number, t.position, t.fromCheck, t.broker)
}

func parseTransaction(id string) (t transaction, err error) {
	fields := strings.SplitN(id, "-", 4)
	if len(fields) == 4 {
		t.broker = fields[3]
		if t.number, err = strconv.ParseInt(fields[0], 16, 64); err == nil {
			t.position, err = strconv.ParseInt(fields[1], 16, 64)
		}
		if err == nil {
			t.fromCheck, err = strconv.ParseBool(fields[2])
		}
	}
	if len(fields) != 4 || err != nil {
		return t, reject(v2.Code_INVALID_TRANSACTION_ID,
			"invalid transaction id %q: use the id returned by the send of a transactional message", id)
	}
	return t, nil
}

// EndTransaction commits a prepared message or rolls it back (class EndTransactionActivity).
func (s *messaging) EndTransaction(
	ctx context.Context, r *v2.EndTransactionRequest,
) (*v2.EndTransactionResponse, error) {
	c, err := s.server.client(ctx)
	if err == nil {
		err = c.endTransaction(ctx, r)
	}
	return &v2.EndTransactionResponse{Status: statusOf(err)}, nil
}

func (c *client) endTransaction(ctx context.Context, r *v2.EndTransactionRequest) error {
	if err := c.resolveTopic(ctx, r.GetTopic()); err != nil {
		return err
	}
	t, err := parseTransaction(r.GetTransactionId())
	if err != nil {
		return err
	}
	decision := int32(0) // outcome still unknown
	switch r.GetResolution() {
	case v2.TransactionResolution_COMMIT:
		decision = rocketfmt.SysTransactionCommit
	case v2.TransactionResolution_ROLLBACK:
		decision = rocketfmt.SysTransactionRollback
	}
	e := &produce.EndTransaction{
		QueueRef: c.ref(nameOf(r.GetTopic()), t.broker, 0), Group: nameOf(r.GetTopic()), Number: t.number,
		Position: t.position, Decision: decision, FromCheck: t.fromCheck, MessageID: r.GetMessageId(),
	}
	produce.AddressHolder(&e.Target, e.Number)
	_, err = follow(ctx, c.server, leaderMoved, func() (service.None, error) {
		return c.server.service.EndTransaction.Do(ctx, e)
	})
	return err
}

// checkCommand converts a transaction check to a Telemetry command.
func checkCommand(check *remoting.Command) (*v2.TelemetryCommand, error) {
	fields := check.Reader()
	t := transaction{
		number: fields.Int64("tranStateTableOffset"), position: fields.Int64("commitLogOffset"), fromCheck: true,
		broker: fields.OptionalString("bname"),
	}
	if err := fields.Err(); err != nil {
		return nil, err
	}
	out, err := messageIn(check.Body)
	if err != nil {
		return nil, err
	}

	return &v2.TelemetryCommand{Status: statusOf(nil), Command: &v2.TelemetryCommand_RecoverOrphanedTransactionCommand{
		RecoverOrphanedTransactionCommand: &v2.RecoverOrphanedTransactionCommand{
			Message: out, TransactionId: t.String(),
		},
	}}, nil
}

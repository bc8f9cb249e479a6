package kafkacompat

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/txn"
)

// InitProducerId, v0-v5: assigns a producer id. With a transactional id, it returns that id's producer id and a new
// epoch, which fences earlier producers and aborts their ongoing transaction. Without one, it always returns a new id
// with epoch 0, even if the request carries an old id, as Kafka does.
//
// v2 flexible; v3 a producer that recovers from an error sends its id and epoch (KIP-360); v4 PRODUCER_FENCED; v5
// TRANSACTION_ABORTABLE.
//
// Until all nodes support transactions, a transactional id is rejected with TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
// which all clients treat as fatal. Most clients have already failed at FindCoordinator.

func (f *Front) initProducerID(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.InitProducerIDRequest)
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	p, err := f.initProducer(ctx, req)
	if err != nil {
		if !coordinatorChanged(err) {
			f.log.Warn("cannot initialize producer id", "client", r.Conn.RemoteAddr(),
				"client_info", r.Conn.String(), "err", err)
		}
		resp.ErrorCode = codeOf(err)
		if req.TransactionalID != nil {
			resp.ErrorCode = fencedBefore(req.Version, 4, coordinatorCode(err))
		}
		return resp, nil
	}
	resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
	return resp, nil
}

func (f *Front) initProducer(ctx context.Context, req *kmsg.InitProducerIDRequest) (txn.Producer, error) {
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	switch id := req.TransactionalID; {
	case (req.ProducerID < 0) != (req.ProducerEpoch < 0):
		return txn.NoProducer, faultf(invalidRequest,
			"producer id and epoch must both be set or both be unset, got %d and %d", req.ProducerID, req.ProducerEpoch)
	case id != nil && *id == "":
		return txn.NoProducer, txn.ErrNoID
	case id != nil && !controller.Transactions(f.svc.Image()):
		return txn.NoProducer, faultf(transactionalIDAuthorizationFailed, "%s (transactional id %.100q)",
			noTransactionsYet, *id)
	case id != nil:
		host, err := f.svc.Coordinators.TransactionHost(*id)
		if err != nil {
			return txn.NoProducer, err
		}
		current := txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
		if req.Version < 3 {
			current = txn.NoProducer
		}
		return host.Init(ctx,
			&txn.Init{ID: *id, Timeout: time.Duration(req.TransactionTimeoutMillis) * time.Millisecond, Had: current})
	}
	id, err := f.svc.Coordinators.NewProducerID(ctx)
	return txn.Producer{ID: id}, err
}

package kafkacompat

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/txn"
	"github.com/duolog/duolog/service/coordinator"
)

// AddPartitionsToTxn, v0-v5: adds partitions to a producer's transaction. The first partitions start the transaction.
//
// v2 PRODUCER_FENCED; v3 flexible; v4 batched transactions and verify-only requests, which brokers send (KIP-890); v5
// TRANSACTION_ABORTABLE. v1 changes only throttling. If one partition does not exist, all are rejected.

func (f *Front) addPartitionsToTxn(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.AddPartitionsToTxnRequest)
	if req.Version < 4 {
		one := kmsg.NewAddPartitionsToTxnRequestTransaction()
		one.TransactionalID = req.TransactionalID
		one.ProducerID = req.ProducerID
		one.ProducerEpoch = req.ProducerEpoch
		for _, t := range req.Topics {
			one.Topics = append(one.Topics,
				kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{one}
	}
	n := 0
	for i := range req.Transactions {
		for _, t := range req.Transactions[i].Topics {
			n += len(t.Partitions)
		}
	}
	if err := checkCount(n, maxRequestPartitions, "partitions"); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	for i := range req.Transactions {
		out := f.addPartitions(ctx, req.Version, &req.Transactions[i])
		if req.Version >= 4 {
			resp.Transactions = append(resp.Transactions, out)
			continue
		}
		for _, t := range out.Topics {
			topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
			}
			resp.Topics = append(resp.Topics, topic)
		}
	}
	return resp, ctx.Err()
}

func (f *Front) addPartitions(
	ctx context.Context, version int16, requested *kmsg.AddPartitionsToTxnRequestTransaction,
) kmsg.AddPartitionsToTxnResponseTransaction {
	queues, codes := f.queuesNamed(requested.Topics)
	host, err := f.svc.Coordinators.TransactionHost(requested.TransactionalID)
	p := txn.Producer{ID: requested.ProducerID, Epoch: requested.ProducerEpoch}
	switch {
	case queues == nil: // codes already holds the errors
	case err != nil:
	case requested.VerifyOnly:
		var has []bool
		has, _, err = host.Verify(ctx, requested.TransactionalID, p, coordinator.Members(queues))
		for i := range has {
			if !has[i] {
				codes[i] = transactionAbortable
			}
		}
	default:
		_, err = host.Add(ctx, requested.TransactionalID, p, coordinator.Members(queues))
	}
	if queues != nil && err != nil {
		for i := range codes {
			codes[i] = fencedBefore(version, 2, coordinatorCode(err))
		}
	}
	out := kmsg.NewAddPartitionsToTxnResponseTransaction()
	out.TransactionalID = requested.TransactionalID
	for _, t := range requested.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
		for _, number := range t.Partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: number, ErrorCode: codes[0]})
			codes = codes[1:]
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}

// queuesNamed resolves partitions to queues. If any partition is invalid, queues is nil and codes has an error for
// each.
func (f *Front) queuesNamed(
	topics []kmsg.AddPartitionsToTxnRequestTransactionTopic,
) (queues []message.Queue, codes []Code) {
	img, rejected := f.svc.Image(), false
	queues = []message.Queue{}
	for _, t := range topics {
		topic, err := f.topicNamed(img, t.Topic)
		for _, number := range t.Partitions {
			code := queueCode(topic, err, number)
			if code == none {
				queues = append(queues, message.Queue{Topic: topic.ID, Number: number})
			}
			rejected = rejected || code != none
			codes = append(codes, code)
		}
	}
	if !rejected {
		return queues, codes
	}
	for i := range codes {
		codes[i] = cmp.Or(codes[i], operationNotAttempted)
	}
	return nil, codes
}

func queueCode(topic *image.Topic, err error, number int32) Code {
	if code := partitionCode(topic, err, number); code != none {
		return code
	}
	return codeOf(checkWritable(topic))
}

// fencedBefore maps PRODUCER_FENCED to INVALID_PRODUCER_EPOCH for request versions that predate it.
func fencedBefore(version, since int16, code Code) Code {
	if code == producerFenced && version < since {
		return invalidProducerEpoch
	}
	return code
}

package kafkacompat

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/txn"
)

// TxnOffsetCommit, v0-v6: stores a group's offsets, which take effect when the producer's transaction commits.
//
// v2 leader epochs; v3 generation, member id and instance id (KIP-447), flexible; v4 TRANSACTION_ABORTABLE; v5 adds the
// group to the transaction implicitly (transaction version 2, KIP-890); v6 topic ids. v1 changes only throttling.

func (f *Front) txnOffsetCommit(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.TxnOffsetCommitRequest)
	c := f.newOffsetCommitBatch(plainCommit(req))
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		var err error
		if len(c.offsets) > 0 {
			err = f.commitInTransaction(ctx, req, c.offsets)
		}
		return txnResponse(req.Version, c.response(err)), ctx.Err()
	})
}

// plainCommit converts the request to an OffsetCommit request of the equivalent version.
func plainCommit(req *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	out := kmsg.NewPtrOffsetCommitRequest()
	out.Version = 5
	if req.Version >= 2 {
		out.Version = 8
	}
	if req.Version >= 6 {
		out.Version = 10
	}
	out.Group = req.Group
	out.MemberID = req.MemberID
	out.InstanceID = req.InstanceID
	out.Generation = req.Generation
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
			})
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}

func (f *Front) commitInTransaction(
	ctx context.Context, req *kmsg.TxnOffsetCommitRequest, offsets []group.Progress,
) error {
	if req.Group == "" {
		return group.ErrInvalidGroup
	}
	host, err := f.svc.Coordinators.GroupHost(req.Group)
	if err != nil {
		return err
	}
	check, err := host.CheckTransaction(req.ProducerID)
	if err != nil {
		return err
	}
	defer host.EndCheck(check)
	epoch, errs := f.svc.Coordinators.Verify(ctx, req.TransactionalID,
		txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		[]txn.Member{{Group: req.Group}}, req.Version >= 5)
	if errs[0] != nil {
		return txnCommitError(req.Version, errs[0])
	}
	generation := req.Generation
	if req.Version < 3 {
		generation = -1
	}
	future := host.Commit(&group.Commit{
		Group: req.Group, Member: req.MemberID, Instance: deref(req.InstanceID), Generation: generation,
		Transaction: &group.Transaction{
			ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch, CoordinatorEpoch: epoch, Check: check,
		},
	}, offsets)
	err, ok := future.Wait(ctx, nil)
	switch {
	case !ok:
		return ctx.Err()
	case errors.Is(err, group.ErrStaleEpoch): // producers do not understand member epoch errors
		return fmt.Errorf("%w: %w", group.ErrIllegalGeneration, err)
	}
	return err
}

// txnCommitError maps an error of the transaction coordinator to one that the group coordinator can return. A transient
// error must not make the client look for another coordinator, because this node is the right one for the group.
func txnCommitError(version int16, err error) error {
	switch code := codeOf(err); {
	case code == concurrentTransactions, code == coordinatorNotAvailable, code == notCoordinator,
		code == coordinatorLoading, code == requestTimedOut:
		return faultf(coordinatorLoading, "%v", err)
	case code == producerFenced:
		return faultf(invalidProducerEpoch, "%v", err)
	case code == transactionAbortable && version < 4:
		return faultf(invalidTxnState, "%v", err)
	default:
		return err
	}
}

func txnResponse(version int16, plain *kmsg.OffsetCommitResponse) *kmsg.TxnOffsetCommitResponse {
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range plain.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			if p.ErrorCode == coordinatorLoading && version < 2 {
				p.ErrorCode = coordinatorNotAvailable // some old producers fail otherwise (KAFKA-7296)
			}
			topic.Partitions = append(topic.Partitions,
				kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

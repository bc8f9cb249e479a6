package kafkacompat

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
)

// guardInitProducerID accepts Write on any topic for an idempotent producer, whose topics are not known yet.
func guardInitProducerID(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.InitProducerIDRequest)
	switch id := req.TransactionalID; {
	case id != nil && !a.may(image.Write, image.TransactionalIDResource, *id):
		return ruling{answer: refusal{code: transactionalIDRefused, top: true}.answer(req)}
	case id == nil && !a.seesCluster(image.IdempotentWrite) && !a.to.MayAny(a.img, a.who, image.Write, image.TopicResource):
		return ruling{answer: refusal{code: clusterRefused, top: true}.answer(req)}
	}
	return ruling{}
}

// guardAddPartitions rejects all partitions if one is denied. Since version 4, brokers send the request on behalf of
// producers.
func guardAddPartitions(a *rights, r *kafka.Request) ruling {
	req := r.Body.(*kmsg.AddPartitionsToTxnRequest)
	if req.Version >= 4 {
		return onCluster(true, image.ClusterAction).ask(a, r)
	}
	if next := onTransactionalID(false)(a, r); next.answer != nil {
		return next
	}
	refused := map[string]bool{}
	for _, t := range req.Topics {
		if !a.may(image.Write, image.TopicResource, a.topic(t.Topic)) {
			refused[t.Topic] = true
		}
	}
	if len(refused) == 0 {
		return ruling{}
	}
	resp := refusal{code: operationNotAttempted}.answer(req).(*kmsg.AddPartitionsToTxnResponse)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		topic, err := a.front.topicNamed(a.img, t.Topic)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if refused[t.Topic] {
				p.ErrorCode = topicRefused
			} else if code := queueCode(topic, err, p.Partition); code != none {
				p.ErrorCode = code
			}
		}
	}
	return ruling{answer: resp}
}

func guardDescribeTransactions(a *rights, r *kafka.Request) ruling {
	return all("", onEach("", "TransactionalIDs", transactionalIDRefused, named(image.DescribeOp, image.TransactionalIDResource)).ask, func(a *rights, _ *kafka.Request) ruling {
		return ruling{amends: func(answer kafka.Response) {
			resp := answer.(*kmsg.DescribeTransactionsResponse)
			for i := range resp.TransactionStates {
				t := &resp.TransactionStates[i]
				t.Topics = slices.DeleteFunc(t.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
					return !a.sees(image.DescribeOp, image.TopicResource, a.topic(t.Topic))
				})
			}
		}}
	}).ask(a, r)
}

func guardListTransactions(a *rights, _ *kafka.Request) ruling {
	return ruling{amends: func(answer kafka.Response) {
		resp := answer.(*kmsg.ListTransactionsResponse)
		resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, func(t kmsg.ListTransactionsResponseTransactionState) bool {
			return !a.sees(image.DescribeOp, image.TransactionalIDResource, t.TransactionalID)
		})
	}}
}

package kafkacompat

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/txn"
)

// DescribeTransactions, v0 (KIP-664): the state and partitions of transactional ids that this node coordinates.

func (f *Front) describeTransactions(r *kafka.Request) kafka.Reply {
	ids := r.Body.(*kmsg.DescribeTransactionsRequest).TransactionalIDs
	if err := checkEntries(len(ids)); err != nil {
		return kafka.Close(err)
	}
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range ids {
		resp.TransactionStates = append(resp.TransactionStates, f.describeTransaction(id))
	}
	return kafka.Now(resp)
}

func (f *Front) describeTransaction(id string) kmsg.DescribeTransactionsResponseTransactionState {
	out := kmsg.NewDescribeTransactionsResponseTransactionState()
	out.TransactionalID = id
	host, err := f.svc.Coordinators.TransactionHost(id)
	var d txn.Described
	if err == nil {
		d, err = host.Describe(id)
	}
	if err != nil {
		out.ErrorCode = coordinatorCode(err)
		return out
	}
	out.ProducerID = d.Producer.ID
	out.ProducerEpoch = d.Producer.Epoch
	out.State = d.State.String()
	out.TimeoutMillis, out.StartTimestamp = int32(d.Timeout.Milliseconds()), d.Started
	out.Topics = topicsOf(f.svc.Image(), d.Members)
	return out
}

// topicsOf lists a transaction's partitions. Each group appears as its partition of __consumer_offsets.
func topicsOf(
	img *image.Image, members []txn.Member,
) (topics []kmsg.DescribeTransactionsResponseTransactionStateTopic) {
	indexes, listed := map[string]int{}, seen[topicPartition]{}
	for _, m := range members {
		name, number := offsetsTopic, m.Queue.Number
		if m.Group != "" {
			queues := offsetsQueues(img, img.Slot(m.Group))
			if len(queues) == 0 {
				continue
			}
			number = queues[0].Number
		} else if known, ok := kafkaTopic(img, m.Queue.Topic); ok {
			name = known
		} else {
			continue
		}
		at, ok := indexes[name]
		if !ok {
			at = len(topics)
			indexes[name] = at
			topics = append(topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: name})
		}
		if !listed.repeated(topicPartition{name, number}) {
			topics[at].Partitions = append(topics[at].Partitions, number)
		}
	}
	return topics
}

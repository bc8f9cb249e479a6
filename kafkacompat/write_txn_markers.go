package kafkacompat

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// WriteTxnMarkers, v1-v2: ends transactions in partitions that this node leads. Tools use it to abort hanging
// transactions (KIP-664: kafka-transactions --abort); the cluster's own coordinators use an inter-node request instead.
//
// v2 adds the transaction version, which determines how the epoch is interpreted.

// bumpedSince is the first transaction version whose markers carry the producer's next epoch.
const bumpedSince = 2

func (f *Front) writeTxnMarkers(ctx context.Context, r *kafka.Request) (kafka.Response, error) {
	req := r.Body.(*kmsg.WriteTxnMarkersRequest)
	for i := range req.Markers {
		if err := tooManyPartitions(req.Markers[i].Topics, func(t *kmsg.WriteTxnMarkersRequestMarkerTopic) int {
			return len(t.Partitions)
		}); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, f.options().RequestTimeout)
	defer cancel()
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(req.Markers))
	for i := range req.Markers {
		began := time.Now()
		f.writeMarker(ctx, &req.Markers[i], &resp.Markers[i])
		f.log.Info("transaction marker written on client request", "client", r.Conn.RemoteAddr(), "client_info",
			r.Conn.String(), "producer", req.Markers[i].ProducerID,
			"epoch", req.Markers[i].ProducerEpoch, "commit", req.Markers[i].Committed, "took", time.Since(began))
	}
	return resp, nil
}

// shardMarkers holds a marker's partitions in one shard, with their response entries.
type shardMarkers struct {
	queues []message.Queue
	out    []*kmsg.WriteTxnMarkersResponseMarkerTopicPartition
}

func (f *Front) writeMarker(
	ctx context.Context, m *kmsg.WriteTxnMarkersRequestMarker, out *kmsg.WriteTxnMarkersResponseMarker,
) {
	img := f.svc.Image()
	out.ProducerID, out.Topics = m.ProducerID, make([]kmsg.WriteTxnMarkersResponseMarkerTopic, len(m.Topics))
	shards := map[*rocketcore.Store]*shardMarkers{}
	for i := range m.Topics {
		topic := &out.Topics[i]
		topic.Topic, topic.Partitions = m.Topics[i].Topic,
			make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(m.Topics[i].Partitions))
		for j, number := range m.Topics[i].Partitions {
			part := &topic.Partitions[j]
			part.Partition = number
			p, err := f.markerPartition(img, topic.Topic, number)
			if err != nil {
				part.ErrorCode = codeOf(err)
				continue
			}
			s := shards[p.store]
			if s == nil {
				s = &shardMarkers{}
				shards[p.store] = s
			}
			s.queues, s.out = append(s.queues, p.queue), append(s.out, part)
		}
	}
	end := rocketcore.TransactionEnd{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch,
		Commit: m.Committed, Bumped: m.TransactionVersion >= bumpedSince,
	}
	for store, s := range shards {
		errs, err := store.Transactions().End(ctx, end, s.queues)
		for i, part := range s.out {
			part.ErrorCode = codeOf(err)
			if err == nil {
				part.ErrorCode = codeOf(errs[i])
			}
		}
	}
}

// markerPartition resolves a partition that can have transactions.
func (f *Front) markerPartition(img *image.Image, topic string, number int32) (partition, error) {
	t, err := f.topicNamed(img, topic)
	if err != nil {
		return partition{}, err
	}
	p, err := f.partitionOf(img, t, number)
	switch {
	case err != nil:
		return p, err
	case p.groups != nil || !controller.Transactions(img):
		return p, faultf(unknownTopicOrPartition, "topic %q has no transactions", topic)
	}
	return p, nil
}

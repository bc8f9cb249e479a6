package kafkacompat

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// Produce, v0-v13: one record batch of format 2 per partition. Before v3, message sets of format 0 and 1 are also
// accepted, and are converted to a batch on arrival.
//
// v1 throttle time; v2 log append time; v3 transactional id; v5 log start offset; v7 zstd allowed; v8 record errors and
// error message (KIP-467); v9 flexible; v10 the current leader with NOT_LEADER_OR_FOLLOWER (KIP-951); v11, v12
// transactions only; v13 topic ids.
//
// Phase one validates and proposes every batch in request order, which fixes its position in the log. Phase two waits
// for the results. acks=1 behaves like acks=-1 and waits for a majority, because a shard offers no weaker guarantee.
// acks=0 has no response; if a partition fails, the connection is closed, which is the only way to signal the error.

// partitionAppend is the in-flight append to one partition of a request.
type partitionAppend struct {
	partition partition
	pending   *rocketcore.Pending // nil if err is set
	err       error               // set if the batch was rejected before it was proposed
	logTime   bool                // the topic uses LogAppendTime
	bytes     int                 // batch size
}

func (f *Front) produce(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ProduceRequest)
	img := f.node.Image()
	requestErr := f.checkProduce(img, req)
	buffers := &produceBuffers{}
	appends := buffers.appends[:0]
	if n := countPartitions(req); n > len(buffers.appends) {
		appends = make([]partitionAppend, 0, n)
	}
	var held []heldAppend
	for i := range req.Topics {
		topic, err := (*image.Topic)(nil), requestErr
		if err == nil {
			topic, err = f.topicOf(img, req.Topics[i].Topic, req.Topics[i].TopicID, req.Version >= 13)
			if err == nil {
				err = checkWritable(topic)
			}
		}
		for j := range req.Topics[i].Partitions {
			if err != nil {
				appends = append(appends, partitionAppend{err: err})
				continue
			}
			started, waits := f.startAppend(img, topic, r, &req.Topics[i].Partitions[j])
			if waits != nil {
				held = append(held, heldAppend{*waits, len(appends)})
			}
			appends = append(appends, started)
		}
	}
	if len(held) > 0 {
		f.appendHeld(r, req, appends, held)
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		if !allDone(appends) { // a timeout is needed only for pending appends
			waiting, cancel := context.WithTimeout(ctx, f.timeout(req.TimeoutMillis))
			defer cancel()
			ctx = waiting
		}
		if req.Acks == 0 {
			return nil, firstFailure(ctx, appends)
		}
		return f.produceResponse(ctx, r, req, appends, buffers), nil
	})
}

// produceBuffers holds the memory of a single-partition request in one allocation.
type produceBuffers struct {
	appends    [1]partitionAppend
	response   kmsg.ProduceResponse
	topics     [1]kmsg.ProduceResponseTopic
	partitions [1]kmsg.ProduceResponseTopicPartition
}

func allDone(appends []partitionAppend) bool {
	for i := range appends {
		if appends[i].err != nil {
			continue
		}
		select {
		case <-appends[i].pending.Done():
		default:
			return false
		}
	}
	return true
}

// checkProduce validates the request-level fields.
func (f *Front) checkProduce(img *image.Image, req *kmsg.ProduceRequest) error {
	switch {
	case req.Acks < -1 || req.Acks > 1:
		return faultf(invalidRequiredAcks, "acks is %d, must be -1, 0 or 1", req.Acks)
	case req.TransactionID != nil:
		return f.checkTransactionsEnabled(img, *req.TransactionID)
	}
	return nil
}

func countPartitions(req *kmsg.ProduceRequest) (n int) {
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	return n
}

// timeout returns the request's timeout, or the front's default if the request has none.
func (f *Front) timeout(millis int32) time.Duration {
	if millis <= 0 {
		return f.options().RequestTimeout
	}
	return time.Duration(millis) * time.Millisecond
}

// startAppend validates and proposes one partition's batch. A transactional batch is returned instead, to be proposed
// after verification.
func (f *Front) startAppend(
	img *image.Image, topic *image.Topic, r *kafka.Request, part *kmsg.ProduceRequestTopicPartition,
) (partitionAppend, *rocketcore.Append) {
	target, err := f.partitionOf(img, topic, part.Partition)
	if err != nil {
		return partitionAppend{partition: target, err: err}, nil
	}
	settings := topic.Settings(f.options().Topics)
	batch, err := f.checkBatch(target.name, part.Records, settings, r.Version)
	if err != nil {
		return partitionAppend{partition: target, err: err}, nil
	}
	a := rocketcore.Append{
		Queue: target.queue, Batch: batch.Batch, Keyless: batch.keyless, LogAppendTime: settings.LogAppendTime,
		Memory: r.Memory,
	}
	a.HasTagHash = !batch.hasSystemHeaders // no record has a tag, so RocketMQ tag filters can skip the batch
	if batch.hasSystemHeaders && !topic.HeadersAreData() {
		if err := f.delay(&a, target.store.Now()); err != nil {
			return partitionAppend{partition: target, err: fmt.Errorf("topic %q: %w", target.name, err)}, nil
		}
	}
	f.written.Add(int64(batch.Count()))
	out := partitionAppend{partition: target, logTime: settings.LogAppendTime, bytes: len(batch.Batch)}
	switch {
	case !batch.IsTransactional():
		out.pending = target.store.Append(a)
	case a.Due != 0 || a.Parts != nil:
		out.err = faultf(invalidRecord, "topic %q: transactional records cannot be delayed", target.name)
	default:
		held := a
		return out, &held
	}
	return out, nil
}

// firstFailure waits for all partitions of an acks=0 request.
func firstFailure(ctx context.Context, appends []partitionAppend) error {
	for i := range appends {
		err := appends[i].err
		if err == nil {
			_, err = appends[i].pending.Wait(ctx)
		}
		if err != nil {
			return fmt.Errorf("produce with acks=0 failed, closing the connection: %w", err)
		}
	}
	return nil
}

func (f *Front) produceResponse(
	ctx context.Context, r *kafka.Request, req *kmsg.ProduceRequest, appends []partitionAppend, buffers *produceBuffers,
) *kmsg.ProduceResponse {
	resp := &buffers.response
	resp.Default()
	resp.Topics = buffers.topics[:]
	if len(req.Topics) != 1 {
		resp.Topics = make([]kmsg.ProduceResponseTopic, len(req.Topics))
	}
	leaders := leaderHints{img: f.node.Image(), listener: r.Conn.Listener()}
	next := 0
	for i := range req.Topics {
		topic := &resp.Topics[i]
		topic.Topic, topic.TopicID = req.Topics[i].Topic, req.Topics[i].TopicID
		topic.Partitions = buffers.partitions[:]
		if len(req.Topics) != 1 || len(req.Topics[i].Partitions) != 1 {
			topic.Partitions = make([]kmsg.ProduceResponseTopicPartition, len(req.Topics[i].Partitions))
		}
		for j := range topic.Partitions {
			part := &topic.Partitions[j]
			part.Default()
			part.Partition = req.Topics[i].Partitions[j].Partition
			f.finishAppend(ctx, r, &appends[next], part)
			if part.ErrorCode == notLeaderOrFollower && req.Version >= 10 {
				part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = leaders.of(&appends[next].partition)
			}
			next++
		}
	}
	for _, node := range leaders.nodes {
		b := kmsg.NewProduceResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = node.id, node.address.Host, int32(node.address.Port), node.rack
		resp.Brokers = append(resp.Brokers, b)
	}
	return resp
}

// finishAppend waits for one partition's append and fills in its response.
func (f *Front) finishAppend(
	ctx context.Context, r *kafka.Request, a *partitionAppend, part *kmsg.ProduceResponseTopicPartition,
) {
	err := a.err
	if err == nil {
		var at rocketcore.Appended
		if at, err = a.pending.Wait(ctx); err == nil {
			queued, stored := a.pending.Times()
			r.RecordAppend(wire.Append{Topic: a.partition.name, Bytes: a.bytes, Queued: queued, Stored: stored})
			part.BaseOffset, part.LogStartOffset = int64(at.BaseOffset), int64(at.StartOffset)
			if a.logTime {
				part.LogAppendTime = at.Time
			}
			return
		}
	}
	f.logAppendError(r, a, part.Partition, err)
	part.ErrorCode, part.ErrorMessage = codeForVersion(r.Version, storageErrorInProduce, codeOf(err)), errorMessage(err)
	part.BaseOffset, part.LogAppendTime, part.LogStartOffset = -1, -1, a.logStartForError(err)
	if records := (*message.RecordsError)(nil); errors.As(err, &records) {
		for _, bad := range records.Records {
			e := kmsg.NewProduceResponseTopicPartitionErrorRecord()
			e.RelativeOffset, e.ErrorMessage = int32(bad.Index), &bad.Reason
			part.ErrorRecords = append(part.ErrorRecords, e)
		}
	}
}

// logStartForError returns the log start offset to send with a record validation error, and -1 for other errors
// (ReplicaManager.appendRecordsToLeader).
func (a *partitionAppend) logStartForError(err error) int64 {
	switch codeOf(err) {
	case notLeaderOrFollower, messageTooLarge, corruptMessage, storageError:
		return -1
	}
	if form := (*formError)(nil); errors.As(err, &form) || a.partition.store == nil {
		return -1
	}
	bounds, err := a.partition.store.Bounds(a.partition.queue)
	if err != nil {
		return -1
	}
	return int64(bounds.Start)
}

// logAppendError logs why records were not stored. Routine errors get only debug level: clients with stale metadata
// find the leader by themselves, and the node logs a lost majority elsewhere.
func (f *Front) logAppendError(r *kafka.Request, a *partitionAppend, partition int32, err error) {
	switch codeOf(err) {
	case notLeaderOrFollower, unknownTopicOrPartition, unknownTopicID, notEnoughReplicas, notEnoughReplicasAfter:
		f.log.Debug("produce failed", "queue", a.partition.queue, "err", err)
		return
	}
	f.clientErrors.warn(r.Conn, "produce failed", "topic", a.partition.name, "partition", partition, "version",
		r.Version, "err", err)
}

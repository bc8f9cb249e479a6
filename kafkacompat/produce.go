package kafkacompat

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/protocol/wire"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	servicefault "github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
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
	produce.BatchAppend
	partition partition
	inline    bool // see rocketcore.Append
}

func (f *Front) produce(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ProduceRequest)
	img := f.svc.Image()
	if img.HasMoves() {
		img = f.awaitArrivals(r.Conn.RequestContext(), img, req)
	}
	requestErr := checkProduce(img, req)
	buffers := &produceBuffers{}
	appends := buffers.appends[:0]
	partitions := countPartitions(req)
	if partitions > len(buffers.appends) {
		appends = make([]partitionAppend, 0, partitions)
	}
	// Several partitions share one round of the log. A quota would count the wait for the disk as request time.
	inline := partitions == 1 && !img.HasQuotas()
	caller := callerOf(r)
	var held []*produce.BatchAppend
	for i := range req.Topics {
		topic, err := (*image.Topic)(nil), requestErr
		if err == nil {
			topic, err = f.topicOf(img, req.Topics[i].Topic, req.Topics[i].TopicID, req.Version >= 13)
			if err == nil {
				err = checkWritable(topic)
			} else if req.Version < 13 {
				_, err = f.topicFor(new(caller), img, req.Topics[i].Topic)
			}
		}
		for j := range req.Topics[i].Partitions {
			appends = append(appends, partitionAppend{inline: inline}) // never reallocates, so held stays valid
			a := &appends[len(appends)-1]
			if a.Err = err; err == nil {
				f.startAppend(a, &caller, img, topic, r, &req.Topics[i].Partitions[j])
			}
			if a.Held() {
				held = append(held, &a.BatchAppend)
			}
		}
	}
	if len(held) > 0 {
		f.appendHeld(r, req, held)
	}
	r.RespondInline = inline && appends[0].Pending.StoredInline()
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

// awaitArrivals waits for the request's partitions that this node is about to take over, and returns the image then.
func (f *Front) awaitArrivals(ctx context.Context, img *image.Image, req *kmsg.ProduceRequest) *image.Image {
	ctx, cancel := context.WithTimeout(ctx, route.HandoverWait)
	defer cancel()
	for i := range req.Topics {
		topic, err := f.topicOf(img, req.Topics[i].Topic, req.Topics[i].TopicID, req.Version >= 13)
		for j := 0; err == nil && topic.HasMoves() && j < len(req.Topics[i].Partitions); j++ {
			f.svc.Router.AwaitArrival(ctx, img, topic, req.Topics[i].Partitions[j].Partition)
		}
	}
	return f.svc.Image()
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
		if appends[i].Err != nil {
			continue
		}
		select {
		case <-appends[i].Pending.Done():
		default:
			return false
		}
	}
	return true
}

// checkProduce validates the request-level fields.
func checkProduce(img *image.Image, req *kmsg.ProduceRequest) error {
	switch {
	case req.Acks < -1 || req.Acks > 1:
		return faultf(invalidRequiredAcks, "acks is %d, must be -1, 0 or 1", req.Acks)
	case req.TransactionID != nil && !controller.Transactions(img):
		return faultf(transactionalIDAuthorizationFailed, "%s (transactional id %.100q)", noTransactionsYet,
			*req.TransactionID)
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

// startAppend resolves one partition and starts the append of its batch.
func (f *Front) startAppend(
	a *partitionAppend, c *route.Caller, img *image.Image, topic *image.Topic, r *kafka.Request,
	part *kmsg.ProduceRequestTopicPartition,
) {
	if a.partition, a.Err = f.partitionOf(img, topic, part.Partition); a.Err != nil {
		return
	}
	b := produce.RecordBatch{
		Caller: *c, To: a.partition.located(), Name: a.partition.name, Bytes: part.Records, Memory: r.Memory,
		MessageSet: r.Version < 3 && message.IsOldFormat(part.Records), Inline: a.inline,
	}
	if !b.MessageSet {
		if err := checkForm(b.Bytes, r.Version); err != nil {
			a.Err = fmt.Errorf("topic %q: %w", b.Name, &formError{err})
			return
		}
	}
	a.BatchAppend = f.svc.Produce.AppendBatch(&b)
	if servicefault.KindOf(a.Err) == servicefault.Unauthorized { // a record is a copy from a topic that c may not read
		a.Err = faultf(topicAuthorizationFailed, "%v", a.Err)
	}
	f.written.Add(int64(a.Records))
}

// firstFailure waits for all partitions of an acks=0 request.
func firstFailure(ctx context.Context, appends []partitionAppend) error {
	for i := range appends {
		err := appends[i].Err
		if err == nil {
			_, err = appends[i].Pending.Wait(ctx)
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
	leaders := leaderHints{img: f.svc.Image(), listener: r.Conn.Listener()}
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
				leaders.img = f.svc.Image() // the partition may have moved during the wait
				part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = leaders.of(&appends[next].partition)
			}
			next++
		}
	}
	for _, node := range leaders.nodes {
		b := kmsg.NewProduceResponseBroker()
		b.NodeID = node.id
		b.Host = node.address.Host
		b.Port = int32(node.address.Port)
		b.Rack = node.rack
		resp.Brokers = append(resp.Brokers, b)
	}
	return resp
}

// finishAppend waits for one partition's append and fills in its response.
func (f *Front) finishAppend(
	ctx context.Context, r *kafka.Request, a *partitionAppend, part *kmsg.ProduceResponseTopicPartition,
) {
	err := a.Err
	if err == nil {
		var at rocketcore.Appended
		at, err = a.Pending.Wait(ctx)
		queued, stored := a.Pending.Times()
		r.RecordAppend(wire.Append{Topic: a.partition.name, Bytes: a.Bytes, Queued: queued, Stored: stored})
		if err == nil {
			part.BaseOffset, part.LogStartOffset = int64(at.BaseOffset), int64(at.StartOffset)
			if a.Delayed {
				part.BaseOffset = unknownBaseOffset(r.Conn, a.Records)
			}
			if a.LogAppendTime {
				part.LogAppendTime = at.Time
			}
			return
		}
	}
	if errors.Is(err, rocketcore.ErrMoving) { // the response can then name the next leader
		route.AwaitHandover(ctx, a.partition.store.Moves(), a.partition.queue)
	}
	f.logAppendError(r, a, part.Partition, err)
	part.ErrorCode = codeForVersion(r.Version, storageErrorInProduce, codeOf(err))
	part.ErrorMessage = errorMessage(err)
	part.BaseOffset = -1
	part.LogAppendTime = -1
	part.LogStartOffset = a.logStartForError(err)
	if records := (*message.RecordsError)(nil); errors.As(err, &records) {
		for _, bad := range records.Records {
			e := kmsg.NewProduceResponseTopicPartitionErrorRecord()
			e.RelativeOffset, e.ErrorMessage = int32(bad.Index), &bad.Reason
			part.ErrorRecords = append(part.ErrorRecords, e)
		}
	}
}

// unknownBaseOffset returns the base offset of a batch with delayed records, for which a client reports no offsets.
// Some clients recognize -1. Others, such as librdkafka and sarama, add each record's index to any base offset, so
// theirs is low enough to keep every sum negative.
func unknownBaseOffset(c *kafka.Conn, records int) int64 {
	switch name, _ := c.Software(); name {
	case "", "apache-kafka-java", "kgo", "kafka-python", "aiokafka":
		return -1
	}
	return -int64(records)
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
	if errors.Is(err, wire.ErrDraining) {
		f.log.Debug("produce aborted by shutdown", "queue", a.partition.queue, "err", err)
		return
	}
	switch codeOf(err) {
	case notLeaderOrFollower, unknownTopicOrPartition, unknownTopicID, notEnoughReplicas, notEnoughReplicasAfter:
		f.log.Debug("produce failed", "queue", a.partition.queue, "err", err)
		return
	}
	f.clientErrors.warn(r.Conn, "produce failed", "topic", a.partition.name, "partition", partition, "version",
		r.Version, "err", err)
}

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
type appending struct {
	place   partition
	pending *rocketcore.Pending // nil if err is set
	err     error               // set if the batch was rejected before it was proposed
	logTime bool                // the topic uses LogAppendTime
	bytes   int                 // batch size
}

func (f *Front) produce(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ProduceRequest)
	img := f.node.Image()
	refusal := f.refuseProduce(img, req)
	answer := &producing{}
	appends := answer.appends[:0]
	if n := countPartitions(req); n > len(answer.appends) {
		appends = make([]appending, 0, n)
	}
	var held []heldAppend
	for i := range req.Topics {
		topic, err := (*image.Topic)(nil), refusal
		if err == nil {
			topic, err = f.topicOf(img, req.Topics[i].Topic, req.Topics[i].TopicID, req.Version >= 13)
			if err == nil {
				err = takesRecords(topic)
			}
		}
		for j := range req.Topics[i].Partitions {
			if err != nil {
				appends = append(appends, appending{err: err})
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
		return f.produceResponse(ctx, r, req, appends, answer), nil
	})
}

// produceBuffers holds the memory of a single-partition request in one allocation.
type producing struct {
	appends    [1]appending
	response   kmsg.ProduceResponse
	topics     [1]kmsg.ProduceResponseTopic
	partitions [1]kmsg.ProduceResponseTopicPartition
}

func allDone(appends []appending) bool {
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
func (f *Front) refuseProduce(img *image.Image, req *kmsg.ProduceRequest) error {
	switch {
	case req.Acks < -1 || req.Acks > 1:
		return faultf(invalidRequiredAcks, "acks is %d, must be -1, 0 or 1", req.Acks)
	case req.TransactionID != nil:
		return f.refuseTransaction(img, *req.TransactionID)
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
func (f *Front) startAppend(img *image.Image, topic *image.Topic, r *kafka.Request, part *kmsg.ProduceRequestTopicPartition) (appending, *rocketcore.Append) {
	place, err := f.partitionOf(img, topic, part.Partition)
	if err != nil {
		return appending{place: place, err: err}, nil
	}
	settings := topic.Settings(f.options().Topics)
	batch, err := f.checkBatch(place.name, part.Records, settings, r.Version)
	if err != nil {
		return appending{place: place, err: err}, nil
	}
	a := rocketcore.Append{Queue: place.queue, Batch: batch.Batch, Keyless: batch.keyless, LogAppendTime: settings.LogAppendTime, Memory: r.Memory}
	a.HasTagHash = !batch.steers // no record has a tag, so RocketMQ tag filters can skip the batch
	if batch.steers && !topic.HeadersAreData() {
		if err := f.delay(&a, place.store.Now()); err != nil {
			return appending{place: place, err: fmt.Errorf("topic %q: %w", place.name, err)}, nil
		}
	}
	f.written.Add(int64(batch.Count()))
	out := appending{place: place, logTime: settings.LogAppendTime, bytes: len(batch.Batch)}
	switch {
	case !batch.IsTransactional():
		out.pending = place.store.Append(a)
	case a.Due != 0 || a.Parts != nil:
		out.err = faultf(invalidRecord, "topic %q: transactional records cannot be delayed", place.name)
	default:
		held := a
		return out, &held
	}
	return out, nil
}

// firstFailure waits for all partitions of an acks=0 request.
func firstFailure(ctx context.Context, appends []appending) error {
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

func (f *Front) produceResponse(ctx context.Context, r *kafka.Request, req *kmsg.ProduceRequest, appends []appending, answer *producing) *kmsg.ProduceResponse {
	resp := &answer.response
	resp.Default()
	resp.Topics = answer.topics[:]
	if len(req.Topics) != 1 {
		resp.Topics = make([]kmsg.ProduceResponseTopic, len(req.Topics))
	}
	leaders := leaderHints{img: f.node.Image(), listener: r.Conn.Listener()}
	next := 0
	for i := range req.Topics {
		topic := &resp.Topics[i]
		topic.Topic, topic.TopicID = req.Topics[i].Topic, req.Topics[i].TopicID
		topic.Partitions = answer.partitions[:]
		if len(req.Topics) != 1 || len(req.Topics[i].Partitions) != 1 {
			topic.Partitions = make([]kmsg.ProduceResponseTopicPartition, len(req.Topics[i].Partitions))
		}
		for j := range topic.Partitions {
			part := &topic.Partitions[j]
			part.Default()
			part.Partition = req.Topics[i].Partitions[j].Partition
			f.finishAppend(ctx, r, &appends[next], part)
			if part.ErrorCode == notLeaderOrFollower && req.Version >= 10 {
				part.CurrentLeader.LeaderID, part.CurrentLeader.LeaderEpoch = leaders.of(&appends[next].place)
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
func (f *Front) finishAppend(ctx context.Context, r *kafka.Request, a *appending, part *kmsg.ProduceResponseTopicPartition) {
	err := a.err
	if err == nil {
		var at rocketcore.Appended
		if at, err = a.pending.Wait(ctx); err == nil {
			queued, stored := a.pending.Times()
			r.Appended(wire.Append{Topic: a.place.name, Bytes: a.bytes, Queued: queued, Stored: stored})
			part.BaseOffset, part.LogStartOffset = int64(at.BaseOffset), int64(at.StartOffset)
			if a.logTime {
				part.LogAppendTime = at.Time
			}
			return
		}
	}
	f.complainOf(r, a, part.Partition, err)
	part.ErrorCode, part.ErrorMessage = knownTo(r.Version, storageErrorInProduce, codeOf(err)), sentence(err)
	part.BaseOffset, part.LogAppendTime, part.LogStartOffset = -1, -1, a.startBeside(err)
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
func (a *appending) startBeside(err error) int64 {
	switch codeOf(err) {
	case notLeaderOrFollower, messageTooLarge, corruptMessage, storageError:
		return -1
	}
	if form := (*formError)(nil); errors.As(err, &form) || a.place.store == nil {
		return -1
	}
	bounds, err := a.place.store.Bounds(a.place.queue)
	if err != nil {
		return -1
	}
	return int64(bounds.Start)
}

// logAppendError logs why records were not stored. Routine errors get only debug level: clients with stale metadata
// find the leader by themselves, and the node logs a lost majority elsewhere.
func (f *Front) complainOf(r *kafka.Request, a *appending, partition int32, err error) {
	switch codeOf(err) {
	case notLeaderOrFollower, unknownTopicOrPartition, unknownTopicID, notEnoughReplicas, notEnoughReplicasAfter:
		f.log.Debug("produce failed", "queue", a.place.queue, "err", err)
		return
	}
	f.complaints.about(r.Conn, "produce failed", "topic", a.place.name, "partition", partition, "version", r.Version, "err", err)
}

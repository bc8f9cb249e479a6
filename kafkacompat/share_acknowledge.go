package kafkacompat

import (
	"context"
	"hash/fnv"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/kafkacompat/sharesession"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/deadletter"
	"github.com/duolog/duolog/service/route"
)

// ShareAcknowledge, v1-v2 (KIP-932): a share group member acknowledges records that it has acquired.
//
// v2 lock renewal (KIP-1222). ShareFetch also carries acknowledgements; this file has the code for both. A partition's
// acknowledgements succeed or fail together, because the response has one error per partition.

// Acknowledgement types.
const (
	ackGap     = 0 // no record at this offset
	ackAccept  = 1
	ackRelease = 2
	ackReject  = 3
	ackRenew   = 4
)

// partitionAcks holds a member's acknowledgements for one partition, and their result.
type partitionAcks struct {
	topic   image.UUID
	number  int32
	batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

	partition partition
	err       error
}

func (a *partitionAcks) queue() message.Queue {
	return message.Queue{Topic: message.TopicID(a.topic), Number: a.number}
}

// shareMember is the share group member that sent a request.
type shareMember struct {
	front  *Front
	key    sharesession.Key
	rules  shareRules
	access *accessChecker // nil: no authorization
}

// partitionOf finds a partition that this node leads and the member may read.
func (m *shareMember) partitionOf(img *image.Image, id image.UUID, number int32) (partition, error) {
	topic, err := m.access.authorizeShareTopic(img, id)
	if err != nil {
		return partition{}, err
	}
	return m.front.partitionOf(img, topic, number)
}

// source returns a partition as a source of the group's leases. Dead letters name the topic by its own name.
func (m *shareMember) source(p *partition) deadletter.Source {
	return deadletter.Source{
		Queue: p.located(), Group: m.key.Group, Called: route.Resource{Name: p.topic.Name, Topic: p.topic},
	}
}

func (f *Front) shareAcknowledge(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ShareAcknowledgeRequest)
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	key := sharesession.Key{Group: deref(req.GroupID), Member: deref(req.MemberID)}
	m := &shareMember{front: f, key: key, rules: f.shareRules(key.Group), access: f.accessCheckerFor(r)}
	err := m.access.authorizeShareGroup(req.GroupID)
	if err == nil {
		err = f.checkShareRequest(req.GroupID, req.MemberID)
	}
	if err == nil {
		err = tooManyPartitions(req.Topics, func(t *kmsg.ShareAcknowledgeRequestTopic) int { return len(t.Partitions) })
	}
	if err == nil {
		err = f.shares.Acknowledge(key, req.ShareSessionEpoch)
	}
	if err != nil {
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = errorMessage(err)
		return kafka.Now(resp)
	}
	var all []partitionAcks
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			all = append(all,
				partitionAcks{topic: req.Topics[i].TopicID, number: p.Partition, batches: p.AcknowledgementBatches})
		}
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		m.applyAcks(ctx, all, req.Version >= 2 && req.IsRenewAck)
		if req.ShareSessionEpoch == sharesession.Last {
			m.closeSession(ctx, 0)
		}
		resp.AcquisitionLockTimeoutMillis = int32(m.rules.lock.Milliseconds())
		hints := leaderHints{img: f.svc.Image(), listener: r.Conn.Listener()}
		for i := range all {
			a := &all[i]
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].TopicID != a.topic {
				resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: a.topic})
			}
			out := kmsg.NewShareAcknowledgeResponseTopicPartition()
			out.Partition = a.number
			out.ErrorCode = readCode(a.err)
			out.ErrorMessage = errorMessage(a.err)
			if out.ErrorCode == notLeaderOrFollower {
				out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = hints.of(&a.partition)
			}
			t := &resp.Topics[len(resp.Topics)-1]
			t.Partitions = append(t.Partitions, out)
		}
		for _, n := range hints.nodes {
			resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{
				NodeID: n.id, Host: n.address.Host, Port: int32(n.address.Port), Rack: n.rack,
			})
		}
		return resp, ctx.Err()
	})
}

// maxMemberID is the maximum length of a member id: that of a UUID string.
const maxMemberID = 36

// checkShareRequest runs the checks that ShareFetch and ShareAcknowledge have in common.
func (f *Front) checkShareRequest(group, member *string) error {
	switch {
	case !controller.Leases(f.svc.Image()):
		return faultf(unsupportedVersion, noSharesYet)
	case group == nil || *group == "" || len(*group) > math.MaxInt16:
		return faultf(invalidRequest, "group id must be 1 to %d bytes long", math.MaxInt16)
	case member == nil || *member == "" || len(*member) > maxMemberID:
		return faultf(invalidRequest, "member id must be 1 to %d bytes long", maxMemberID)
	}
	return nil
}

// shareHolder returns a member's lease holder id. The top bit separates it from the ids of RocketMQ consumers.
func shareHolder(member string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(member)) // cannot fail
	return h.Sum64() | 1<<63
}

// maxConcurrentAcks limits how many partitions of a request are acknowledged concurrently.
const maxConcurrentAcks = 64

// applyAcks applies a member's acknowledgements on the partitions' shards.
func (m *shareMember) applyAcks(ctx context.Context, all []partitionAcks, renewing bool) {
	img := m.front.svc.Image()
	var g errgroup.Group
	g.SetLimit(maxConcurrentAcks)
	counts := map[message.Queue]int{}
	for i := range all {
		counts[all[i].queue()]++
	}
	for i := range all {
		a := &all[i]
		if counts[a.queue()] > 1 { // each repetition could renew all of the partition's in-flight records
			a.err = faultf(invalidRequest, "duplicate partition %d in request", a.number)
			continue
		}
		if a.err = checkAcknowledgements(a.batches, renewing); a.err != nil {
			continue
		}
		if a.partition, a.err = m.partitionOf(img, a.topic, a.number); a.err != nil || len(a.batches) == 0 {
			continue
		}
		g.Go(func() error {
			a.err = m.applyPartitionAcks(ctx, a)
			return nil
		})
	}
	_ = g.Wait() // errors are recorded per partition
}

// checkAcknowledgements validates a partition's acknowledgement batches.
func checkAcknowledgements(
	batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, renewing bool,
) error {
	end := int64(-1)
	for i := range batches {
		b := &batches[i]
		switch n := int64(len(b.AcknowledgeTypes)); {
		case b.FirstOffset > b.LastOffset || b.FirstOffset < end || b.FirstOffset < 0:
			return faultf(invalidRequest, "acknowledgement batch for offsets %d to %d is invalid or out of order",
				b.FirstOffset, b.LastOffset)
		case n == 0 || n > 1 && b.LastOffset-b.FirstOffset != n-1:
			return faultf(invalidRequest, "invalid number of acknowledgement types (%d) for offsets %d to %d", n,
				b.FirstOffset, b.LastOffset)
		}
		for _, t := range b.AcknowledgeTypes {
			if t < ackGap || t > ackRenew || t == ackRenew && !renewing {
				return faultf(invalidRequest, "invalid acknowledgement type %d", t)
			}
		}
		end = b.LastOffset
	}
	return nil
}

func (m *shareMember) applyPartitionAcks(ctx context.Context, a *partitionAcks) error {
	key, rules := m.key, &m.rules
	var items []rocketcore.Acknowledgement
	var exhausted []rocketcore.ExhaustedRecord
	leased, _ := a.partition.store.Leases().Progress(key.Group, a.partition.queue)
	holder := shareHolder(key.Member)
	for i := range a.batches {
		b := &a.batches[i]
		first, last := max(message.Offset(b.FirstOffset), leased.Acknowledged), message.Offset(b.LastOffset)
		switch {
		case last < leased.Acknowledged:
			continue // the whole batch is already acknowledged
		case last >= leased.Next:
			return faultf(invalidRequest, "offset %d has not been acquired", last)
		}
		next, leases := first, a.partition.store.Leases().ListOpen(key.Group, a.partition.queue, first, last)
		items = slices.Grow(items, len(leases))
		for _, open := range leases {
			if err := onlyGaps(b, next, open.Offset); err != nil {
				return err
			}
			next = open.Offset + 1
			do, err := settlement(typeAt(b, open.Offset), rules)
			if err == nil && open.Holder != holder {
				err = faultf(invalidRecordState, "record at offset %d is not acquired by this member", open.Offset)
			}
			if err != nil {
				return err
			}
			do.Offset, do.Holder = open.Offset, holder
			items = append(items, do)
			if rejected := do.Do == rocketcore.Reject; rejected ||
				do.Do == rocketcore.Release && open.DeliveryCount >= rules.deliveries {
				exhausted = append(exhausted, rocketcore.ExhaustedRecord{
					Offset: open.Offset, DeliveryCount: open.DeliveryCount, Rejected: rejected,
				})
			}
		}
		if err := onlyGaps(b, next, last+1); err != nil {
			return err
		}
	}
	if len(items) == 0 {
		return nil
	}
	errs, _, err := a.partition.store.Leases().Acknowledge(ctx, key.Group, a.partition.queue, items)
	for i := 0; i < len(errs) && err == nil; i++ {
		err = errs[i]
	}
	if err != nil {
		exhausted = nil
	}
	m.front.svc.Leases.Settle(ctx, new(m.source(&a.partition)), exhausted) // there may be no further fetch
	return err
}

// typeAt returns the acknowledgement type for an offset. A single type applies to the whole batch.
func typeAt(b *kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, at message.Offset) int8 {
	if len(b.AcknowledgeTypes) == 1 {
		return b.AcknowledgeTypes[0]
	}
	return b.AcknowledgeTypes[int64(at)-b.FirstOffset]
}

// onlyGaps requires the gap type for the offsets in [from, to), which are already acknowledged or never had a record.
func onlyGaps(b *kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, from, to message.Offset) error {
	for at := from; at < to; at++ {
		if typeAt(b, at) != ackGap {
			return faultf(invalidRecordState,
				"record at offset %d is not in flight: it is already acknowledged or does not exist", at)
		}
		if len(b.AcknowledgeTypes) == 1 {
			break
		}
	}
	return nil
}

// settlement converts an acknowledgement type to the engine's operation.
func settlement(kind int8, rules *shareRules) (rocketcore.Acknowledgement, error) {
	switch kind {
	case ackRelease:
		return rocketcore.Acknowledgement{Do: rocketcore.Release}, nil
	case ackReject:
		return rocketcore.Acknowledgement{Do: rocketcore.Reject}, nil
	case ackRenew:
		if !rules.renews {
			return rocketcore.Acknowledgement{}, faultf(invalidRecordState,
				"lock renewal is disabled for this group (share.renew.acknowledge.enable)")
		}
		return rocketcore.Acknowledgement{Do: rocketcore.Extend, For: rules.lock.Milliseconds()}, nil
	}
	return rocketcore.Acknowledgement{Do: rocketcore.Accept}, nil
}

// closeSession closes the member's session and releases its unacknowledged records. opened identifies a session
// whose connection was lost; it is 0 if the member closes the session. The deliveries count in both cases
// (KAFKA-19972), so that a record that makes its consumers crash or close becomes a dead letter.
func (m *shareMember) closeSession(ctx context.Context, opened uint64) {
	f, key := m.front, m.key
	img := f.svc.Image()
	holder := shareHolder(key.Member)
	limit := f.shareRules(key.Group).deliveries
	for _, q := range f.shares.Close(key, opened) {
		topic, err := topicWithID(img, image.UUID(q.Topic))
		if err != nil {
			continue
		}
		p, err := f.partitionOf(img, topic, q.Number)
		if err != nil {
			continue // the partition's leader releases the records when their locks expire
		}
		var items []rocketcore.Acknowledgement
		var exhausted []rocketcore.ExhaustedRecord
		for _, open := range p.store.Leases().ListOpen(key.Group, q, 0, math.MaxInt64-1) {
			if open.Holder != holder {
				continue
			}
			items = append(items, rocketcore.Acknowledgement{Offset: open.Offset, Holder: holder, Do: rocketcore.Release})
			if open.DeliveryCount >= limit {
				exhausted = append(exhausted,
					rocketcore.ExhaustedRecord{Offset: open.Offset, DeliveryCount: open.DeliveryCount})
			}
		}
		if m.giveBack(ctx, &p, items) && len(exhausted) > 0 {
			f.svc.Leases.Settle(ctx, new(m.source(&p)), exhausted) // there may be no further fetch
		}
	}
}

// giveBack ends the leases of a member that has left, and reports whether the change was stored.
func (m *shareMember) giveBack(ctx context.Context, p *partition, items []rocketcore.Acknowledgement) bool {
	if len(items) == 0 {
		return false
	}
	_, _, err := p.store.Leases().Acknowledge(ctx, m.key.Group, p.queue, items)
	if err != nil && ctx.Err() == nil {
		m.front.log.Warn("cannot release records of departed share group member; they stay locked until the lock expires",
			"group", m.key.Group, "topic", p.name, "partition", p.queue.Number, "reason", err)
	}
	return err == nil
}

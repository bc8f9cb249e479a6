package kafkacompat

import (
	"context"
	"hash/fnv"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/kafkacompat/sharesession"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// ShareAcknowledge, v1-v2 (KIP-932): what became of records that a member of a share group has got.
//
// v2 records are kept longer (KIP-1222). ShareFetch brings acknowledgements as well; here is what both do. Of a partition all acknowledgements count, or
// none: clients are told one error for it.

// What a member says of a record.
const (
	acknowledgesGap = 0 // there is none at this offset
	acknowledges    = 1
	releases        = 2
	rejects         = 3
	renews          = 4
)

// acknowledged are a member's acknowledgements in a partition, and what came of them.
type acknowledged struct {
	topic   image.UUID
	number  int32
	batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

	place partition
	err   error
}

func (f *Front) shareAcknowledge(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ShareAcknowledgeRequest)
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	key := sharesession.Key{Group: deref(req.GroupID), Member: deref(req.MemberID)}
	rights := f.rightsOf(r.Conn)
	err := rights.mayShare(req.GroupID)
	if err == nil {
		err = f.checkSharing(req.GroupID, req.MemberID)
	}
	if err == nil {
		err = tooManyPartitions(req.Topics, func(t *kmsg.ShareAcknowledgeRequestTopic) int { return len(t.Partitions) })
	}
	if err == nil {
		err = f.shares.Acknowledge(key, req.ShareSessionEpoch)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), sentence(err)
		return kafka.Now(resp)
	}
	var all []acknowledged
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			all = append(all, acknowledged{topic: req.Topics[i].TopicID, number: p.Partition, batches: p.AcknowledgementBatches})
		}
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		f.settleShared(ctx, rights, key, all, req.Version >= 2 && req.IsRenewAck)
		if req.ShareSessionEpoch == sharesession.Last {
			f.leaveShares(ctx, key, 0)
		}
		rules := f.shareRules(key.Group)
		resp.AcquisitionLockTimeoutMillis = int32(rules.lock.Milliseconds())
		hints := leaderHints{img: f.node.Image(), listener: r.Conn.Listener()}
		for i := range all {
			a := &all[i]
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].TopicID != a.topic {
				resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: a.topic})
			}
			out := kmsg.NewShareAcknowledgeResponseTopicPartition()
			out.Partition, out.ErrorCode, out.ErrorMessage = a.number, readCode(a.err), sentence(a.err)
			if out.ErrorCode == notLeaderOrFollower {
				out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = hints.of(&a.place)
			}
			t := &resp.Topics[len(resp.Topics)-1]
			t.Partitions = append(t.Partitions, out)
		}
		for _, n := range hints.nodes {
			resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: n.id, Host: n.address.Host, Port: int32(n.address.Port), Rack: n.rack})
		}
		return resp, ctx.Err()
	})
}

// maxMemberID is how long the id of a member may be: that of a UUID as text.
const maxMemberID = 36

// checkSharing makes the checks that both requests begin with.
func (f *Front) checkSharing(group, member *string) error {
	switch {
	case !f.servesShares(f.node.Image()):
		return faultf(unsupportedVersion, noSharesYet)
	case group == nil || *group == "" || len(*group) > math.MaxInt16:
		return faultf(invalidRequest, "the group's id must have 1 to %d bytes", math.MaxInt16)
	case member == nil || *member == "" || len(*member) > maxMemberID:
		return faultf(invalidRequest, "the member's id must have 1 to %d bytes", maxMemberID)
	}
	return nil
}

// shareHolder is who settles what a member was lent. It is none of those of RocketMQ's consumers, which are below it.
func shareHolder(member string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(member)) // it can't fail
	return h.Sum64() | 1<<63
}

// settlingAtOnce bounds the partitions of a request that are settled at the same time.
const settlingAtOnce = 64

// settleShared says to the partitions' shards what a member says of its records.
func (f *Front) settleShared(ctx context.Context, rights *rights, key sharesession.Key, all []acknowledged, renewing bool) {
	img, rules := f.node.Image(), f.shareRules(key.Group)
	var g errgroup.Group
	g.SetLimit(settlingAtOnce)
	for i := range all {
		a := &all[i]
		if a.err = checkAcknowledgements(a.batches, renewing); a.err != nil {
			continue
		}
		topic, err := rights.mayShareFrom(img, a.topic)
		if err == nil {
			a.place, err = f.partitionOf(img, topic, a.number)
		}
		if a.err = err; err != nil || len(a.batches) == 0 {
			continue
		}
		g.Go(func() error {
			a.err = f.settlePartition(ctx, key, a, &rules)
			return nil
		})
	}
	_ = g.Wait() // errors stand with their partitions
}

// checkAcknowledgements says why a partition's acknowledgements can't be right.
func checkAcknowledgements(batches []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, renewing bool) error {
	end := int64(-1)
	for i := range batches {
		b := &batches[i]
		switch n := int64(len(b.AcknowledgeTypes)); {
		case b.FirstOffset > b.LastOffset || b.FirstOffset < end || b.FirstOffset < 0:
			return faultf(invalidRequest, "offsets %d to %d are not in order", b.FirstOffset, b.LastOffset)
		case n == 0 || n > 1 && b.LastOffset-b.FirstOffset != n-1:
			return faultf(invalidRequest, "%d acknowledgements for offsets %d to %d", n, b.FirstOffset, b.LastOffset)
		}
		for _, t := range b.AcknowledgeTypes {
			if t < acknowledgesGap || t > renews || t == renews && !renewing {
				return faultf(invalidRequest, "an acknowledgement of type %d does not belong here", t)
			}
		}
		end = b.LastOffset
	}
	return nil
}

func (f *Front) settlePartition(ctx context.Context, key sharesession.Key, a *acknowledged, rules *shareRules) error {
	var items []rocketcore.Settlement
	var spent []rocketcore.SpentRecord
	lent, _ := a.place.store.LentQueue(key.Group, a.place.queue)
	holder := shareHolder(key.Member)
	for i := range a.batches {
		b := &a.batches[i]
		first, last := max(message.Offset(b.FirstOffset), lent.Settled), message.Offset(b.LastOffset)
		switch {
		case last < lent.Settled:
			continue // all of it is settled
		case last >= lent.Next:
			return faultf(invalidRequest, "offset %d was not lent yet", last)
		}
		next, leases := first, a.place.store.OpenLeases(key.Group, a.place.queue, first, last)
		items = slices.Grow(items, len(leases))
		for _, open := range leases {
			if err := onlyGaps(b, next, open.Offset); err != nil {
				return err
			}
			next = open.Offset + 1
			do, err := settlement(typeAt(b, open.Offset), rules)
			if err == nil && open.Holder != holder {
				err = faultf(invalidRecordState, "the member does not have the record at offset %d, or no longer", open.Offset)
			}
			if err != nil {
				return err
			}
			do.Offset, do.Holder = open.Offset, holder
			items = append(items, do)
			if rejected := do.Do == rocketcore.Reject; rejected || do.Do == rocketcore.Release && open.Times >= rules.deliveries {
				spent = append(spent, rocketcore.SpentRecord{Offset: open.Offset, Times: open.Times, Rejected: rejected})
			}
		}
		if err := onlyGaps(b, next, last+1); err != nil {
			return err
		}
	}
	if len(items) == 0 {
		return nil
	}
	errs, _, err := a.place.store.Settle(ctx, key.Group, a.place.queue, items)
	for i := 0; i < len(errs) && err == nil; i++ {
		err = errs[i]
	}
	if err == nil { // now, since there may be no further fetch
		f.options().Lending.MoveSpent(ctx, key.Group, a.place.queue, spent)
	}
	f.options().Lending.CommitLent(key.Group, a.place.queue)
	return err
}

// typeAt is what a member says of the record at an offset. One type stands for all.
func typeAt(b *kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, at message.Offset) int8 {
	if len(b.AcknowledgeTypes) == 1 {
		return b.AcknowledgeTypes[0]
	}
	return b.AcknowledgeTypes[int64(at)-b.FirstOffset]
}

// onlyGaps refuses acknowledgements of records that the group has settled, between two offsets. There may never have been any.
func onlyGaps(b *kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch, from, to message.Offset) error {
	for at := from; at < to; at++ {
		if typeAt(b, at) != acknowledgesGap {
			return faultf(invalidRecordState, "nobody has the record at offset %d: the group has settled it, or there is none", at)
		}
		if len(b.AcknowledgeTypes) == 1 {
			break
		}
	}
	return nil
}

// settlement is what a member says of a record in the core's words.
func settlement(kind int8, rules *shareRules) (rocketcore.Settlement, error) {
	switch kind {
	case releases:
		return rocketcore.Settlement{Do: rocketcore.Release}, nil
	case rejects:
		return rocketcore.Settlement{Do: rocketcore.Reject}, nil
	case renews:
		if !rules.renews {
			return rocketcore.Settlement{}, faultf(invalidRecordState, "members of the group may not keep records longer (share.renew.acknowledge.enable)")
		}
		return rocketcore.Settlement{Do: rocketcore.Extend, For: rules.lock.Milliseconds()}, nil
	}
	return rocketcore.Settlement{Do: rocketcore.Accept}, nil
}

// leaveShares ends a member's session, and gives back what it has and has said nothing of. Opened names a session whose connection was lost;
// 0: the member closes it. Only in the first case does the delivery count: a record that crashes its consumers must become a dead letter.
func (f *Front) leaveShares(ctx context.Context, key sharesession.Key, opened uint64) {
	img, holder := f.node.Image(), shareHolder(key.Member)
	back := rocketcore.Return
	if opened != 0 {
		back = rocketcore.Release
	}
	for _, q := range f.shares.Close(key, opened) {
		topic, err := topicWithID(img, image.UUID(q.Topic))
		if err != nil {
			continue
		}
		p, err := f.partitionOf(img, topic, q.Number)
		if err != nil {
			continue // who leads it gives the records back when their time is over
		}
		var items []rocketcore.Settlement
		for _, open := range p.store.OpenLeases(key.Group, q, 0, math.MaxInt64-1) {
			if open.Holder == holder {
				items = append(items, rocketcore.Settlement{Offset: open.Offset, Holder: holder, Do: back})
			}
		}
		if len(items) == 0 {
			continue
		}
		if _, _, err := p.store.Settle(ctx, key.Group, q, items); err != nil && ctx.Err() == nil {
			f.log.Warn("records of a member that has left a share group are only free when their time is over", "group", key.Group, "topic", p.name,
				"partition", q.Number, "reason", err)
		}
	}
}

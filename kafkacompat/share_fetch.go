package kafkacompat

import (
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/kafkacompat/sharesession"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/lease"
)

// ShareFetch, v1-v2 (KIP-932): acquires records for one member of a share group under a time-limited lock, and
// acknowledges earlier ones.
//
// v2 the acquire mode, which can make MaxRecords strict (KIP-1206), and lock renewal (KIP-1222), which fetches nothing.
//
// A request lists the partitions to add to the member's session (package sharesession). Batches are returned whole, as
// stored; AcquiredRecords lists the records that the member has acquired. See share_acquire.go.

// shareFetch is the state of one ShareFetch request.
type shareFetch struct {
	shareMember
	listener string
	epoch    int32

	maxRecords, maxBytes int
	exact                bool      // maxRecords is a strict limit
	deadline             time.Time // response deadline

	budget *access.Budget // the consumer quota

	acks  []partitionAcks
	renew bool // the request only acknowledges and renews
	parts []sharePartition

	readable []*sharePartition // the parts that the latest pass reads
	metadata uint64            // metadata version of the latest pass

	records, bytes int   // acquired so far
	reserved       int64 // bytes reserved from Front.fetchMemory
}

// sharePartition is one partition of a share fetch.
type sharePartition struct {
	queue     message.Queue
	partition partition
	source    lease.Source
	copies    *access.Copies // authorizes single records; nil: allow all
	err       error

	batches  []byte
	memory   *memory.Block  // backs batches
	last     message.Offset // base offset of the last batch
	acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
}

func (f *Front) shareFetch(r *kafka.Request) kafka.Reply {
	req := r.Body.(*kmsg.ShareFetchRequest)
	x, err := f.newShareFetch(r, req)
	if err != nil {
		resp := kmsg.NewPtrShareFetchResponse()
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = errorMessage(err)
		if resp.ErrorCode != shareSessionLimitReached {
			return kafka.Now(resp)
		}
		return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
			// delay the error, or the client would retry immediately
			access.Sleep(ctx, time.Until(x.deadline), r.Interrupted())
			return resp, ctx.Err()
		})
	}
	return kafka.Deferred(func(ctx context.Context) (kafka.Response, error) {
		began := time.Now()
		result := x.run(ctx, r.Interrupted())
		r.RequestedWait = time.Since(began)
		if err := ctx.Err(); err != nil {
			x.returnAcquired(f.ctx)
			result.Release()
			return nil, err
		}
		return result, nil
	})
}

// newShareFetch builds a share fetch from a request and updates the member's session.
func (f *Front) newShareFetch(r *kafka.Request, req *kmsg.ShareFetchRequest) (*shareFetch, error) {
	o := f.options()
	x := &shareFetch{
		shareMember: shareMember{front: f, access: f.accessCheckerFor(r)},
		listener:    r.Conn.Listener(), epoch: req.ShareSessionEpoch, budget: f.budgetOf(r),
		maxRecords: int(req.MaxRecords), maxBytes: min(int(req.MaxBytes), o.MaxFetchBytes),
		exact:    req.ShareAcquireMode == 1,
		deadline: r.Received.Add(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, o.MaxFetchWait)),
		renew:    req.Version >= 2 && req.IsRenewAck,
	}
	if err := x.access.authorizeShareGroup(req.GroupID); err != nil {
		return x, err
	}
	if err := f.checkShareRequest(req.GroupID, req.MemberID); err != nil {
		return x, err
	}
	if err := tooManyPartitions(req.Topics, func(t *kmsg.ShareFetchRequestTopic) int {
		return len(t.Partitions)
	}); err != nil {
		return x, err
	}
	if x.renew && (req.MaxBytes != 0 || req.MinBytes != 0 || req.MaxRecords != 0 || req.MaxWaitMillis != 0) {
		return x, faultf(invalidRequest,
			"MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0 in a request with renew acknowledgements")
	}
	x.key = sharesession.Key{Group: *req.GroupID, Member: *req.MemberID}
	sessionReq := x.takeTopics(req)
	member := x.shareMember // the session must not retain the fetch
	sessionReq.Conn, sessionReq.Lost = r.Conn.Context(), func(opened uint64) { member.closeSession(f.ctx, opened) }
	partitions, err := f.shares.Fetch(sessionReq)
	if err != nil {
		return x, err
	}
	x.rules = f.shareRules(x.key.Group)
	if n := len(partitions); n > 0 && !x.renew {
		x.parts = make([]sharePartition, n) // rotate the first partition on each request
		for i := range x.parts {
			x.parts[i].queue = partitions[(i+int(x.epoch))%n]
		}
	}
	return x, nil
}

// takeTopics copies the partitions and acknowledgements out of the request.
func (x *shareFetch) takeTopics(req *kmsg.ShareFetchRequest) *sharesession.Request {
	r := &sharesession.Request{Key: x.key, Epoch: req.ShareSessionEpoch}
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			r.Add = append(r.Add, message.Queue{Topic: t.TopicID, Number: p.Partition})
			if len(p.AcknowledgementBatches) == 0 {
				continue
			}
			a := partitionAcks{topic: t.TopicID, number: p.Partition}
			for _, b := range p.AcknowledgementBatches {
				a.batches = append(a.batches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
			}
			x.acks = append(x.acks, a)
		}
	}
	for i := range req.ForgottenTopicsData {
		for _, n := range req.ForgottenTopicsData[i].Partitions {
			r.Forget = append(r.Forget, message.Queue{Topic: req.ForgottenTopicsData[i].TopicID, Number: n})
		}
	}
	r.Acknowledges = len(x.acks) > 0
	return r
}

// run applies the member's acknowledgements and acquires records for it.
func (x *shareFetch) run(ctx context.Context, draining <-chan struct{}) *shareFetchResponse {
	x.applyAcks(ctx, x.acks, x.renew)
	if x.epoch == sharesession.Last {
		x.closeSession(ctx, 0)
	} else if len(x.parts) > 0 && x.maxRecords > 0 && x.maxBytes > 0 {
		x.acquire(ctx, draining)
	}
	return &shareFetchResponse{ShareFetchResponse: x.response(), shareFetch: x}
}

func (x *shareFetch) response() *kmsg.ShareFetchResponse {
	resp := kmsg.NewPtrShareFetchResponse()
	resp.AcquisitionLockTimeoutMillis = int32(x.rules.lock.Milliseconds())
	hints := leaderHints{img: x.front.svc.Image(), listener: x.listener}
	entries := map[message.Queue]*kmsg.ShareFetchResponseTopicPartition{}
	var order []message.Queue
	entryFor := func(q message.Queue) *kmsg.ShareFetchResponseTopicPartition {
		if entries[q] == nil {
			out := kmsg.NewShareFetchResponseTopicPartition()
			out.Partition, out.Records = q.Number, []byte{}
			entries[q], order = &out, append(order, q)
		}
		return entries[q]
	}
	for i := range x.parts {
		p := &x.parts[i]
		if len(p.acquired) == 0 && p.err == nil {
			continue
		}
		out := entryFor(p.queue)
		out.ErrorCode = readCode(p.err)
		out.ErrorMessage = errorMessage(p.err)
		if p.err != nil {
			if out.ErrorCode == notLeaderOrFollower {
				out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = hints.of(&p.partition)
			}
			continue
		}
		out.Records, out.AcquiredRecords = p.batches, p.acquired
	}
	for i := range x.acks {
		a := &x.acks[i]
		out := entryFor(a.queue())
		out.AcknowledgeErrorCode = readCode(a.err)
		out.AcknowledgeErrorMessage = errorMessage(a.err)
		if out.AcknowledgeErrorCode == notLeaderOrFollower {
			out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = hints.of(&a.partition)
		}
	}
	topics := map[message.TopicID]int{}
	for _, q := range order {
		at, known := topics[q.Topic]
		if !known {
			at = len(resp.Topics)
			topics[q.Topic] = at
			resp.Topics = append(resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: q.Topic})
		}
		resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, *entries[q])
	}
	for _, n := range hints.nodes {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareFetchResponseNodeEndpoint{
			NodeID: n.id, Host: n.address.Host, Port: int32(n.address.Port), Rack: n.rack,
		})
	}
	return resp
}

// shareFetchResponse is a response that releases its memory after it is written.
type shareFetchResponse struct {
	*kmsg.ShareFetchResponse
	*shareFetch
	encoded *memory.Block
}

var _ kafka.Gatherer = (*shareFetchResponse)(nil)

// Gather encodes the response.
func (a *shareFetchResponse) Gather(head []byte) net.Buffers {
	const perPartition, perRun = 128, 19 // estimated overhead; append grows the buffer if necessary
	size := a.bytes + perPartition*(1+len(a.acks))
	for i := range a.parts {
		if runs := len(a.parts[i].acquired); runs > 0 {
			size += perPartition + perRun*runs
		}
	}
	a.encoded = new(memory.Block)
	return net.Buffers{head, a.AppendTo(a.encoded.Allocate(size)[:0])}
}

// Release frees the response's memory.
func (a *shareFetchResponse) Release() {
	a.front.fetchMemory.give(a.reserved)
	a.encoded.Release()
	for i := range a.parts {
		a.parts[i].memory.Release()
	}
	a.reserved = 0
	a.encoded = nil
	a.parts = nil
}

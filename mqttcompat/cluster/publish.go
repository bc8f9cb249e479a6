package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/produce"
	"github.com/duolog/duolog/service/route"
)

// maxBatchBytes limits a batch of several messages. Readers parse a batch of this size in place.
const maxBatchBytes = 64 << 10

// appends are the batches of a round.
type appends struct {
	queues  map[Queue]*target
	batches []*batch // in order of creation
	// retained is the growth of the retained messages if all appends succeed.
	retained int64
}

// target is a partition that a round appends to.
type target struct {
	open   bool
	writer produce.RecordWriter
	last   *batch // nil if it takes no more records
}

// batch is one append. A message that is stored at most once has a batch of its own.
type batch struct {
	to      *target
	ops     []*Op
	results []*Result
	bytes   int
	pending *rocketcore.Pending
}

func (r *round) target(q Queue) *target {
	t := r.appends.queues[q]
	if t == nil {
		t = &target{}
		if at, ok := route.Locate(r.svc.Image(), message.Queue(q)); ok {
			_, err := r.store.Bounds(at.Queue)
			t.open = err == nil && !r.isMoving(q)
			t.writer = r.svc.Produce.RecordWriter(r.store, r.term, at)
		}
		if r.appends.queues == nil {
			r.appends.queues = map[Queue]*target{}
		}
		r.appends.queues[q] = t
	}
	return t
}

// unopened returns the result of an operation on a partition that the shard does not have. The queues of a new topic
// open shortly after it appears in the metadata, and the link diverts a publish whose partition has moved.
func (r *round) unopened(q Queue) Result {
	if _, ok := route.Locate(r.svc.Image(), message.Queue(q)); ok {
		return Result{Status: retry}
	}
	return failure(fault.New(fault.Unavailable, "the topic was deleted"))
}

func (r *round) publish(op *Op, result *Result) {
	t := r.target(op.Queue)
	size := op.Record.MaxBytes()
	once := op.Owner.Epoch != 0
	if !t.open {
		*result = r.unopened(op.Queue)
		return
	}
	if op.Name != "" && len(op.Record.Value) > 0 {
		if err := r.reserveRetained(op.Name, size); err != nil {
			*result = failure(err)
			return
		}
	}
	b := t.last
	if b == nil || once || b.bytes+size > min(maxBatchBytes, t.writer.SizeLimit()) {
		b = &batch{to: t, bytes: message.BatchHeaderBytes}
		r.appends.batches = append(r.appends.batches, b)
	}
	b.ops = append(b.ops, op)
	b.results = append(b.results, result)
	b.bytes += size
	t.last = b
	if once {
		t.last = nil
	}
}

func (r *round) proposeAppends() {
	var records []message.Record
	for _, b := range r.appends.batches {
		records = slices.Grow(records[:0], len(b.ops))
		for _, op := range b.ops {
			records = append(records, op.Record)
		}
		var key *rocketcore.IdempotencyKey
		if first := b.ops[0]; first.Owner.Epoch != 0 {
			key = &rocketcore.IdempotencyKey{Key: onceKey(first.Owner, first.PacketID), Note: first.Queue.text()}
			r.owned[key.Key] = first.Owner
		}
		pending, leads := b.to.writer.Append(records, key)
		if !leads {
			return
		}
		b.pending = pending
	}
}

// awaitAppends sets the results of the publishes. It returns an error if the outcome of one is unknown.
func (r *round) awaitAppends() (unknown error) {
	for _, b := range r.appends.batches {
		at, err := rocketcore.Appended{}, rocketcore.ErrNotLeader
		if b.pending != nil {
			at, err = b.pending.Wait(r.ctx)
		}
		var result Result
		switch {
		case err == nil:
			r.confirmed = true
		case errors.Is(err, rocketcore.ErrUnknownOutcome):
			result.Status, unknown = uncertain, err
		case errors.Is(err, rocketcore.ErrDiskFull), fault.KindOf(err) == fault.InvalidMessage:
			result = failure(err)
		default:
			result.Status = retry
		}
		for i, op := range b.ops {
			*b.results[i] = result
			if err == nil && op.Name != "" {
				r.second = append(r.second, func() { r.retain(op, at.BaseOffset+message.Offset(i)) })
			}
		}
	}
	return unknown
}

// onceKey returns the key of the record that marks a QoS 2 message as stored. A will has packet id 0.
func onceKey(o Owner, packetID uint16) string {
	return fmt.Sprintf("%s%016x/%04x/%s", records.MQTTOnce, o.ID, packetID, o.Client)
}

func (r *round) release(op *Op) {
	key := onceKey(op.Owner, op.PacketID)
	delete(r.owned, key)
	r.delete(key)
}

package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// locate resolves the offsets of a Locate, and joins its shared subscriptions.
func (r *round) locate(op *Op, result *Result) {
	for _, q := range op.queues() {
		if unavailable, is := r.unavailable(q); is {
			*result = unavailable
			return
		}
	}
	for _, s := range op.Starts {
		bounds, err := r.store.Bounds(message.Queue(s.Queue))
		offset := bounds.End
		if s.Time == AtStart {
			offset = bounds.Start
		} else if err == nil && s.Time != AtEnd {
			offset, err = r.offsetAt(message.Queue(s.Queue), bounds.Start, s.Time)
		}
		if err == nil {
			result.Offsets = append(result.Offsets, Position{s.Queue, offset})
		} else if errors.Is(err, rocketcore.ErrRemote) || errors.Is(err, context.DeadlineExceeded) ||
			r.unopened(s.Queue).Status == retry { // a deleted partition is left out
			*result = Result{Status: retry}
			return
		}
	}
	for _, group := range op.Groups {
		r.join(op.Owner, group, result.Offsets)
	}
}

// queues returns the partitions that the shard of a Locate must serve.
func (o *Op) queues() (queues []Queue) {
	for _, s := range o.Starts {
		queues = append(queues, s.Queue)
	}
	for _, s := range o.Scans {
		for i := 0; !s.Visible && i < len(s.Before); i++ { // an administrator's scan goes to all shards
			queues = append(queues, s.Before[i].Queue)
		}
	}
	return queues
}

// remotePause is how long a round, which other clients share, waits for the object store. The download continues, so a
// retry finds its result.
const remotePause = 20 * time.Millisecond

// offsetAt returns the first offset stored at or after a time.
func (r *round) offsetAt(q message.Queue, start message.Offset, timeMs int64) (message.Offset, error) {
	ctx := r.ctx
	if tiers, _ := r.store.Tiers().Extent(q); tiers.LocalStart > start {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, remotePause)
		defer cancel()
	}
	offset, _, err := r.store.Search().OffsetAtStoreTime(ctx, q, timeMs)
	return offset, err
}

// ReadRequest selects committed records of a partition.
type ReadRequest struct {
	Position
	// Wait makes the read wait briefly for records.
	Wait bool
	// Single limits the read to the record at the offset.
	Single bool
}

// Records are records of a partition for another node.
type Records struct {
	Progress
	Offsets []message.Offset
	Records []message.Record `json:"-"`
}

// Progress is the outcome of a read.
type Progress struct {
	Next message.Offset // the offset to read next
	// Lost counts the offsets that retention has removed before they were read.
	Lost int64
}

type plainRecords Records

func (r *Records) targets() []*message.Record {
	r.Records = slices.Grow(r.Records, len(r.Offsets)-len(r.Records))[:len(r.Offsets)]
	all := make([]*message.Record, len(r.Records))
	for i := range all {
		all[i] = &r.Records[i]
	}
	return all
}

// MarshalBinary encodes the records for package rpc.
func (r *Records) MarshalBinary() ([]byte, error) { return pack((*plainRecords)(r), r.targets()) }

// UnmarshalBinary is the inverse of MarshalBinary.
func (r *Records) UnmarshalBinary(b []byte) error { return unpack(b, (*plainRecords)(r), r.targets) }

// Visitor receives a record that is valid until it returns. It returns false to stop before that record.
type Visitor func(offset message.Offset, r *message.Record) bool

const (
	readBytes = 256 << 10
	// pollTime limits a wait for records, after which the reader chooses its replica again.
	pollTime = 2 * time.Second
	// maxRecordBytes limits a decompressed record, which must fit into a frame between nodes.
	maxRecordBytes = 32 << 20
)

// Read passes records to visit, from the local replica if it is in sync, and otherwise from the leader. Records are
// committed, so a replica that lags only delays them.
func (c *Cluster) Read(ctx context.Context, r ReadRequest, visit Visitor) (Progress, error) {
	at, ok := route.Locate(c.svc.Image(), message.Queue(r.Queue))
	if !ok {
		return Progress{}, fault.New(fault.UnknownTopic, "the topic was deleted")
	}
	if store, ok := c.svc.Store(at.Shard.ID); ok && store.HasLeader() && c.inSync(at.Shard) {
		return readStore(ctx, store, &r, visit)
	}
	got, err := callLeader(ctx, c, c.readCalls, at.Shard.ID, &r)
	for i, offset := range got.Offsets {
		if err == nil && !visit(offset, &got.Records[i]) {
			got.Next = offset
			break
		}
	}
	return got.Progress, err
}

func (c *Cluster) inSync(s *image.Shard) bool {
	replica, ok := s.ReplicaOn(c.svc.ID())
	return c.svc.Router.Leads(s) || ok && !s.Moving() && !slices.Contains(s.Behind, replica.ID)
}

func (c *Cluster) serveRead(ctx context.Context, from rpc.Origin, r *ReadRequest) (out Records, err error) {
	store, err := c.replica(from.Shard)
	if err != nil {
		return out, err
	}
	size := 0
	out.Progress, err = readStore(ctx, store, r, func(offset message.Offset, record *message.Record) bool {
		if size >= 4*readBytes {
			return false
		}
		out.Offsets, out.Records = append(out.Offsets, offset), append(out.Records, record.Clone())
		size += record.MaxBytes()
		return true
	})
	return out, err
}

func readStore(ctx context.Context, store *rocketcore.Store, r *ReadRequest, visit Visitor) (Progress, error) {
	q, o := message.Queue(r.Queue), rocketcore.ReadOptions{
		MaxBytes: readBytes, MinOne: true, Records: true, Isolation: rocketcore.ReadMessages,
	}
	if r.Single { // the record exists, although this replica may not have it yet
		if err := store.Barrier(ctx); err != nil {
			return Progress{}, err
		}
		o.MaxRecords = 1
	}
	if r.Wait {
		awaitRecords(ctx, store, q, r.Offset)
	}
	got, err := store.Read(ctx, q, r.Offset, o)
	defer got.Release()
	if errors.Is(err, rocketcore.ErrOffsetOutOfRange) {
		return Progress{max(r.Offset, got.Start), int64(max(got.Start-r.Offset, 0))}, nil
	}
	next, stopped := got.Next, false
	for i := 0; i < len(got.Batches) && err == nil && !stopped; i++ {
		found := &got.Batches[i]
		err = store.Decoder().EachMessage(ctx, found, r.Offset,
			func(record *message.Record, _ *message.Attributes) bool {
				offset := found.BaseOffset + message.Offset(record.OffsetDelta)
				if r.Single && offset != r.Offset || record.MaxBytes() <= maxRecordBytes && !visit(offset, record) {
					next, stopped = offset, true
				}
				return !stopped
			})
		if errors.Is(err, rocketcore.ErrUndecodableBatch) { // the engine logs and counts it
			err = nil
		}
	}
	return Progress{Next: next}, err
}

func awaitRecords(ctx context.Context, store *rocketcore.Store, q message.Queue, from message.Offset) {
	ready, cancel := store.Arrivals(q, from, rocketcore.ReadMessages)
	defer cancel()
	timer := time.NewTimer(pollTime)
	defer timer.Stop()
	select {
	case <-ready:
	case <-timer.C:
	case <-ctx.Done():
	}
}

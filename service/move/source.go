package move

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// call is the part that all calls to a source share.
type call struct {
	Queue    message.Queue
	Metadata uint64 // the target's metadata version, which the source awaits
	Move     uint64
	// Attempt, if not 0, seals the queue before the call is served.
	Attempt uint64
}

// seal is a source's memory of a handover.
type seal struct {
	attempt         uint64
	began, lastCall time.Time
	state           [][]byte // nil until it is exported
}

// sealOf returns the memory of a handover, and starts it if necessary. The caller holds mu.
func (l *shardLeader) sealOf(q message.Queue, attempt uint64) *seal {
	s := l.seals[q]
	if s == nil {
		s = &seal{began: time.Now()}
		l.seals[q] = s
	}
	if s.attempt < attempt {
		s.attempt = attempt
		s.lastCall = time.Now()
		s.state = nil
	}
	return s
}

// forgetSeals drops the handovers that have ended.
func (l *shardLeader) forgetSeals() {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.seals, func(q message.Queue, s *seal) bool {
		ended := l.store.Moves().Of(q).Phase != rocketcore.Sealed
		if ended {
			l.pause.Observe(time.Since(s.began).Seconds())
		}
		return ended
	})
}

// source is a queue that this node serves to the target of its move.
type source struct {
	*shardLeader
	route.Partition
}

// open checks that this node leads the source of a current move, and seals the queue if the call asks for that.
func (s *Service) open(ctx context.Context, shard image.ShardID, c *call) (source, error) {
	if err := s.router.AwaitMetadata(ctx, c.Metadata); err != nil {
		return source{}, err
	}
	img := s.env.Image()
	s.mu.Lock()
	l := s.leaders[shard]
	s.mu.Unlock()
	if l == nil {
		return source{}, fault.New(fault.NotLeader, "node %d does not lead the source shard", s.env.ID())
	}
	m := moveOf(img, c.Queue)
	ended := m == nil || m.ID != c.Move || !l.holds(img, c.Queue)
	abandoned := !ended && c.Attempt != 0 && c.Attempt != m.Attempt
	if ended || abandoned {
		return source{}, fault.New(fault.Illegal, "the move was cancelled, or its handover was abandoned")
	}
	t, _ := img.TopicByID(image.UUID(c.Queue.Topic))
	at, _ := route.PartitionOf(img, t, c.Queue.Number)
	state := l.store.Moves().Of(c.Queue)
	if state.Arriving() || state.Phase == rocketcore.Departed {
		return source{}, fault.New(fault.Unavailable, "the source shard is still completing an earlier move")
	}
	if c.Attempt == 0 {
		return source{l, at}, nil
	}
	sealed := rocketcore.QueueMove{Phase: rocketcore.Sealed, Move: c.Move, Attempt: c.Attempt}
	if state.Attempt > c.Attempt {
		return source{}, rocketcore.ErrStaleMove
	}
	if state != sealed {
		if err := l.store.Moves().Change(ctx, c.Queue, state, sealed); err != nil {
			return source{}, err
		}
		s.after(stepSealed)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l.sealOf(c.Queue, c.Attempt).lastCall = time.Now()
	return source{l, at}, nil
}

// recordsRequest reads records from an offset, or from the queue's start if that is higher.
type recordsRequest struct {
	call
	From  message.Offset
	Bytes int
	Adopt bool // the target has no local records, and can adopt ranges in the object store
	// Recalls asks for the due times of the delayed batches that were recalled after this position, unless it is 0.
	Recalls message.Position
}

func (s *Service) serveRecords(
	ctx context.Context, from rpc.Origin, r *recordsRequest,
) (out recordsResponse, err error) {
	src, err := s.open(ctx, from.Shard, &r.call)
	if err != nil {
		return out, err
	}
	// The summary comes first, so that the read and the recalls cover at least as much.
	if out.QueueSummary, err = src.store.Queues().Summary(r.Queue); err != nil {
		return out, err
	}
	_, term := src.store.Log().Leader()
	out.Node = s.env.ID()
	out.Term = int64(term)
	out.Now = src.store.Now()
	if r.Recalls != 0 {
		out.Recalled, out.RecallsKnown = src.store.Timers().RecalledSince(r.Queue, r.Recalls)
	}
	out.Next = max(r.From, out.Start)
	if out.Next >= out.End {
		return out, nil
	}
	if r.Adopt {
		out.Ranges, out.Epochs = src.tiered(ctx, r.Queue, r.From)
		if len(out.Ranges) > 0 {
			out.Next = out.Ranges[len(out.Ranges)-1].To
			return out, nil
		}
	}
	// The result is not released: a target on this node takes over its memory.
	got, err := src.store.Read(ctx, r.Queue, out.Next, rocketcore.ReadOptions{MaxBytes: r.Bytes, MinOne: true})
	if err != nil {
		return out, err
	}
	out.Next, out.batches = got.Next, make([]rocketcore.MirrorBatch, 0, len(got.Batches))
	for i := range got.Batches {
		if f := &got.Batches[i]; f.Batch.Count() > 0 {
			out.batches = append(out.batches, rocketcore.MirrorBatch{
				Base: f.BaseOffset, Batch: f.Batch, Attributes: f.Attributes, TagHash: f.TagHash,
				HasTagHash: f.HasTagHash, Time: f.Time, Epoch: src.EpochOf(f), Due: f.Due, Prepared: f.Prepared != 0,
			})
		}
	}
	after, err := src.store.Queues().Summary(r.Queue)
	out.Compacted = after.Compacted
	return out, err
}

// hiddenRequest reads a page of a queue's delayed batches or, with Prepared, of its transactional messages.
type hiddenRequest struct {
	call
	Prepared bool
	timerRange
	After cursor
}

// timerRange selects delayed batches by due time and by position. The upper bounds are inclusive, and so is DueFrom.
type timerRange struct {
	DueFrom, DueUntil        int64
	StoredAfter, StoredUntil message.Position
}

// cursor is the last batch of a page.
type cursor struct {
	Due      int64
	Position message.Position
}

// pageBytes limits a page of hidden batches, which has at least one.
const pageBytes = 1 << 20

func (s *Service) serveHidden(ctx context.Context, from rpc.Origin, r *hiddenRequest) (out hiddenPage, err error) {
	src, err := s.open(ctx, from.Shard, &r.call)
	if err != nil {
		return out, err
	}
	if r.Prepared {
		return preparedPage(ctx, src.store.HalfMessages(), r)
	}
	list, err := src.store.Timers().List(ctx, rocketcore.DelayedOptions{
		Queues: []message.Queue{r.Queue}, From: r.DueFrom, Until: r.DueUntil, StoredAfter: r.StoredAfter,
		StoredUntil: r.StoredUntil, After: rocketcore.Delayed{Due: r.After.Due, Position: r.After.Position},
		Limit: pageTimers,
	})
	out.More = len(list) == pageTimers
	for i := 0; err == nil && i < len(list); i++ {
		if out.bytes() >= pageBytes {
			out.More = true
			break
		}
		d := &list[i]
		f, err := src.store.Timers().Read(ctx, *d)
		if err == nil {
			out.add(&f, rocketcore.HiddenCopy{Part: rocketcore.Part{Due: d.Due, IDHash: d.IDHash}})
		} else if !errors.Is(err, rocketcore.ErrNotFound) { // recalled meanwhile, or removed by a repair
			return out, err
		}
		out.Last = cursor{d.Due, d.Position}
	}
	return out, err
}

const pageTimers = 1000

func preparedPage(ctx context.Context, halves *rocketcore.HalfMessages, r *hiddenRequest) (out hiddenPage, err error) {
	for _, h := range halves.InQueue(r.Queue) {
		if h.Position <= r.After.Position {
			continue
		}
		out.More = out.bytes() >= pageBytes
		if out.More {
			break
		}
		f, err := halves.Read(ctx, h)
		if err != nil {
			return out, err
		}
		out.add(&f, rocketcore.HiddenCopy{Part: rocketcore.Part{Due: h.FirstCheck}, Prepared: true, Group: h.Group})
		out.Last.Position = h.Position
	}
	return out, nil
}

// stateRequest reads one part of a sealed queue's state.
type stateRequest struct {
	call
	Part int
}

// statePart is a part for rocketcore.Moves.InstallState, or empty if there is no state.
type statePart struct {
	Part []byte
	More bool
}

// Bodies lets package rpc send the part without encoding it.
func (p *statePart) Bodies() []*[]byte { return []*[]byte{&p.Part} }

func (s *Service) serveState(ctx context.Context, from rpc.Origin, r *stateRequest) (statePart, error) {
	src, err := s.open(ctx, from.Shard, &r.call)
	if err != nil {
		return statePart{}, err
	}
	var parts [][]byte
	if r.Part == 0 {
		attached, err := src.attached(ctx, r.Queue)
		if err == nil {
			parts, err = src.store.Moves().ExportState(r.Queue, r.Attempt, attached.Records)
		}
		if err != nil || len(parts) == 0 {
			return statePart{}, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	known := src.sealOf(r.Queue, r.Attempt)
	if r.Part == 0 && known.attempt == r.Attempt {
		known.state = parts
	}
	if known.attempt != r.Attempt || r.Part < 0 || r.Part >= len(known.state) {
		return statePart{}, fmt.Errorf("part %d of the state is not exported: %w", r.Part, rocketcore.ErrStaleMove)
	}
	return statePart{known.state[r.Part], r.Part+1 < len(known.state)}, nil
}

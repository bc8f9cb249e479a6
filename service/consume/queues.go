package consume

import (
	"context"

	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// Tools ask a broker about all of its queues at once, and other nodes may store some of them. The methods in this file
// work on any node. The caller authorizes them.

type queueMethods struct {
	bounds    *route.QueueMethod[struct{}, rocketcore.Bounds]
	storeTime *route.QueueMethod[message.Offset, int64]
	offsetAt  *route.QueueMethod[int64, message.Offset]
	reset     *route.QueueMethod[queueReset, struct{}]
	empty     *route.QueueMethod[struct{}, struct{}]
}

type queueReset struct {
	Group  string
	Offset int64
}

func (s *Service) provideQueueMethods() {
	s.bounds = route.ProvideOnQueue(s.router, "queue bounds",
		func(_ context.Context, at *route.Queue, _ struct{}) (rocketcore.Bounds, error) {
			return at.Store.Bounds(at.Queue)
		})
	s.storeTime = route.ProvideOnQueue(s.router, "queue store time", storeTime)
	s.offsetAt = route.ProvideOnQueue(s.router, "queue offset at time",
		func(ctx context.Context, at *route.Queue, ms int64) (message.Offset, error) {
			offset, _, err := at.Store.Search().OffsetAtStoreTime(ctx, at.Queue, ms)
			return offset, err
		})
	s.reset = route.ProvideOnQueue(s.router, "queue reset",
		func(ctx context.Context, at *route.Queue, r queueReset) (struct{}, error) {
			return struct{}{}, s.offsets.Reset(ctx, r.Group, map[message.Queue]int64{at.Queue: r.Offset})
		})
	s.empty = route.ProvideOnQueue(s.router, "queue empty",
		func(ctx context.Context, at *route.Queue, _ struct{}) (struct{}, error) {
			b, err := at.Store.Bounds(at.Queue)
			if err == nil {
				err = at.Store.Queues().TrimAll(ctx, []rocketcore.TrimRequest{{Queue: at.Queue, To: b.End}})[0].Err
			}
			return struct{}{}, err
		})
}

// Bounds returns the offset range of a queue.
func (s *Service) Bounds(ctx context.Context, q message.Queue) (rocketcore.Bounds, error) {
	return s.bounds.Call(ctx, q, struct{}{})
}

// StoreTime returns the store time of the message at an offset, in ms, or 0 if there is none or it cannot be read.
func (s *Service) StoreTime(ctx context.Context, q message.Queue, offset message.Offset) int64 {
	if offset < 0 {
		return 0
	}
	ms, _ := s.storeTime.Call(ctx, q, offset)
	return ms
}

func storeTime(ctx context.Context, at *route.Queue, offset message.Offset) (int64, error) {
	// Statistics must not wait for the object store.
	if _, remote := at.Store.Search().RemoteTerm(at.Queue, offset); remote {
		ms, _, err := at.Store.Search().StoredAt(ctx, at.Queue, offset)
		return ms, err
	}
	got, err := at.Store.Read(ctx, at.Queue, offset, rocketcore.ReadOptions{MaxBytes: 1, MinOne: true, MaxBatches: 1})
	if err != nil || len(got.Batches) == 0 {
		return 0, err
	}
	return got.Batches[0].Time, nil
}

// OffsetAt returns the offset of a queue's first message that was stored at or after a time, in ms.
func (s *Service) OffsetAt(ctx context.Context, q message.Queue, ms int64) (message.Offset, error) {
	return s.offsetAt.Call(ctx, q, ms)
}

// Reset stores a group's offsets, and redirects its consumers on the nodes that serve their pulls.
func (s *Service) Reset(ctx context.Context, group string, offsets map[message.Queue]int64) error {
	img, local := s.env.Image(), map[message.Queue]int64{}
	for q, offset := range offsets {
		if at, ok := route.Locate(img, q); !ok || s.router.Leads(at.Shard) {
			local[q] = offset
		} else if _, err := s.reset.Call(ctx, q, queueReset{group, offset}); err != nil {
			return err
		}
	}
	if len(local) == 0 {
		return nil
	}
	return s.offsets.Reset(ctx, group, local)
}

// Empty deletes all messages of a queue.
func (s *Service) Empty(ctx context.Context, q message.Queue) error {
	_, err := s.empty.Call(ctx, q, struct{}{})
	return err
}

package offsets

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Bounds are the first offset of a queue and the offset after its last record.
type Bounds struct {
	Start message.Offset `json:"start"`
	End   message.Offset `json:"end"`
}

type boundsRequest struct {
	Queues []message.Queue `json:"queues"`
}

// Bounds returns the bounds of queues on any shards. It asks each shard's leader or, failing that, another replica.
func (s *Service) Bounds(ctx context.Context, queues []message.Queue) (map[message.Queue]Bounds, error) {
	img, byShard := s.env.Image(), map[image.ShardID][]message.Queue{}
	for _, q := range queues {
		at, ok := route.Locate(img, q)
		if !ok {
			return nil, fmt.Errorf("queue %s: %w", q, rocketcore.ErrUnknownQueue)
		}
		byShard[at.Shard.ID] = append(byShard[at.Shard.ID], q)
	}
	all := make(map[message.Queue]Bounds, len(queues))
	for _, shard := range slices.Sorted(maps.Keys(byShard)) {
		request := &boundsRequest{Queues: byShard[shard]}
		bounds, err := s.boundsCalls.CallAny(ctx, shard, rpc.Timeout, request)
		if err == nil && len(bounds) != len(request.Queues) {
			err = fmt.Errorf("got %d results for %d queues", len(bounds), len(request.Queues))
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the bounds of the queues on shard %d: %w", shard, err)
		}
		for i, q := range request.Queues {
			all[q] = bounds[i]
		}
	}
	return all, nil
}

func (s *Service) serveBounds(_ context.Context, from rpc.Origin, r *boundsRequest) ([]Bounds, error) {
	store, ok := s.env.Store(from.Shard)
	if !ok {
		return nil, fmt.Errorf("this node has no replica of shard %d", from.Shard)
	}
	all := make([]Bounds, len(r.Queues))
	for i, q := range r.Queues {
		b, err := store.Bounds(q)
		if err != nil {
			return nil, err
		}
		all[i] = Bounds{Start: b.Start, End: b.End}
	}
	return all, nil
}

// Package lag is the source of every figure on a group's progress: lag, time lag, skipped records and members. The
// metrics, the HTTP API, the command line and the responses to Kafka's and RocketMQ's tools only present them.
//
// A group's coordinator knows its positions, and a partition's replicas know the backlog from a position.
package lag

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/env"
	"github.com/duolog/duolog/service/groups"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// Service computes the progress of groups.
type Service struct {
	env     *env.Env
	offsets *offsets.Service
	groups  *groups.Service
	measure *rpc.Method[[]Position, []*Lag]
	members *rpc.Method[membersRequest, Membership]
}

// New returns the service, which other nodes can call from then on.
func New(e *env.Env, o *offsets.Service, g *groups.Service) *Service {
	s := &Service{env: e, offsets: o, groups: g}
	s.measure = rpc.Provide(e.Calls, "lag", s.serveMeasure).Bulk()
	s.members = rpc.Provide(e.Calls, "group members", s.serveMembers).Bulk()
	return s
}

// Lag is a group's backlog in a partition; see group.Backlog. Nodes exchange it as JSON.
type Lag struct {
	Offset  message.Offset // the group's position, or -1 if it has none
	Behind  int64
	Since   int64          // store time of the first unconsumed record, in ms; 0 without lag
	Skipped int64          `json:",omitempty"`
	Next    message.Offset `json:",omitempty"`
	End     message.Offset `json:",omitempty"`
	Bounded bool           `json:",omitempty"` // Next and End are set; see addBounds
}

// Age returns the time lag for the store time of the first unconsumed record. All times are in ms.
func Age(since, now int64) int64 {
	if since == 0 {
		return 0
	}
	return max(now-since, 0)
}

// Local measures the lag on this node's replica, which may be slightly behind its leader. It returns nil if the node
// does not have the partition.
func (s *Service) Local(ctx context.Context, p Position) *Lag {
	store, ok := s.env.Store(p.Shard)
	if !ok {
		return nil
	}
	bounds, err := store.Bounds(p.Queue)
	if err != nil {
		return nil // deleted or moved in the meantime
	}
	position := p.Offset
	if p.LeasedBy != "" {
		// The committed offset follows the acknowledgements within a second.
		if leased, ok := store.Leases().Progress(p.LeasedBy, p.Queue); ok && leased.Acknowledged > bounds.Start {
			position = max(position, leased.Acknowledged)
		}
	}
	b := group.BacklogOf(position, bounds.Start, bounds.End)
	l := &Lag{
		Offset: max(position, -1), Behind: b.Lag, Skipped: b.Skipped, Next: b.Next, End: bounds.End, Bounded: true,
	}
	if b.Lag > 0 {
		if at, ok, err := store.Search().StoredAt(ctx, p.Queue, b.Next); err == nil && ok {
			l.Since = at
		}
	}
	return l
}

// OnNode is Local on another node, for many partitions.
func (s *Service) OnNode(ctx context.Context, node image.NodeID, positions []Position) ([]*Lag, error) {
	lags, err := s.measure.CallNode(ctx, node, &positions)
	return checkResponse(positions, lags, err)
}

// Measure returns the lag at each position according to the partition's leader or, failing that, another replica. The
// result omits partitions that no longer exist or are not open, and those of the shards that the error names.
func (s *Service) Measure(ctx context.Context, positions []Position) (map[message.Queue]*Lag, error) {
	byShard := map[image.ShardID][]Position{}
	for _, p := range positions {
		byShard[p.Shard] = append(byShard[p.Shard], p)
	}
	var (
		mu    sync.Mutex // guards all and errs
		all   = make(map[message.Queue]*Lag, len(positions))
		errs  []error
		calls sync.WaitGroup
	)
	for shard, requested := range byShard {
		calls.Go(func() {
			lags, err := s.measure.CallAny(ctx, shard, rpc.Timeout, &requested)
			lags, err = checkResponse(requested, lags, err)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, fmt.Errorf("cannot measure the lag on shard %d: %w", shard, err))
			}
			for i, l := range lags {
				if l != nil {
					all[requested[i].Queue] = l
				}
			}
		})
	}
	calls.Wait()
	return all, errors.Join(errs...)
}

func checkResponse(positions []Position, lags []*Lag, err error) ([]*Lag, error) {
	if err != nil {
		return nil, err
	}
	if len(lags) != len(positions) {
		return nil, fmt.Errorf("got %d results for %d partitions", len(lags), len(positions))
	}
	addBounds(lags)
	return lags, nil
}

func (s *Service) serveMeasure(ctx context.Context, from rpc.Origin, positions *[]Position) ([]*Lag, error) {
	if _, ok := s.env.Store(from.Shard); !ok && from.Shard != image.NoShard {
		return nil, fmt.Errorf("this node has no replica of shard %d", from.Shard)
	}
	lags := make([]*Lag, len(*positions))
	for i, p := range *positions {
		lags[i] = s.Local(ctx, p)
	}
	return lags, nil
}

// Unstarted returns the position of a group that has not consumed a partition, or false if there is no such partition.
func Unstarted(img *image.Image, q message.Queue) (Position, bool) {
	at, ok := route.Locate(img, q)
	if !ok {
		return Position{}, false
	}
	return Position{Shard: at.Shard.ID, Queue: q, Offset: group.StartAtBeginning, Topic: at.Topic}, true
}

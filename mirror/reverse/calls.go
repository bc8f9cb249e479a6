package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/offsets"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/rpc"
)

// callTimeout limits the calls that read records or all groups of a shard.
const callTimeout = 30 * time.Second

// eachShard calls f for some shards in parallel, and returns one problem for each that fails. f holds the lock while it
// stores its results.
func eachShard(
	img *image.Image, selects func(image.ShardID) bool, f func(image.ShardID, sync.Locker) error,
) (problems []string) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for shard := range img.Shards() {
		if !selects(shard.ID) {
			continue
		}
		calls.Go(func() {
			if err := f(shard.ID, &mu); err != nil {
				mu.Lock()
				defer mu.Unlock()
				problems = append(problems, fmt.Sprintf("the leader of shard %s does not respond: %v", shard.Name, err))
			}
		})
	}
	calls.Wait()
	slices.Sort(problems)
	return problems
}

func everyShard(image.ShardID) bool { return true }

// current returns the replica of the shard that a call addresses, once it is up to date.
func (s *Service) current(ctx context.Context, from rpc.Origin) (*rocketcore.Store, error) {
	store, ok := s.Store(from.Shard)
	if !ok {
		return nil, fault.New(fault.NotLeader, "node %d has no replica of shard %d", s.ID(), from.Shard)
	}
	return store, store.Barrier(ctx)
}

// progress is the state of a lane.
type progress struct {
	Queue   message.Queue `json:"queue"`
	Lag     int64         `json:"lag"`
	Delayed int64         `json:"delayed,omitempty"`
	// Undecided is set for a frozen queue with an open transaction or a half message.
	Undecided bool `json:"undecided,omitempty"`
	// Drained is set if the queue is frozen, and the source has all records that producers wrote to it.
	Drained    bool   `json:"drained,omitempty"`
	Lost       int64  `json:"lost,omitempty"`
	Foreign    int64  `json:"foreign,omitempty"`
	Duplicates int64  `json:"duplicates,omitempty"`
	Err        string `json:"err,omitempty"`
}

func (s *Service) serveProgress(ctx context.Context, from rpc.Origin, mirror *string) (all []progress, _ error) {
	store, err := s.current(ctx, from)
	if err != nil {
		return nil, err
	}
	for _, found := range s.lanes.Range {
		l := found.(*lane)
		if l.mirror != *mirror || l.store != store {
			continue
		}
		summary, err := store.Queues().Summary(l.queue)
		l.mu.Lock()
		g, p := l.published, progress{Queue: l.queue, Delayed: summary.Delayed, Drained: l.drained, Err: l.err}
		l.mu.Unlock()
		if err != nil || g == nil {
			continue
		}
		p.Lag = max(int64(summary.End)-g.Next, 0)
		p.Lost = g.Lost
		p.Foreign = g.Foreign
		p.Duplicates = g.Duplicates
		p.Undecided = !p.Drained && store.Mirrors().IsFrozen(l.queue) &&
			(summary.Stable < summary.End || len(store.HalfMessages().InQueue(l.queue)) > 0)
		all = append(all, p)
	}
	return all, nil
}

// gatherProgress asks the shard leaders for the state of a mirror's lanes.
func (s *Service) gatherProgress(
	ctx context.Context, img *image.Image, mirror string,
) (map[message.Queue]*progress, []string) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	all := map[message.Queue]*progress{}
	problems := eachShard(img, everyShard, func(shard image.ShardID, mu sync.Locker) error {
		some, err := s.progressCalls.Call(ctx, shard, &mirror)
		mu.Lock()
		defer mu.Unlock()
		for i := range some {
			all[some[i].Queue] = &some[i]
		}
		return err
	})
	return all, problems
}

// localGroup is a group of this cluster, with its positions in some topics.
type localGroup struct {
	Name      string     `json:"name"`
	Positions []position `json:"positions"`
	// Consuming lists the topics to which its members subscribe.
	Consuming []image.UUID `json:"consuming,omitempty"`
}

type position struct {
	Queue    message.Queue `json:"queue"`
	Offset   int64         `json:"offset"`
	Metadata []byte        `json:"metadata,omitempty"`
	LeasedBy string        `json:"leasedBy,omitempty"` // the group, if it consumes through leases
}

func (s *Service) serveGroups(ctx context.Context, from rpc.Origin, topics *[]image.UUID) (all []localGroup, _ error) {
	store, err := s.current(ctx, from)
	if err != nil {
		return nil, err
	}
	if err := store.Offsets().Flush(ctx); err != nil {
		return nil, err
	}
	img, wanted := s.Image(), map[image.UUID]bool{}
	for _, id := range *topics {
		wanted[id] = true
	}
	for _, name := range store.Offsets().GroupsWithState() {
		g := localGroup{Name: name}
		for _, c := range offsets.Positions(img, store.Offsets(), name) {
			if !wanted[image.UUID(c.Queue.Topic)] || c.Offset < 0 {
				continue
			}
			p := position{Queue: c.Queue, Offset: int64(c.Offset)}
			if c.FromLeases || c.Metadata == rocketcore.LeaseMetadata {
				p.LeasedBy = name
			} else if !offsets.IsAdded(c.Offset, c.Metadata) {
				p.Metadata = []byte(c.Metadata)
			}
			g.Positions = append(g.Positions, p)
		}
		if len(g.Positions) == 0 || route.ToolGroups[name] || img.Slot(name) != from.Shard {
			continue
		}
		members, err := s.Lag.Members(ctx, name)
		if err != nil {
			return nil, err
		}
		for subscribed := range members.Topics {
			if t, ok := img.Resolve(subscribed); ok {
				g.Consuming = append(g.Consuming, t.ID)
			}
		}
		all = append(all, g)
	}
	return all, nil
}

// gatherGroups asks the coordinators for the groups that have positions in some topics, sorted by name.
func (s *Service) gatherGroups(
	ctx context.Context, img *image.Image, topics []image.ReversedTopic,
) (all []localGroup, problems []string) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	ids := make([]image.UUID, len(topics))
	for i := range topics {
		ids[i] = topics[i].TopicID
	}
	problems = eachShard(img, everyShard, func(shard image.ShardID, mu sync.Locker) error {
		some, err := s.groupCalls.Call(ctx, shard, &ids)
		mu.Lock()
		defer mu.Unlock()
		all = append(all, some...)
		return err
	})
	slices.SortFunc(all, func(a, b localGroup) int { return strings.Compare(a.Name, b.Name) })
	return all, problems
}

func (s *Service) serveTranslations(
	ctx context.Context, from rpc.Origin, positions *[]position,
) ([]translation, error) {
	if _, err := s.current(ctx, from); err != nil {
		return nil, err
	}
	all := make([]translation, len(*positions))
	for i, p := range *positions {
		err := errNotLoaded
		if found, ok := s.lanes.Load(p.Queue); ok {
			all[i], err = found.(*lane).translate(ctx, p.Offset, p.LeasedBy)
		}
		if err != nil {
			all[i] = translation{Err: err.Error()}
		}
	}
	return all, nil
}

// translateAll asks the shard leaders to translate the positions of groups. Those of a leader that fails are missing.
func (s *Service) translateAll(
	ctx context.Context, img *image.Image, groups []localGroup,
) (map[*position]translation, []string) {
	byShard := map[image.ShardID][]*position{}
	for _, g := range groups {
		for i := range g.Positions {
			if at, ok := route.Locate(img, g.Positions[i].Queue); ok {
				byShard[at.Shard.ID] = append(byShard[at.Shard.ID], &g.Positions[i])
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all := map[*position]translation{}
	asked := func(shard image.ShardID) bool { return len(byShard[shard]) > 0 }
	problems := eachShard(img, asked, func(shard image.ShardID, mu sync.Locker) error {
		request := make([]position, len(byShard[shard]))
		for i, p := range byShard[shard] {
			request[i] = position{Queue: p.Queue, Offset: p.Offset, LeasedBy: p.LeasedBy}
		}
		some, err := s.translationCalls.Call(ctx, shard, &request)
		mu.Lock()
		defer mu.Unlock()
		for i := range min(len(some), len(request)) {
			all[byShard[shard][i]] = some[i]
		}
		return err
	})
	return all, problems
}

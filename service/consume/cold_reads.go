package consume

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/delivery"
	"github.com/duolog/duolog/service/route"
)

// A group that consumes an old backlog reads from disk and evicts the newest messages from the page cache. Cold data
// flow control (class ColdDataCgCtrService) throttles such a group. Pulls of new messages are never throttled.

const (
	// coldPeriod is the window to which the thresholds apply.
	coldPeriod = 5 * time.Second
	// coldHold is the delay of a throttled pull, which then returns one message.
	coldHold = time.Second
	// coldMemory is how long a group is listed after its last cold read.
	coldMemory = time.Minute
	// maxColdGroups limits the groups tracked per shard. Further groups count only toward the global threshold.
	maxColdGroups = 10_000
)

// coldReads counts the cold reads of one shard.
type coldReads struct {
	mu     sync.Mutex       // guards all fields
	began  time.Time        // start of the current period
	hot    message.Position // first hot position at that time
	bytes  int64
	groups map[string]ColdRead
}

// advance starts a new period if the current one has elapsed. The caller must hold mu.
func (c *coldReads) advance(now time.Time, hot func() message.Position) {
	if now.Sub(c.began).Abs() < coldPeriod {
		return
	}
	kept := map[string]ColdRead{}
	for name, g := range c.groups {
		g.Bytes = 0
		if now.Sub(time.UnixMilli(g.Last)) < coldMemory {
			kept[name] = g
		}
	}
	c.began = now
	c.hot = hot()
	c.bytes = 0
	c.groups = kept
}

// add records a group's cold read.
func (c *coldReads) add(now time.Time, group string, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += bytes
	if g, known := c.groups[group]; known || len(c.groups) < maxColdGroups {
		c.groups[group] = ColdRead{
			Bytes: g.Bytes + bytes, First: cmp.Or(g.First, now.UnixMilli()), Last: now.UnixMilli(),
		}
	}
}

// firstHot estimates the position at which the last bytes of a log begin, assuming equal entry sizes within a segment.
func firstHot(store *rocketcore.Store, bytes int64) message.Position {
	for _, s := range slices.Backward(store.Log().Segments()) {
		if s.Bytes > bytes {
			hot := float64(s.Last+1-s.First) * float64(bytes) / float64(s.Bytes)
			return message.NewPosition(uint64(s.Last+1)-uint64(hot), 0)
		}
		bytes -= s.Bytes
	}
	return 0
}

// ColdThreshold is the threshold that was set for a group on a broker.
func ColdThreshold(configs map[string]string, broker string) (int64, bool) {
	value, _ := controller.ConfigOn(configs, controller.ColdReadThreshold, broker)
	n, err := strconv.ParseInt(value, 10, 64)
	return n, err == nil
}

// readLimited is read with flow control. A pull stops when it reaches a threshold. If the threshold was already
// reached, the pull returns one message after a delay, so that a throttled group still makes progress and its clients
// log no errors.
func (p *puller) readLimited(ctx context.Context) (Pulled, error) {
	s, o := p.Service, &p.Service.env.Options().ColdReads
	if !o.Enable || route.ToolGroups[p.Group] {
		return p.read(ctx, p.Offset)
	}
	threshold, own := ColdThreshold(route.GroupConfigs(s.env.Image(), p.Group), p.at.Home().Name)
	if !own {
		threshold = o.GroupThreshold
	}
	c := s.coldOf(p.at.Shard.ID)
	c.mu.Lock()
	c.advance(s.env.Now(), func() message.Position { return firstHot(p.at.Store, o.HotBytes) })
	hot, allowed := c.hot, min(threshold-c.groups[p.Group].Bytes, o.Threshold-c.bytes)
	c.mu.Unlock()

	take, cold := p.Take, int64(0)
	p.Take = func(m *delivery.Message) bool {
		if m.Position >= hot {
			return take(m)
		}
		if cold > 0 && cold >= allowed || !take(m) {
			return false
		}
		cold += int64(max(len(m.Body), 1))
		return true
	}
	pulled, err := p.read(ctx, p.Offset)
	p.Take = take
	if err != nil || cold == 0 {
		return pulled, err
	}
	c.add(s.env.Now(), p.Group, cold)
	if allowed <= 0 {
		s.coldHeld.Inc()
		if access.Sleep(ctx, coldHold, p.Draining) {
			pulled.Waited = coldHold
		}
	}
	return pulled, nil
}

// ColdRead is a group's cold bytes in the current period, and the times of its first and last cold read, in ms.
type ColdRead struct{ Bytes, First, Last int64 }

func (s *Service) coldOf(shard image.ShardID) *coldReads {
	c, _ := s.cold.LoadOrStore(shard, &coldReads{})
	return c.(*coldReads)
}

// ColdReads returns a shard's cold reads by group, and the total bytes of the current period.
func (s *Service) ColdReads(shard image.ShardID, store *rocketcore.Store) (map[string]ColdRead, int64) {
	c := s.coldOf(shard)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(s.env.Now(), func() message.Position { return firstHot(store, s.env.Options().ColdReads.HotBytes) })
	return maps.Clone(c.groups), c.bytes
}

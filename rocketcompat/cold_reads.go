package rocketcompat

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// A group that consumes an old backlog reads from disk and evicts the newest messages from the page cache. Cold data
// flow control (class ColdDataCgCtrService) throttles such a group. Pulls of new messages are never throttled.

// ColdReadOptions limit how fast consumers pull cold data from a broker.
type ColdReadOptions struct {
	Enable bool // coldDataFlowControlEnable
	// HotBytes is the size of the tail of a shard's log that is considered hot.
	HotBytes int64
	// GroupThreshold and Threshold limit the bytes per period for each group (cgColdReadThreshold) and for all groups
	// (globalColdReadThreshold).
	GroupThreshold, Threshold int64
}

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
	groups map[string]remoting.ColdRead
}

// advance starts a new period if the current one has elapsed. The caller must hold mu.
func (c *coldReads) advance(now time.Time, store *rocketcore.Store, hotBytes int64) {
	if now.Sub(c.began).Abs() < coldPeriod {
		return
	}
	kept := map[string]remoting.ColdRead{}
	for name, g := range c.groups {
		if g.Bytes = 0; now.Sub(time.UnixMilli(g.Last)) < coldMemory {
			kept[name] = g
		}
	}
	c.began, c.hot, c.bytes, c.groups = now, firstHot(store, hotBytes), 0, kept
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

// add records a group's cold read.
func (c *coldReads) add(now time.Time, group string, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += bytes
	if g, known := c.groups[group]; known || len(c.groups) < maxColdGroups {
		c.groups[group] = remoting.ColdRead{
			Bytes: g.Bytes + bytes, First: cmp.Or(g.First, now.UnixMilli()), Last: now.UnixMilli(),
		}
	}
}

// coldThreshold is the threshold that was set for a group on a broker.
func coldThreshold(configs map[string]string, broker string) (int64, bool) {
	value, _ := controller.ConfigOn(configs, controller.ColdReadThreshold, broker)
	n, err := strconv.ParseInt(value, 10, 64)
	return n, err == nil
}

// readLimited is read with flow control. A pull stops when it reaches a threshold. If the threshold was already
// reached, the pull returns one message after a delay, so that a throttled group still makes progress and its clients
// log no errors.
func (p *puller) readLimited(ctx context.Context) (Pulled, error) {
	f, o := p.front, &p.front.options().ColdReads
	if !o.Enable || toolGroups[p.Group] {
		return p.read(ctx, p.Offset)
	}
	threshold, own := coldThreshold(groupConfigs(f.cluster.Image(), p.Group), p.shard.Name)
	if !own {
		threshold = o.GroupThreshold
	}
	c := &f.pullsOf(p.shard.ID).cold
	c.mu.Lock()
	c.advance(f.now(), p.store, o.HotBytes)
	hot, allowed := c.hot, min(threshold-c.groups[p.Group].Bytes, o.Threshold-c.bytes)
	c.mu.Unlock()

	take, cold := p.Take, int64(0)
	p.Take = func(m *Delivered) bool {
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
	if p.Take = take; err != nil || cold == 0 {
		return pulled, err
	}
	c.add(f.now(), p.Group, cold)
	if allowed <= 0 {
		f.counters.coldHeld.Inc()
		select {
		case <-time.After(coldHold):
			pulled.Waited = coldHold
		case <-p.Draining:
		case <-ctx.Done():
		}
	}
	return pulled, nil
}

// showColdReads serves GET_COLD_DATA_FLOW_CTR_INFO.
func showColdReads(r *request) *remoting.Command {
	f, img, o := r.front, r.front.cluster.Image(), r.front.options().ColdReads
	endpoint, broker := named(r)
	s, store, err := f.led(img, endpoint, broker)
	if err != nil {
		return r.failure(err)
	}
	shown := remoting.ColdReads{
		Thresholds: map[string]int64{}, GroupThreshold: o.GroupThreshold, Threshold: o.Threshold,
	}
	for g := range img.Groups() {
		if n, own := coldThreshold(g.Configs, s.Name); own {
			shown.Thresholds[g.Name] = n
		}
	}
	c := &f.pullsOf(s.ID).cold
	c.mu.Lock()
	c.advance(f.now(), store, o.HotBytes)
	shown.Groups, shown.Bytes = maps.Clone(c.groups), c.bytes
	c.mu.Unlock()
	return r.body(remoting.EncodeBody(shown), nil)
}

// setColdThresholds serves UPDATE_COLD_DATA_FLOW_CTR_CONFIG, whose body has a line GROUP=BYTES for each group.
func setColdThresholds(ctx context.Context, r *request) *remoting.Command {
	lines, err := r.settings()
	if err != nil {
		return r.failure(err)
	}
	for _, line := range lines {
		if err := r.alterColdThreshold(ctx, line.Name,
			setConfig(controller.ColdReadThreshold, *line.Value)); err != nil {
			return r.failure(err)
		}
	}
	return r.ok()
}

// removeColdThreshold serves REMOVE_COLD_DATA_FLOW_CTR_CONFIG, whose body is the name of a group.
func removeColdThreshold(ctx context.Context, r *request) *remoting.Command {
	return r.done(r.alterColdThreshold(ctx, string(r.Body),
		controller.ConfigOp{Name: controller.ColdReadThreshold, Op: controller.OpDelete}))
}

func (r *request) alterColdThreshold(ctx context.Context, group string, op controller.ConfigOp) error {
	if err := checkGroup(group); err != nil {
		return err
	}
	f := r.front
	ctx, cancel := context.WithTimeout(ctx, f.options().MetadataWait)
	defer cancel()
	if err := f.cluster.Barrier(ctx); err != nil { // the tool has just sent the same change to another node
		return err
	}
	img := f.cluster.Image()
	configs, broker := groupConfigs(img, group), f.addressedName(img, r.endpoint())
	change := controller.ConfigChange{Name: group, Ops: []controller.ConfigOp{op}}
	switch common, set := configs[op.Name]; {
	case broker == "":
		change.Ops = append(change.Ops, ownConfigs(img, configs, op.Name)...)
	case op.Op == controller.OpDelete && set: // the value applies to all brokers, and the others must keep it
		for s := range img.Shards() {
			if own := controller.OnBroker(op.Name, s.Name); s.Name == broker {
				change.Ops = append(change.Ops, controller.ConfigOp{Name: own, Op: controller.OpDelete})
			} else {
				change.Ops = append(change.Ops, setConfig(own, cmp.Or(configs[own], common)))
			}
		}
	default:
		change.Broker = broker
	}
	return controller.AlterGroup(ctx, f.cluster, change)
}

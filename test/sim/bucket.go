package sim

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/objectstore"
)

// With Profile.tiered, every topic that is not compacted keeps almost nothing on local disks, so consumers and the
// final audit read from a bucket that fails, hangs, loses responses and applies requests late.

const (
	sweepDelay = 2 * time.Second
	// outageSpan is the unit of time in which the bucket is either flaky or down.
	outageSpan = 1500 * time.Millisecond
)

// remoteOptions returns a node's settings of tiered storage.
func (w *World) remoteOptions(n *node) config.Remote {
	return config.Remote{
		Enable: w.profile.tiered, Store: w.storeOf(n), ObjectBytes: 16 << 10, Timeout: 700 * time.Millisecond,
		Interval: 100 * time.Millisecond, DeleteDelay: sweepDelay, ScrubInterval: 8 * time.Second,
	}
}

// tierSettings returns the configs of a topic that can be tiered.
func (w *World) tierSettings() [][2]string {
	if !w.profile.tiered {
		return nil
	}
	return [][2]string{{"remote.storage.enable", "true"}, {"local.retention.ms", "50"}}
}

// breakBucket makes the bucket unreliable until calm.
func (w *World) breakBucket() {
	if w.profile.tiered {
		w.spawnPending(w.rotFilters)
	}
	rng := rand.New(rand.NewPCG(w.seed, 77))
	w.bucket.Inject(func(operation, name string) objectstore.Behavior {
		if span := uint64(time.Since(w.start) / outageSpan); rand.NewPCG(w.seed, span).Uint64()%5 == 0 {
			return objectstore.Behavior{Hang: true}
		}
		b := objectstore.Behavior{Delay: time.Duration(rng.Int64N(int64(60 * time.Millisecond)))}
		switch rng.IntN(20) {
		case 0:
			b.Fail = true
		case 1:
			b.Hang = true
		case 2:
			b.LoseResponse = true
		case 3:
			b.Late = true
		case 4: // long enough for a leader change
			b.Delay *= 10
		case 5, 6:
			b.Vanish = operation == "put" && strings.HasPrefix(name, "data/")
		case 7, 8:
			b.Rot = operation == "put" && strings.HasPrefix(name, "data/")
		}
		return b
	})
}

// auditBucket checks that the bucket was used, and that it ends with exactly the objects that the shards name.
func (w *World) auditBucket() {
	if !w.profile.tiered {
		return
	}
	w.bucket.Land()
	if strays := dataObjects(&w.wrongBucket); len(strays) > 0 {
		w.violate("the wrong store has objects: %v", strays)
	}
	if !w.auditErasure() {
		return
	}
	if losses := w.reportedLosses(); len(losses) > 0 {
		w.violate("records were lost although a good copy existed: %s", losses[0])
	}
	deadline := time.Now().Add(w.profile.recoveryTimeout)
	for w.sleep(sweepDelay) {
		stored := dataObjects(&w.bucket)
		named, err := w.tieredObjects()
		if err == nil && len(named) > 0 && slices.Equal(stored, slices.Sorted(maps.Keys(named))) {
			w.event("the bucket has %d objects after %d uploads and %d downloads", len(stored),
				w.bucket.Requests("put"), w.bucket.Requests("get"))
			w.auditLoss(stored[int(w.seed%uint64(len(stored)))])
			return
		}
		if time.Now().After(deadline) {
			w.violate("the bucket has %d objects, and the shards name %d: %v", len(stored), len(named), err)
			return
		}
	}
}

// tieredObjects asks the nodes in turn for the objects that the shards name.
func (w *World) tieredObjects() (named map[string]bool, err error) {
	err = errors.New("no node serves")
	for _, n := range w.nodes() {
		if p := n.running(); err != nil && p != nil && p.broker.Load() != nil {
			named, err = p.broker.Load().TieredObjects(w.ctx)
		}
	}
	return named, err
}

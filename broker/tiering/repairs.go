package tiering

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A sweep also compares in the other direction: it has the shards verify the needed objects that the store lacks, and
// rewrite those that hold deleted records. Only the collector can tell the latter, because shards share objects after
// a partition has moved.

const (
	// lastingSweeps is the number of sweeps for which an object that will not expire soon waits for its rewrite, so
	// that one rewrite covers a series of deletions.
	lastingSweeps = 3
	// comparedObjects limits the missing objects that a sweep looks for in the stores of other nodes.
	comparedObjects = 8
)

// Repairs is a request to a shard's leader; see rocketcore.Tiers.RepairObjects.
type Repairs struct {
	Suspects []string `json:"suspects,omitempty"`
	Wasteful []string `json:"wasteful,omitempty"`
}

// Pending is the size of the deleted records that are still in the store, by what they wait for.
type Pending struct {
	Rewrite int64 // they share objects with retained records
	Sweep   int64 // their objects are unused
	Held    int64 // a backup or a restored cluster needs their objects
	History int64 // their objects belong to the cluster that this one was restored from
	// Overdue is the time by which the oldest rewrite has exceeded SweepOptions.EraseDelay.
	Overdue time.Duration
}

// historyOf returns the history of a data object.
func historyOf(name string) string {
	history, _, _ := strings.Cut(strings.TrimPrefix(name, "data/"), "/")
	return history
}

// planRepairs returns the requests to the shards, and the needed objects that are missing. It adds to pending. swept
// lists the histories whose objects the collector may delete.
func (c *Collector) planRepairs(
	needed map[string]*need, swept []string, o SweepOptions, pending *Pending,
) (repairs map[int32]*Repairs, missing []string) {
	repairs = map[int32]*Repairs{}
	wasteful := map[string]time.Time{}
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		n := needed[name]
		suspect, rewrite := len(n.shards) > 0 && n.listed <= n.Bytes, false
		switch dead := n.Bytes - n.Live; {
		case suspect:
			missing = append(missing, name)
		case dead <= 0:
		case !slices.Contains(swept, historyOf(name)):
			pending.History += dead
		default:
			pending.Rewrite += dead
			wasteful[name] = c.wastefulSince(name, o)
			if o.EraseDelay > 0 {
				pending.Overdue = max(pending.Overdue, o.Now.Sub(wasteful[name])-o.EraseDelay)
				rewrite = c.rewriteDue(n, wasteful[name], o)
			}
		}
		for _, shard := range n.shards {
			r := repairs[shard]
			if r == nil {
				r = &Repairs{}
				repairs[shard] = r
			}
			if suspect && len(r.Suspects) < pageNames {
				r.Suspects = append(r.Suspects, name)
			}
			if rewrite && len(r.Wasteful) < pageNames {
				r.Wasteful = append(r.Wasteful, name)
			}
		}
	}
	c.wasteful = wasteful
	return repairs, missing
}

// wastefulSince returns the time from which an object's deleted records count. A new collector cannot know it, and
// assumes that their rewrite is due, so that restarts do not postpone it.
func (c *Collector) wastefulSince(name string, o SweepOptions) time.Time {
	if c.wasteful == nil {
		return o.Now.Add(-o.EraseDelay / 2)
	}
	if since, known := c.wasteful[name]; known {
		return since
	}
	return o.Now
}

// rewriteDue lets an object that may expire by itself wait for half of the erasure delay.
func (c *Collector) rewriteDue(n *need, since time.Time, o SweepOptions) bool {
	wait := o.EraseDelay / 2
	if n.Expires > since.Add(wait).UnixMilli() {
		wait = min(wait, lastingSweeps*c.Delay)
	}
	return o.Now.Sub(since) >= wait
}

// repair sends the requests. A shard that fails does not keep the others from theirs.
func (c *Collector) repair(ctx context.Context, repairs map[int32]*Repairs) (failed error) {
	for _, shard := range slices.Sorted(maps.Keys(repairs)) {
		if r := repairs[shard]; len(r.Suspects)+len(r.Wasteful) > 0 {
			if err := c.Cluster.Repair(ctx, shard, r); err != nil {
				failed = cmp.Or(failed, fmt.Errorf("request repairs from shard %d: %w", shard, err))
			}
		}
	}
	return failed
}

// findSplit returns an error if another node's store has one of the objects that are missing from this node's.
func (c *Collector) findSplit(ctx context.Context, missing []string) error {
	for i := 0; i < len(missing); i += (len(missing) + comparedObjects - 1) / comparedObjects {
		nodes := c.Cluster.NodesWith(ctx, missing[i])
		if len(nodes) == 0 {
			continue
		}
		if exists, err := Exists(ctx, c.Store, missing[i]); err == nil && !exists {
			return fmt.Errorf("the data is split between stores: this node's store lacks %d needed objects, and "+
				"that of node %d has %s; copy the objects under data/ into the cluster's store, and give all nodes "+
				"its URL", len(missing), nodes[0], missing[i])
		}
	}
	return nil
}

package tiering

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// Collector deletes the objects that no shard names and no hold or claim lists, and requests repairs. It keeps no
// durable state, and several may run at once. It is not safe for concurrent use.
type Collector struct {
	Store   objectstore.Store
	Cluster Cluster
	// Histories is the cluster's own history, followed by those that it was restored from.
	Histories []string
	// Delay is the interval between sweeps. An object is deleted once it has been unused for that long, so that
	// running reads and backups finish first.
	Delay time.Duration

	unused map[string]*unusedObject
	beats  map[string]observedBeat // of other clusters, by object
	// wasteful holds the times since which needed objects have held deleted records. It is nil before the first sweep.
	wasteful map[string]time.Time
	claimed  time.Time // of the last renewal
}

type unusedObject struct {
	since time.Time
	hold  string // a hold that lists the object, or ""
}

// heartbeat shows that a cluster that reads a history is running.
type heartbeat struct {
	IntervalMs int64  `json:"interval_ms"`
	Nonce      string `json:"nonce"`
}

type observedBeat struct {
	heartbeat
	since time.Time
}

// missedBeats is the number of intervals without a new heartbeat after which a cluster counts as stopped.
const missedBeats = 6

// SweepOptions are the inputs of a sweep that can change.
type SweepOptions struct {
	Now      time.Time // by the cluster's clock, for the expiry of holds
	Schedule Schedule
	// Sole indicates that an operator has declared the clusters of the earlier histories gone.
	Sole bool
	// ReadOnly limits the sweep to comparing.
	ReadOnly bool
	// EraseDelay is the time within which deleted records must leave objects that are still needed. If it is not
	// positive, they stay.
	EraseDelay time.Duration
	// ClaimFor is how long the cluster's claims stay valid. If it is 0, the cluster writes none.
	ClaimFor time.Duration
}

// Swept is the result of a sweep.
type Swept struct {
	Objects, Bytes int64 // that remain in the swept histories
	Deleted        int64
	// Inherited lists the earlier histories that were swept, and InUse those that another cluster may still use.
	Inherited, InUse []string
	Pending          Pending
	// Split is set if needed objects were found in the store of another node only.
	Split error
}

// Beat writes the cluster's heartbeats. Sweep also does.
func (c *Collector) Beat(ctx context.Context) error {
	data, err := json.Marshal(heartbeat{c.Delay.Milliseconds(), rand.Text()})
	for i := 0; i < len(c.Histories) && err == nil; i++ {
		err = c.Store.Put(ctx, usersPrefix(c.Histories[i])+c.Histories[0], data)
	}
	return err
}

// Sweep compares the store with the objects that the shards need. It deletes those that an earlier sweep, at least
// Delay ago, also found unused, and requests the repair of those that are missing or hold deleted records.
func (c *Collector) Sweep(ctx context.Context, o SweepOptions) (swept Swept, err error) {
	if !o.ReadOnly {
		if err := c.Beat(ctx); err != nil {
			return swept, err
		}
	}
	if swept.Inherited, swept.InUse, err = c.inherit(ctx, o.Sole && !o.ReadOnly); err != nil {
		return swept, err
	}
	histories, began := append([]string{c.Histories[0]}, swept.Inherited...), time.Now()
	needed, err := survey(ctx, c.Cluster)
	if err != nil {
		return swept, err
	}
	due, err := c.list(ctx, histories, needed, began, &swept)
	if err != nil {
		return swept, err
	}
	repairs, missing := c.planRepairs(needed, histories, o, &swept.Pending)
	swept.Split = c.findSplit(ctx, missing)
	err = c.repair(ctx, repairs)
	if o.ReadOnly {
		return swept, err
	}
	err = errors.Join(err, c.renewClaims(ctx, needed, o), c.deleteUnused(ctx, histories, due, o, &swept))
	return swept, err
}

// list records the sizes of the needed objects, and returns the objects of the swept histories that are due for
// deletion. began is the time before the shards were asked.
func (c *Collector) list(
	ctx context.Context, histories []string, needed map[string]*need, began time.Time, swept *Swept,
) (due map[string]int64, err error) {
	used := map[string]bool{}
	for name := range needed {
		used[historyOf(name)] = true
	}
	unused, due := map[string]*unusedObject{}, map[string]int64{}
	for _, history := range c.Histories {
		own := slices.Contains(histories, history)
		if !own && !used[history] {
			continue
		}
		if err := objectstore.Walk(ctx, c.Store, dataPrefix(history), func(object objectstore.Object) error {
			if own {
				swept.Objects, swept.Bytes = swept.Objects+1, swept.Bytes+object.Bytes
			}
			if n := needed[object.Name]; n != nil {
				n.listed = object.Bytes
				return nil
			}
			if !own {
				return nil
			}
			// An object that is new to this sweep may have been uploaded after the shards were asked.
			u := c.unused[object.Name]
			if u == nil {
				u = &unusedObject{since: time.Now()}
			} else if began.Sub(u.since) >= c.Delay {
				due[object.Name] = object.Bytes
			}
			unused[object.Name] = u
			swept.Pending.Sweep += object.Bytes
			return nil
		}); err != nil {
			return nil, err
		}
	}
	c.unused = unused
	return due, nil
}

// deleteUnused deletes the due objects that no hold or claim lists.
func (c *Collector) deleteUnused(
	ctx context.Context, histories []string, due map[string]int64, o SweepOptions, swept *Swept,
) error {
	dueBytes := sum(due)
	expired, err := c.dropHeld(ctx, histories, due, o)
	if err != nil {
		return err
	}
	claims, err := c.dropClaimed(ctx, histories, due, o.Now)
	if err != nil {
		return err
	}
	names := slices.Concat(slices.Sorted(maps.Keys(due)), expired, claims)
	if err := objectstore.DeleteAll(ctx, c.Store, names); err != nil {
		return err
	}
	deletedBytes := sum(due)
	swept.Deleted = int64(len(due))
	swept.Objects -= swept.Deleted
	swept.Bytes -= deletedBytes
	swept.Pending.Sweep -= dueBytes
	swept.Pending.Held = dueBytes - deletedBytes
	return nil
}

func sum(sizes map[string]int64) (total int64) {
	for _, bytes := range sizes {
		total += bytes
	}
	return total
}

// dropHeld removes the objects that a hold lists from due, and returns the expired holds.
func (c *Collector) dropHeld(
	ctx context.Context, histories []string, due map[string]int64, o SweepOptions,
) (expired []string, err error) {
	var holds []objectstore.Object // newest first
	valid := map[string]bool{}
	for i, history := range histories {
		schedule := o.Schedule
		schedule.Enabled = schedule.Enabled && i == 0
		current, past, err := listHolds(ctx, c.Store, history, schedule, o.Now)
		if err != nil {
			return nil, err
		}
		holds = append(holds, current...)
		expired = append(expired, past...)
	}
	for _, hold := range holds {
		valid[hold.Name] = true
	}
	maps.DeleteFunc(due, func(name string, _ int64) bool { return valid[c.unused[name].hold] })
	for i := 0; i < len(holds) && len(due) > 0 && err == nil; i++ {
		err = eachHeld(ctx, c.Store, holds[i], func(name string) {
			if _, ok := due[name]; ok {
				c.unused[name].hold = holds[i].Name
				delete(due, name)
			}
		})
	}
	return expired, err
}

// inherit divides the earlier histories into those whose other users have all stopped, and the rest. Without an
// operator's declaration, it returns neither.
func (c *Collector) inherit(ctx context.Context, sole bool) (inherited, inUse []string, err error) {
	if !sole {
		c.beats = nil
		return nil, nil, nil
	}
	beats := map[string]observedBeat{}
	for _, history := range c.Histories[1:] {
		users, err := objectstore.All(ctx, c.Store, usersPrefix(history))
		if err != nil {
			return nil, nil, err
		}
		running := false
		for _, user := range users {
			if path.Base(user.Name) == c.Histories[0] || path.Ext(user.Name) != "" {
				continue
			}
			now := observedBeat{since: time.Now()}
			data, err := objectstore.Read(ctx, c.Store, user, 4<<10)
			if err == nil {
				err = json.Unmarshal(data, &now.heartbeat)
			}
			if err != nil {
				return nil, nil, fmt.Errorf("heartbeat %s: %w", user.Name, err)
			}
			if last := c.beats[user.Name]; last.heartbeat == now.heartbeat {
				now = last
			}
			beats[user.Name] = now
			running = running || time.Since(now.since).Milliseconds() < missedBeats*now.IntervalMs
		}
		if running {
			inUse = append(inUse, history)
		} else {
			inherited = append(inherited, history)
		}
	}
	c.beats = beats
	return inherited, inUse, nil
}

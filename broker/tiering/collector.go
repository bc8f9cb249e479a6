package tiering

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// Collector deletes the objects that no shard names and no hold lists. It keeps no durable state, and several may run
// at once. It is not safe for concurrent use.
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
	Now time.Time // by the cluster's clock, for the expiry of holds
	// KeepNewestHold keeps the cluster's last hold beyond its expiry, like the last scheduled backup.
	KeepNewestHold bool
	// Sole indicates that an operator has declared the clusters of the earlier histories gone.
	Sole bool
}

// Swept is the result of a sweep.
type Swept struct {
	Objects, Bytes int64 // that remain in the swept histories
	Deleted        int64
	// Inherited lists the earlier histories that were swept, and InUse those that another cluster may still use.
	Inherited, InUse []string
}

// Beat writes the cluster's heartbeats. Sweep also does.
func (c *Collector) Beat(ctx context.Context) error {
	data, err := json.Marshal(heartbeat{c.Delay.Milliseconds(), rand.Text()})
	for i := 0; i < len(c.Histories) && err == nil; i++ {
		err = c.Store.Put(ctx, usersPrefix(c.Histories[i])+c.Histories[0], data)
	}
	return err
}

// Sweep lists the objects and deletes those that an earlier sweep, at least Delay ago, also found unused.
func (c *Collector) Sweep(ctx context.Context, o SweepOptions) (swept Swept, err error) {
	if err := c.Beat(ctx); err != nil {
		return swept, err
	}
	if swept.Inherited, swept.InUse, err = c.inherit(ctx, o.Sole); err != nil {
		return swept, err
	}
	histories, began := append([]string{c.Histories[0]}, swept.Inherited...), time.Now()
	named, err := Named(ctx, c.Cluster)
	if err != nil {
		return swept, err
	}
	unused, due := map[string]*unusedObject{}, map[string]int64{}
	for _, history := range histories {
		if err := objectstore.Walk(ctx, c.Store, dataPrefix(history), func(object objectstore.Object) error {
			swept.Objects, swept.Bytes = swept.Objects+1, swept.Bytes+object.Bytes
			if named[object.Name] {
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
			return nil
		}); err != nil {
			return swept, err
		}
	}
	c.unused = unused
	expired, err := c.dropHeld(ctx, histories, due, o)
	if err == nil {
		err = objectstore.DeleteAll(ctx, c.Store, append(slices.Sorted(maps.Keys(due)), expired...))
	}
	if err != nil {
		return swept, err
	}
	for _, bytes := range due {
		swept.Objects, swept.Bytes, swept.Deleted = swept.Objects-1, swept.Bytes-bytes, swept.Deleted+1
	}
	return swept, nil
}

// dropHeld removes the objects that a hold lists from due, and returns the expired holds.
func (c *Collector) dropHeld(
	ctx context.Context, histories []string, due map[string]int64, o SweepOptions,
) (expired []string, err error) {
	var holds []objectstore.Object // newest first
	valid := map[string]bool{}
	for i, history := range histories {
		all, err := objectstore.All(ctx, c.Store, holdPrefix(history))
		if err != nil {
			return nil, err
		}
		keep := i == 0 && o.KeepNewestHold
		for _, hold := range slices.Backward(all) {
			switch expiry := holdExpiry(hold.Name); {
			case expiry.UnixMilli() == 0: // it may be a write in progress
			case keep || expiry.After(o.Now):
				holds, valid[hold.Name], keep = append(holds, hold), true, false
			default:
				expired = append(expired, hold.Name)
			}
		}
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

package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/rocketcore/records"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

// A partition takes some records to another shard; see records.Attached. They do not change while it is handed over,
// and operations that were addressed to the former shard follow it.

func (q Queue) text() []byte { return records.QueueText(message.Queue(q)) }

// awaitRound returns when the current round, which may have begun before a seal, has ended.
func (l *shardLeader) awaitRound(ctx context.Context) error {
	begun := make(chan struct{})
	l.post(func(*round) { close(begun) })
	select {
	case <-begun:
		return nil
	case <-l.ctx.Done():
		return rocketcore.ErrNotLeader
	case <-ctx.Done():
		return ctx.Err()
	}
}

// followMoves notes the partitions that are moving, and indexes the records again if one has arrived or left.
func (r *round) followMoves() {
	var completed uint64
	r.moving, completed = r.store.Moves().Active()
	if completed == r.completedMoves && r.startsMerged {
		return
	}
	// States fails only if its callback does.
	if completed != r.completedMoves {
		r.retained = retainedIndex{}
		r.owned = map[string]Owner{}
		r.members = map[string]int{}
		_ = r.store.Records().Each(records.MQTT, func(key string, value []byte) error {
			_ = r.loadRetained(key, value)
			_ = r.loadOwned(key) // load has logged the invalid ones
			return nil
		})
	}
	r.completedMoves, r.startsMerged = completed, true
	_ = r.store.Records().Each(records.MQTTStart, func(key string, value []byte) error {
		var at Position
		_, group, _ := strings.Cut(key[len(records.MQTTStart):], "/")
		if json.Unmarshal(value, &at) == nil && r.members[group] > 0 {
			r.addStarts(group, Positions{at})
		}
		r.delete(key)
		r.split()
		return nil
	})
}

func (r *round) isMoving(q Queue) bool {
	return r.moving[message.Queue(q)].Phase != rocketcore.NotMoving
}

// shardWide reports whether the operation may delete records of any partition of its shard.
func (o *Op) shardWide() bool { return o.Kind == Release || o.Kind == Unretain || o.Kind == Leave }

// admitShardWide prepares such an operation. It has to wait during a handover, and must be repeated on the shards to
// which partitions have moved since its sender chose this one.
func (r *round) admitShardWide(op *Op, result *Result) bool {
	for _, m := range r.moving {
		if m.InHandover() {
			result.Status = retry
			return false
		}
	}
	img := r.svc.Image()
	for t := range img.TopicsWithMoves() {
		for _, d := range t.Departures {
			if d.From == r.shard && d.Version >= op.Since && !slices.Contains(result.Follow, d.To) {
				result.Follow, result.Since = append(result.Follow, d.To), img.Version()
			}
		}
	}
	return true
}

// unavailable returns the result of a Locate that needs a partition which the shard does not serve, or false if it
// serves the partition or that was deleted.
func (r *round) unavailable(q Queue) (Result, bool) {
	if _, err := r.store.Bounds(message.Queue(q)); err == nil && !r.isMoving(q) {
		return Result{}, false
	}
	at, exists := route.Locate(r.svc.Image(), message.Queue(q))
	if exists && at.Shard.ID != r.shard {
		return failure(fault.New(fault.NotLeader, "the partition has moved to another shard")), true
	}
	return Result{Status: retry}, exists
}

// Moved reports whether a Locate must be divided among the shards again, because a partition has moved.
func (r *Result) Moved() bool { return r.Status == Failed && r.Kind == fault.NotLeader }

// follow repeats a completed operation on each shard of result.Follow, and then finishes it.
func (c *Cluster) follow(call *Call, result *Result) {
	if len(result.Follow) == 0 {
		call.finish(result)
		return
	}
	next, rest := &Call{Op: call.Op, Broken: call.Broken}, *result
	next.Since, rest.Follow = result.Since, result.Follow[1:]
	next.Done = func(r *Result) {
		rest.Deleted = rest.Deleted || r.Deleted
		if r.Status != OK {
			call.finish(r)
			return
		}
		c.follow(call, &rest)
	}
	c.Submit(result.Follow[0], next)
}

// linkForPublish returns the link for a publish while partitions are moving. That is the link to a former shard as long
// as it may hold earlier publishes, which this one must not overtake. The caller holds diverting.
func (c *Cluster) linkForPublish(shard image.ShardID, q Queue) *link {
	at, ok := route.Locate(c.svc.Image(), message.Queue(q))
	if !ok {
		return c.linkTo(shard)
	}
	for _, d := range at.Topic.Departures {
		if d.Partition != q.Number {
			continue
		}
		if former := c.linkTo(d.From); former.busySince(d.Version) {
			return former
		}
	}
	return c.linkTo(at.Shard.ID)
}

// busySince reports whether the link has calls, and has not diverted them with newer metadata than a version.
func (l *link) busySince(version uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sending && l.diverted <= version
}

// divert passes the queued publishes of partitions that have moved to the links of their shards. No request of the link
// is in flight.
func (l *link) divert() {
	c := l.cluster
	if !c.svc.Image().HasMoves() {
		return
	}
	c.diverting.Lock()
	defer c.diverting.Unlock()
	img := c.svc.Image()
	var calls []*Call
	var shards []image.ShardID
	l.mu.Lock()
	l.diverted = img.Version()
	l.queue = slices.DeleteFunc(l.queue, func(call *Call) bool {
		at, ok := route.Locate(img, message.Queue(call.Queue))
		if ok = ok && call.Kind == Publish && at.Shard.ID != l.shard; ok {
			calls, shards = append(calls, call), append(shards, at.Shard.ID)
		}
		return ok
	})
	l.mu.Unlock()
	for i, call := range calls {
		c.linkTo(shards[i]).enqueue(call)
	}
}

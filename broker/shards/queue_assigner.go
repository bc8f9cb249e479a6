package shards

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// An assigner opens the queues that the image assigns to each shard, and deletes the queues that the image has dropped.
//
// Only a shard's leader can do this. Followers track the progress, so that the next leader knows the remaining work.
// The cost of a metadata change is proportional to the number of created, changed and deleted topics.
type assigner struct {
	shards *Set

	work  sync.Mutex              // held during reconcile
	noted *image.Image            // guarded by work; the last image merged into tasks
	tasks map[image.ShardID]*task // guarded by work

	mu      sync.Mutex
	version uint64           // guarded by mu; the latest image version that all local shards have applied
	moved   notify.Broadcast // signals that version increased
}

func newAssigner(s *Set) *assigner {
	return &assigner{shards: s, noted: new(image.Image), tasks: map[image.ShardID]*task{}}
}

// task lists the queues that a shard must open and delete.
type task struct {
	store *rocketcore.Store
	// term is this replica's leader term at the last full comparison of queues, or 0.
	term       uint64
	open, gone []message.Queue
}

// reconcile brings the open shards in sync with img. It returns false without an error if shards led by other nodes
// still have pending work.
func (a *assigner) reconcile(ctx context.Context, img *image.Image) (inSync bool, err error) {
	a.work.Lock()
	defer a.work.Unlock()
	a.addChanges(img)
	inSync = true
	var working sync.WaitGroup
	errs := make([]error, len(a.tasks))
	left, awaited := make([]bool, len(a.tasks)), make([]bool, len(a.tasks))
	i := 0
	for id, t := range a.tasks {
		at := i
		i++
		working.Go(func() {
			if err := a.perform(ctx, t, img, id); err != nil {
				errs[at] = fmt.Errorf("shard %d: %w", id, err)
			}
			left[at] = len(t.open)+len(t.gone) > 0
			awaited[at] = left[at] && !a.lags(img, id)
		})
	}
	working.Wait()
	if err := errors.Join(errs...); err != nil {
		return false, err
	}
	if !slices.Contains(awaited, true) {
		a.reached(img.Version())
	}
	return !slices.Contains(left, true), nil
}

// lags reports whether this node's replica of a shard is out of sync. Requests do not wait for its queues, as they do
// not on a node without a replica: copying the shard may take hours, and the replica serves no client until then.
func (a *assigner) lags(img *image.Image, id image.ShardID) bool {
	shard, ok := img.Shard(id)
	if !ok {
		return false
	}
	replica, ours := shard.ReplicaOn(a.shards.id())
	return ours && shard.Lags(replica)
}

// addChanges adds the changes in img to the shards' tasks.
func (a *assigner) addChanges(img *image.Image) {
	at := func(id image.ShardID) *task {
		if t := a.tasks[id]; t != nil {
			return t
		}
		return new(task) // the shard has no local replica
	}
	for before, topic := range img.TopicChanges(a.noted) {
		if topic == nil {
			for number, home := range before.Queues {
				t := at(home.Shard)
				t.gone = append(t.gone, queue(before, number))
			}
			continue
		}
		// A move brings its own queue, but a partition of the offsets topic leaves a retired shard without one.
		for number, home := range topic.Queues {
			if before == nil || number >= len(before.Queues) || before.Queues[number].Shard != home.Shard {
				t := at(home.Shard)
				t.open = append(t.open, queue(topic, number))
			}
		}
	}
	a.noted = img
	open := a.shards.Stores()
	maps.DeleteFunc(a.tasks, func(id image.ShardID, t *task) bool { return open[id] != t.store })
	for id, store := range open {
		if a.tasks[id] == nil {
			t := &task{store: store}
			t.compare(img, id)
			a.tasks[id] = t
		}
	}
}

// compare rebuilds the task from all queues that the shard has or should have. It finds work left unfinished before a
// restart or by a previous leader.
func (t *task) compare(img *image.Image, id image.ShardID) {
	held := map[message.Queue]bool{}
	t.open, t.gone = nil, nil
	for _, q := range t.store.Queues().List() {
		held[q] = true
		if !belongs(img, id, q) {
			t.gone = append(t.gone, q)
		}
	}
	for topic := range img.Topics() {
		for _, number := range topic.OnShard(id) {
			if q := queue(topic, int(number)); !held[q] {
				t.open = append(t.open, q)
			}
		}
	}
}

// belongs reports whether an image assigns a queue to a shard.
func belongs(img *image.Image, id image.ShardID, q message.Queue) bool {
	topic, ok := img.TopicByID(image.UUID(q.Topic))
	return ok && int(q.Number) < len(topic.Queues) && topic.Queues[q.Number].Shard == id
}

// perform executes the task if this replica leads the shard. On a follower it removes the work that the leader has
// completed.
func (a *assigner) perform(ctx context.Context, t *task, img *image.Image, id image.ShardID) error {
	term, leads := t.store.Leadership()
	if leads && term != t.term {
		t.compare(img, id)
		t.term = term
	}
	t.open = slices.DeleteFunc(t.open, func(q message.Queue) bool {
		return !belongs(img, id, q) // deleted or moved before it was opened
	})
	t.gone = slices.DeleteFunc(t.gone, func(q message.Queue) bool {
		return t.store.Moves().Of(q).Phase != rocketcore.NotMoving // package move deletes it
	})
	if len(t.open)+len(t.gone) == 0 {
		return nil
	}
	if leads {
		err := a.apply(ctx, t, id)
		if !errors.Is(err, rocketcore.ErrNotLeader) {
			return err
		}
	}
	t.term = 0
	missing := func(q message.Queue) bool {
		_, err := t.store.Bounds(q)
		return err != nil
	}
	t.gone = slices.DeleteFunc(t.gone, missing)
	t.open = slices.DeleteFunc(t.open, func(q message.Queue) bool { return !missing(q) })
	return nil
}

// batch limits the number of queues in one command.
const batch = 10_000

// assignTimeout limits the wait for a shard command, because the shard may have lost its quorum.
const assignTimeout = 5 * time.Second

func (a *assigner) apply(ctx context.Context, t *task, id image.ShardID) error {
	ctx, cancel := context.WithTimeout(ctx, assignTimeout)
	defer cancel()
	for len(t.open) > 0 {
		n := min(len(t.open), batch)
		if err := a.openQueues(ctx, t.store, t.open[:n]); err != nil {
			return fmt.Errorf("opening queues: %w", err)
		}
		t.open = t.open[n:]
	}
	if len(t.gone) == 0 || !a.confirm(ctx, t, id) {
		return nil
	}
	for len(t.gone) > 0 {
		n := min(len(t.gone), batch)
		if err := t.store.Queues().Delete(ctx, t.gone[:n]); err != nil {
			return fmt.Errorf("deleting queues: %w", err)
		}
		t.gone = t.gone[n:]
	}
	t.gone, t.open = nil, nil
	return nil
}

// confirm keeps in t.gone only the queues that the cluster has really deleted. A new leader may have older metadata
// than its predecessor, which may have accepted records for a topic that the new leader does not know yet. Nothing is
// deleted while the metadata quorum is unreachable.
func (a *assigner) confirm(ctx context.Context, t *task, id image.ShardID) bool {
	meta := a.shards.meta
	if meta.Barrier(ctx) != nil {
		return false
	}
	img := meta.Image()
	t.gone = slices.DeleteFunc(t.gone, func(q message.Queue) bool { return belongs(img, id, q) })
	return true
}

func queue(t *image.Topic, number int) message.Queue {
	return message.Queue{Topic: message.TopicID(t.ID), Number: int32(number)}
}

func (a *assigner) reached(version uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if version > a.version {
		a.version = version
		a.moved.Notify()
	}
}

// awaitVersion waits until the queues of an image version, or of a newer one, are open.
func (a *assigner) awaitVersion(ctx context.Context, version uint64) error {
	for {
		moved := a.moved.Next()
		a.mu.Lock()
		reached := a.version
		a.mu.Unlock()
		if reached >= version {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("waiting for the queues to open: %w", ctx.Err())
		}
	}
}

// openQueues opens queues in a shard. Those of mirrored topics are read-only from the start, so that no client writes
// to them before their copier does.
func (a *assigner) openQueues(ctx context.Context, store *rocketcore.Store, queues []message.Queue) error {
	img := a.shards.meta.Image()
	var mirrored []message.Queue
	for _, q := range queues {
		if topic, ok := img.TopicByID(image.UUID(q.Topic)); ok {
			if m, ok := img.MirrorOf(topic); ok && m.ReadOnly() && m.Partition(q.Number) != nil {
				mirrored = append(mirrored, q)
			}
		}
	}
	if _, err := store.Mirrors().Begin(ctx, mirror.Generation, mirrored); err != nil {
		return err
	}
	return store.Queues().Open(ctx, queues)
}

// AwaitQueues waits until the queues of an image version, or of a newer one, are open.
func (s *Set) AwaitQueues(ctx context.Context, version uint64) error {
	return s.assign.awaitVersion(ctx, version)
}

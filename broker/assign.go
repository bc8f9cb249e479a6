package broker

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
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

// An assigner opens in each shard the queues that the image puts there, and deletes those that it no longer has.
//
// Only a shard's leader can do that. The other replicas watch until it is done, so that whoever of them leads next knows what
// is left to do. A change costs work for the topics that are new, changed or gone, and none for the others.
type assigner struct {
	shards *shards

	work  sync.Mutex              // held during reconcile
	noted *image.Image            // guarded by work; what was taken into the tasks
	tasks map[image.ShardID]*task // guarded by work

	mu      sync.Mutex
	version uint64           // guarded by mu; of the newest image that all shards here are in step with
	moved   notify.Broadcast // version has risen
}

func newAssigner(s *shards) *assigner {
	return &assigner{shards: s, noted: new(image.Image), tasks: map[image.ShardID]*task{}}
}

// task is what the queues of a shard lack, and what they have too much.
type task struct {
	store *rocketcore.Store
	// term is the leadership of this replica under which all queues were compared last; 0: none.
	term       uint64
	open, gone []message.Queue
}

// reconcile brings the open shards in step with img. False without an error says that other nodes, who lead them, have not
// done their part yet.
func (a *assigner) reconcile(ctx context.Context, img *image.Image) (inStep bool, err error) {
	a.work.Lock()
	defer a.work.Unlock()
	a.note(img)
	inStep = true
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

// lags reports whether this node's replica of a shard is out of sync. Requests do not wait for its queues, as they do not
// on a node without a replica: copying the shard may take hours, and the replica serves no client until then.
func (a *assigner) lags(img *image.Image, id image.ShardID) bool {
	shard, ok := img.Shard(id)
	if !ok {
		return false
	}
	replica, ours := shard.ReplicaOn(a.shards.b.id())
	return ours && shard.Lags(replica)
}

// note takes what img changes into the shards' tasks.
func (a *assigner) note(img *image.Image) {
	at := func(id image.ShardID) *task {
		if t := a.tasks[id]; t != nil {
			return t
		}
		return new(task) // another node's business
	}
	for before, topic := range img.TopicChanges(a.noted) {
		if topic == nil {
			for number, home := range before.Queues {
				t := at(home.Shard)
				t.gone = append(t.gone, queue(before, number))
			}
			continue
		}
		had := 0
		if before != nil {
			had = len(before.Queues)
		}
		for number := had; number < len(topic.Queues); number++ {
			t := at(topic.Queues[number].Shard)
			t.open = append(t.open, queue(topic, number))
		}
	}
	a.noted = img
	open := *a.shards.open.Load()
	maps.DeleteFunc(a.tasks, func(id image.ShardID, t *task) bool { return open[id] != t.store })
	for id, store := range open {
		if a.tasks[id] == nil {
			t := &task{store: store}
			t.compare(img, id)
			a.tasks[id] = t
		}
	}
}

// compare begins the task anew, with every queue that the shard has or should have. It finds what an earlier life, or an
// earlier leader, left undone.
func (t *task) compare(img *image.Image, id image.ShardID) {
	held := map[message.Queue]bool{}
	t.open, t.gone = nil, nil
	for _, q := range t.store.Queues() {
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

// belongs says whether an image puts a queue on a shard.
func belongs(img *image.Image, id image.ShardID, q message.Queue) bool {
	topic, ok := img.TopicByID(image.UUID(q.Topic))
	return ok && int(q.Number) < len(topic.Queues) && topic.Queues[q.Number].Shard == id
}

// perform does the task, if this replica leads the shard, and else strikes out what the leader has done.
func (a *assigner) perform(ctx context.Context, t *task, img *image.Image, id image.ShardID) error {
	term, leads := t.store.Leadership()
	if leads && term != t.term {
		t.compare(img, id)
		t.term = term
	}
	t.open = slices.DeleteFunc(t.open, func(q message.Queue) bool {
		_, exists := img.TopicByID(image.UUID(q.Topic))
		return !exists // it went before it was opened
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

// batch bounds the queues that one command names.
const batch = 10_000

// assignTimeout bounds the wait for a command of a shard, which may have lost its other replicas.
const assignTimeout = 5 * time.Second

func (a *assigner) apply(ctx context.Context, t *task, id image.ShardID) error {
	ctx, cancel := context.WithTimeout(ctx, assignTimeout)
	defer cancel()
	for len(t.open) > 0 {
		n := min(len(t.open), batch)
		if err := t.store.OpenQueues(ctx, t.open[:n]); err != nil {
			return fmt.Errorf("opening queues: %w", err)
		}
		t.open = t.open[n:]
	}
	if len(t.gone) == 0 || !a.confirm(ctx, t, id) {
		return nil
	}
	for len(t.gone) > 0 {
		n := min(len(t.gone), batch)
		if err := t.store.DeleteQueues(ctx, t.gone[:n]); err != nil {
			return fmt.Errorf("deleting queues: %w", err)
		}
		t.gone = t.gone[n:]
	}
	t.gone, t.open = nil, nil
	return nil
}

// confirm leaves in gone what the cluster has deleted indeed. A leader may know less of the metadata than the one before, who has taken
// records for a topic that is new to this one. While the quorum can't be asked, nothing is deleted.
func (a *assigner) confirm(ctx context.Context, t *task, id image.ShardID) bool {
	meta := a.shards.b.meta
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

// settled waits until the queues of an image, or of a newer one, are open.
func (a *assigner) settled(ctx context.Context, version uint64) error {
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

package offsets

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
	"github.com/duolog/duolog/service/route"
)

// A group starts an added partition at its first record, whatever its start policy. A partition is added for a group if
// its number is not below the group's baseline in the topic; see rocketcore.Baseline. The baseline is stored when the
// group first reads the topic or commits an offset in it.
//
// Until the group commits an offset in an added partition, readers of its offsets see offset 0 there, with
// AddedMetadata. A consumer must get the partition's start offset instead, because 0 may be out of range.

// AddedMetadata is the metadata of a group's position in an added partition in which it has not committed an offset.
const AddedMetadata = "added"

// Positions returns a group's committed offsets in a replica of its coordinator's shard, together with its positions
// in added partitions, in order of queues.
func Positions(img *image.Image, committed *rocketcore.Offsets, group string) []rocketcore.CommittedOffset {
	return withAdded(img, committed.OfGroup(group), committed.Baselines(group))
}

// Position is Positions for one queue, which the image need not know yet.
func Position(committed *rocketcore.Offsets, group string, q message.Queue) (rocketcore.CommittedOffset, bool) {
	if q.Number < 0 {
		return rocketcore.CommittedOffset{}, false
	}
	if stored, ok := committed.Get(group, q); ok {
		return stored, true
	}
	baseline, ok := committed.Get(group, rocketcore.BaselineQueue(q.Topic))
	return addedPosition(q, &baseline), ok && message.Offset(q.Number) >= baseline.Offset
}

// IsAdded reports whether a position is that of an added partition without a committed offset.
func IsAdded(offset message.Offset, metadata string) bool {
	return offset == 0 && metadata == AddedMetadata
}

func addedPosition(q message.Queue, baseline *rocketcore.CommittedOffset) rocketcore.CommittedOffset {
	return rocketcore.CommittedOffset{
		Queue: q, LeaderEpoch: -1, Metadata: AddedMetadata, CommitTime: baseline.CommitTime,
	}
}

// withAdded extends committed offsets, which are in order of queues.
func withAdded(img *image.Image, committed, baselines []rocketcore.CommittedOffset) []rocketcore.CommittedOffset {
	byQueue := func(a, b rocketcore.CommittedOffset) int { return a.Queue.Compare(b.Queue) }
	all := committed
	for i := range baselines {
		baseline := &baselines[i]
		t, ok := img.TopicByID(baseline.Queue.Topic)
		if !ok {
			continue
		}
		for number := int32(baseline.Offset); int(number) < len(t.Queues); number++ {
			position := addedPosition(message.Queue{Topic: t.ID, Number: number}, baseline)
			if _, found := slices.BinarySearchFunc(committed, position, byQueue); !found {
				all = append(all, position)
			}
		}
	}
	if len(all) > len(committed) {
		slices.SortFunc(all, byQueue)
	}
	return all
}

// missingBaseline returns a topic's partition count if a group may lack a baseline in it. store is a replica of the
// group's shard, or nil.
func missingBaseline(img *image.Image, store *rocketcore.Store, group string, topic message.TopicID) (int, bool) {
	t, ok := img.TopicByID(topic)
	if !ok || !controller.Baselines(img) || route.ToolGroups[group] {
		return 0, false
	}
	if store != nil {
		if _, stored := store.Offsets().Get(group, rocketcore.BaselineQueue(topic)); stored {
			return 0, false
		}
	}
	return len(t.Queues), true
}

// Committer adds offset commits to a change, with the baselines that their groups lack.
type Committer struct {
	Image  *image.Image
	Store  *rocketcore.Store // that will store the change
	Change *rocketcore.Change

	last groupTopic // of the previous commit
}

type groupTopic struct {
	group string
	topic message.TopicID
}

// Commit adds a commit; see rocketcore.Change.Commit.
func (c *Committer) Commit(group string, offset rocketcore.CommittedOffset) {
	c.Change.Commit(group, offset)
	key := groupTopic{group, offset.Queue.Topic}
	if key == c.last {
		return
	}
	c.last = key
	if partitions, missing := missingBaseline(c.Image, c.Store, group, key.topic); missing {
		c.Change.CommitBaseline(group, key.topic, partitions)
	}
}

const (
	// noteWait limits the time that a read waits for its group's baseline to be stored.
	noteWait = 500 * time.Millisecond
	// noteInterval is how often a node repeats the commit of a baseline that it cannot see in a replica of its own.
	noteInterval = 5 * time.Second
)

// NoteConsumer records that a group consumes a topic, so that the rule also holds for a group that commits nothing. If
// the baseline cannot be stored now, it stays buffered and the read goes ahead.
func (s *Service) NoteConsumer(ctx context.Context, group string, topic message.TopicID) {
	store, err := s.Of(group)
	if err != nil {
		return
	}
	key := groupTopic{group, topic}
	partitions, missing := missingBaseline(s.env.Image(), store.local, group, topic)
	if !missing || !s.noted.add(key, s.env.Now()) {
		return
	}
	store.CommitLater(group, rocketcore.Baseline(topic, partitions))
	ctx, cancel := context.WithTimeout(ctx, noteWait)
	defer cancel()
	if store.Flush(ctx) == nil && store.local != nil {
		s.noted.remove(key) // the replica shows when the baseline is deleted
	}
}

// recentNotes holds the baselines that this node has committed within noteInterval.
type recentNotes struct {
	mu    sync.Mutex // guards the fields below
	keys  map[groupTopic]bool
	since time.Time // when keys was emptied
}

// add reports whether the key is new.
func (r *recentNotes) add(key groupTopic, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.keys == nil || now.Sub(r.since).Abs() >= noteInterval {
		r.keys, r.since = map[groupTopic]bool{}, now
	}
	known := r.keys[key]
	r.keys[key] = true
	return !known
}

func (r *recentNotes) remove(key groupTopic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.keys, key)
}

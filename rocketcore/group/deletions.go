package group

import (
	"slices"
	"time"

	"github.com/duolog/duolog/rocketcore/message"
)

// OffsetDelete selects the offsets to delete in one topic.
type OffsetDelete struct {
	Topic  string // Kafka name
	Queues []message.Queue
}

// DeleteOffsets deletes a group's offsets in the given queues. The result has either one error per topic or one for the
// whole request.
func (h *Host) DeleteOffsets(group string, topics []OffsetDelete) Future[OffsetsDeleted] {
	a, count := newFuture[OffsetsDeleted](), 0
	for _, t := range topics {
		count += len(t.Queues)
	}
	if err := checkOffsetCount(group, count); err != nil {
		a.c <- OffsetsDeleted{Err: err}
		return a
	}
	absent := h.with(func(l *leadership) {
		out := OffsetsDeleted{Topics: make([]error, len(topics))}
		if out.Err = l.machine.CheckOffsetDelete(group, h.hasOffsets(l, group)); out.Err != nil {
			a.c <- out
			return
		}
		i := item{group: group, done: func(err error) { out.Topics = orAll(out.Topics, err); a.c <- out }}
		var gone []message.Queue
		for n, t := range topics {
			out.Topics[n] = l.machine.CheckTopicDelete(group, t.Topic)
			if out.Topics[n] != nil {
				continue
			}
			for _, q := range t.Queues {
				i.steps = append(i.steps, ForgetProgress{Group: group, Queue: q})
			}
			gone = append(gone, t.Queues...)
		}
		i.void(l, slices.Values(gone))
		h.enqueue(l, i)
	})
	if absent != nil {
		a.c <- OffsetsDeleted{Err: absent}
	}
	return a
}

// OffsetsDeleted is the result of DeleteOffsets.
type OffsetsDeleted struct {
	Err    error
	Topics []error
}

// retain deletes expired offsets, offsets of deleted topics, and groups that have no state left.
func (h *Host) retain() {
	var names []string
	err := h.with(func(l *leadership) {
		for _, g := range l.machine.sorted() {
			names = append(names, g.name)
		}
	})
	if err != nil {
		return
	}
	names = append(names, h.cfg.Storage.Groups()...)
	slices.Sort(names)
	forgotten := 0
	for _, name := range slices.Compact(names) {
		forgotten += h.retainGroup(name)
	}
	if forgotten > 0 {
		h.log.Info("removed expired offsets and offsets of deleted topics", "offsets", forgotten)
	}
}

func (h *Host) retainGroup(name string) (forgotten int) {
	progress := h.cfg.Storage.GroupOffsets(name)
	offsets := make([]Offset, len(progress))
	for i, p := range progress {
		if topic, ok := h.cfg.Topic(p.Queue.Topic); ok {
			offsets[i].Topic = topic
		}
		offsets[i].Time, offsets[i].Expires = p.CommitTime, p.Expires
	}
	_ = h.decide(func(l *leadership) Effects {
		if l.uncertain[name] > 0 || len(l.pending[name]) > 0 {
			return Effects{} // retry in the next pass
		}
		now := h.cfg.Now()
		gone := l.machine.Expired(now, name, offsets)
		gone = append(gone, h.orphans(now, offsets)...)
		forgotten = len(gone)
		if len(gone) > 0 {
			h.enqueue(l, forget(name, progress, gone))
			h.counters.expired.Add(float64(len(gone)))
		}
		if len(gone) < len(progress) {
			return Effects{}
		}
		effects, _ := l.machine.Retire(now, name)
		return effects
	})
	return forgotten
}

// orphans returns the offsets of deleted topics that are older than the retention. They are unreachable, so there is no
// hurry, and an unknown topic may just be newer than this node's metadata. The caller holds mu.
func (h *Host) orphans(now time.Time, offsets []Offset) (gone []int) {
	for i, o := range offsets {
		if o.Topic == "" && now.UnixMilli()-o.Time >= h.opts.OffsetRetention.Milliseconds() {
			gone = append(gone, i)
		}
	}
	return gone
}

// forget deletes offsets unless they have been committed again since they were read.
func forget(group string, progress []Progress, which []int) item {
	i := item{group: group, done: func(error) {}}
	for _, n := range which {
		i.steps = append(i.steps, ForgetProgress{Group: group, Queue: progress[n].Queue, Time: progress[n].CommitTime})
	}
	return i
}

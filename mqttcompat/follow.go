package mqttcompat

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
)

func startsAt(partitions []cluster.Queue, time int64) (all []cluster.Start) {
	for _, q := range partitions {
		all = append(all, cluster.Start{Queue: q, Time: time})
	}
	return all
}

// locate submits a Locate to each shard of the partitions, and returns the function that waits for the results. shared,
// if not nil, is the subscription whose group the session joins.
func (s *session) locate(
	starts []cluster.Start, shared *subscription, scans []cluster.Scan,
) func() ([]cluster.Result, error) {
	op := cluster.Op{Kind: cluster.Locate, Stream: s.connection.Number, Starts: starts, Scans: scans}
	if shared != nil {
		op.Owner, op.Groups = s.owner, []string{shared.Filter}
	}
	return s.locateByShard(op)
}

func (s *session) locateByShard(op cluster.Op) func() ([]cluster.Result, error) {
	c, byShard := s.front.cluster, map[image.ShardID][]cluster.Start{}
	for _, start := range op.Starts {
		if shard := c.ShardOfQueue(start.Queue); shard != image.NoShard {
			byShard[shard] = append(byShard[shard], start)
		}
	}
	var waits []func() ([]cluster.Result, error)
	for shard, starts := range byShard {
		part := op
		part.Starts = starts
		wait := c.Begin(shard, part)
		waits = append(waits, func() ([]cluster.Result, error) {
			result := wait(s.ctx)
			if result.Moved() && cluster.Sleep(s.ctx, cluster.RetryDelay) {
				return s.locateByShard(part)()
			}
			return []cluster.Result{result}, result.Err()
		})
	}
	return func() (results []cluster.Result, err error) {
		for _, wait := range waits {
			more, failed := wait()
			results, err = append(results, more...), cmp.Or(err, failed)
		}
		return results, err
	}
}

// leave ends the session's membership in a shared subscription. If that fails, it ends with the session.
func (s *session) leave(owner cluster.Owner, sub *subscription) {
	op := cluster.Op{Kind: cluster.Leave, Stream: s.connection.Number, Owner: owner, Groups: []string{sub.Filter}}
	for shard := range s.front.svc.Image().Shards() {
		s.front.cluster.Submit(shard.ID, &cluster.Call{Op: op})
	}
}

func (s *session) addCursor(at cluster.Position) *cursor {
	if s.cursors == nil {
		s.cursors = map[cluster.Queue]*cursor{}
	}
	c := &cursor{session: s, next: at.Offset}
	s.cursors[at.Queue], s.stopped = c, true
	return c
}

// dropCursors removes the cursors that no subscription needs.
func (s *session) dropCursors() {
	needed := map[string]bool{}
	for _, sub := range s.unsharedSubscriptions() {
		for _, topic := range sub.Topics {
			needed[topic] = true
		}
	}
	for q, c := range s.cursors {
		if c.feed == nil || !needed[s.layout.topicOf(q)] {
			c.release()
			delete(s.cursors, q)
		}
	}
}

// ruleLag is how far back a session reads a topic that a changed rule maps its filter to. Other nodes may have applied
// the rule earlier.
const ruleLag = 5 * time.Second

// refresh makes the session follow the current topics, partitions and rules. A new partition of a topic that it already
// follows is read from its start.
func (s *session) refresh() error {
	l := s.front.layout()
	s.mu.Lock()
	if l == s.layout || len(s.subs) == 0 {
		defer s.mu.Unlock()
		if l != s.layout {
			s.layout = l
			s.dropCursors()
		}
		return nil
	}
	since := cmp.Or(s.saves.time, s.front.nowMs()) - ruleLag.Milliseconds()
	times := map[string]int64{} // by topic of an unshared subscription
	var joins []func() ([]cluster.Result, error)
	for _, sub := range s.subs {
		var starts []cluster.Start
		for _, topic := range l.mapping.Topics(sub.filter) {
			from := since
			if slices.Contains(sub.Topics, topic) {
				from = cluster.AtStart
			}
			if sub.shared() {
				starts = append(starts, startsAt(l.partitions([]string{topic}), from)...)
			} else if known, ok := times[topic]; !ok || from < known {
				times[topic] = from
			}
		}
		joins = append(joins, s.locate(starts, sub, nil))
	}
	var detached []cluster.Queue
	var missing []cluster.Start
	for topic, from := range times {
		for _, q := range l.partitions([]string{topic}) {
			c := s.cursors[q]
			if c == nil {
				missing = append(missing, cluster.Start{Queue: q, Time: from})
			}
			if c == nil || c.feed == nil {
				detached = append(detached, q)
			}
		}
	}
	s.mu.Unlock()

	awaitFirsts := s.locate(missing, nil, nil)
	awaitEnds := s.locate(startsAt(detached, cluster.AtEnd), nil, nil)
	firsts, err := awaitFirsts()
	ends, endsErr := awaitEnds()
	for _, wait := range joins {
		_, joinErr := wait()
		err = cmp.Or(err, joinErr)
	}
	if err = cmp.Or(err, endsErr); err != nil {
		return err
	}
	return s.follow(l, firsts, ends)
}

// follow completes refresh.
func (s *session) follow(l *layout, firsts, ends []cluster.Result) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return context.Canceled
	}
	s.layout = l
	for _, result := range firsts {
		for _, at := range result.Offsets {
			s.addCursor(at)
			s.saveSoon()
		}
	}
	for _, result := range ends {
		for _, end := range result.Offsets {
			c := s.cursors[end.Queue]
			if c == nil {
				continue
			}
			// In a restored backup, a session can be newer than a partition.
			c.next, c.feed = min(c.next, end.Offset), s.front.attach(end.Queue, l.topicOf(end.Queue), end.Offset)
			if !s.restored {
				c.offline = end.Offset
			}
		}
	}
	for _, sub := range s.subs {
		if topics := l.mapping.Topics(sub.filter); !slices.Equal(topics, sub.Topics) {
			sub.Topics, s.saves.subscriptions = topics, true
			s.saveSoon()
		}
		s.front.joinShare(sub, l)
	}
	s.dropCursors()
	s.resume()
	return nil
}

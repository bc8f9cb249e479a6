package mqttcompat

import (
	"slices"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mqttcompat/cluster"
)

// retainedRange is the stored form of the retained messages that a subscription has yet to receive from one shard.
type retainedRange struct {
	Filter string            `json:"filter"`
	Before cluster.Positions `json:"before"`         // see cluster.Scan
	After  string            `json:"after,omitzero"` // the last name that has left the queue
}

// retainedScan delivers a retainedRange page by page. The session's lock guards it.
type retainedScan struct {
	retainedRange
	fetched  string // the last name of the latest page
	queued   int
	fetching bool
	complete bool // there are no more pages
}

// queueRetained queues a page. It omits messages whose name a changed rule maps to another topic.
func (s *session) queueRetained(r *retainedScan, page *cluster.Page) {
	r.fetched = page.Last
	r.fetching = false
	r.complete = !page.More
	sub := s.subs[r.Filter]
	for i := range page.Messages {
		m := &page.Messages[i]
		if topic, _ := s.layout.mapping.Map(m.Name); sub != nil && topic == s.layout.topicOf(m.Queue) {
			d := &outgoing{publication: publicationOf(m.Position, topic, m.Name, &m.Record), retained: r}
			d.QoS = min(sub.QoS, d.publication.qos)
			d.Retain = true
			r.queued++
			d.addID(sub)
			s.enqueue(d)
		}
	}
	s.finishRetained(r)
}

func (s *session) sentRetained(d *outgoing) {
	r := d.retained
	d.retained = nil
	r.After = d.publication.name
	r.queued--
	s.finishRetained(r)
}

func (s *session) finishRetained(r *retainedScan) {
	if r.complete && r.queued == 0 {
		s.retained = slices.DeleteFunc(s.retained, func(other *retainedScan) bool { return other == r })
	}
}

func (s *session) cancelRetained(filter string) {
	s.retained = slices.DeleteFunc(s.retained, func(r *retainedScan) bool { return r.Filter == filter })
}

// continueRetained requests the next page of retained messages. It reports whether any remain to be queued.
func (s *session) continueRetained() bool {
	c := s.front.cluster
	for _, r := range slices.Clone(s.retained) {
		if r.complete {
			continue
		}
		if r.fetching {
			return true
		}
		shard := image.NoShard
		for i := 0; i < len(r.Before) && shard == image.NoShard; i++ {
			shard = c.ShardOfQueue(r.Before[i].Queue)
		}
		if shard == image.NoShard || s.subs[r.Filter] == nil {
			s.queueRetained(r, &cluster.Page{})
			continue
		}
		s.splitRetained(r, shard)
		r.fetching = true
		scan := cluster.Scan{Filter: r.Filter, After: r.fetched, Before: r.Before}
		op := cluster.Op{Kind: cluster.Locate, Scans: []cluster.Scan{scan}}
		c.Submit(shard, &cluster.Call{Op: op, Done: func(result *cluster.Result) { s.receiveRetained(r, result) }})
		return true
	}
	return false
}

// splitRetained leaves a scan the partitions of one shard, and starts another for those that have moved elsewhere.
func (s *session) splitRetained(r *retainedScan, shard image.ShardID) {
	var here, moved cluster.Positions
	for _, at := range r.Before {
		if s.front.cluster.ShardOfQueue(at.Queue) == shard {
			here = append(here, at)
		} else {
			moved = append(moved, at)
		}
	}
	if len(moved) > 0 {
		other := &retainedScan{retainedRange: r.retainedRange, fetched: r.fetched}
		r.Before = here
		other.Before = moved
		s.retained = append(s.retained, other)
	}
}

func (s *session) receiveRetained(r *retainedScan, result *cluster.Result) {
	if err := result.Err(); err != nil && !result.Moved() {
		s.Close(err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if result.Moved() {
		r.fetching = false
	} else if !s.closed && slices.Contains(s.retained, r) {
		s.queueRetained(r, &result.Pages[0])
	}
	s.resume()
}

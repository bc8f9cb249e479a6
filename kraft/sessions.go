package kraft

import (
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

// sessions tracks each node's last heartbeat on the quorum leader. It is soft state: heartbeats are not logged, only
// the resulting fencing is, and a new leader gives every node a full session. It reads no clock: callers pass the time
// as a duration since an origin of their choice.
//
// It is not safe for concurrent use.
type sessions struct {
	timeout time.Duration
	last    map[image.NodeID]contact
	since   time.Duration // when this replica became leader; counts as the last heartbeat of nodes without one
}

type contact struct {
	incarnation image.UUID
	at          time.Duration
}

// lead resets all sessions at the start of a leadership.
func (s *sessions) lead(now time.Duration) {
	s.last, s.since = map[image.NodeID]contact{}, now
}

// touch records a heartbeat. The caller must drop heartbeats of incarnations older than the registered one.
func (s *sessions) touch(id image.NodeID, incarnation image.UUID, now time.Duration) {
	s.last[id] = contact{incarnation, now}
}

// expired returns the commands that fence the nodes whose sessions have expired.
func (s *sessions) expired(img *image.Image, now time.Duration) (fence []*controller.FenceNode) {
	for n := range img.Nodes() {
		if !n.Fenced && !s.alive(n, now) {
			fence = append(fence, &controller.FenceNode{Node: n.ID, Incarnation: n.Incarnation, Fenced: true})
		}
	}
	return fence
}

// alive reports whether this incarnation of a node sent a heartbeat within the session timeout.
func (s *sessions) alive(n *image.Node, now time.Duration) bool {
	last := s.since
	if c, ok := s.last[n.ID]; ok && c.incarnation == n.Incarnation {
		last = max(last, c.at)
	}
	return now-last < s.timeout
}

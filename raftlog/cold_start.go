package raftlog

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// After all replicas start, the first candidate wins if its log is as long as a majority's. That is safe if no disk has
// lost data. If the disks are copies taken at different times, another replica may have more entries, which would be
// lost. A replica that has seen no leader since it was opened therefore waits briefly for all pre-vote responses, and
// yields to a replica with a longer log.
const (
	voteDelayTicks  = 2               // delay between the first pre-vote and counting it
	coldStartWindow = 5 * time.Second // time after opening during which longer logs are preferred
)

// coldStart tracks pre-vote responses before the first leader is known. The host owns it.
type coldStart struct {
	opened     time.Time
	over       bool
	rejectedAt time.Time // when another replica last reported a longer log
	votes      []*raftpb.Message
	wait       int // ticks until the votes are counted
}

// deferVote holds back a pre-vote and reports whether it did.
func (h *host) deferVote(m *raftpb.Message) bool {
	c := &h.cold
	if c.over || m.GetType() != raftpb.MsgPreVoteResp {
		return false
	}
	if m.GetReject() {
		c.rejectedAt, c.votes = time.Now(), nil
		return false
	}
	if time.Since(c.rejectedAt) > 2*time.Duration(h.l.opt.ElectionTicks)*h.l.opt.Tick {
		if len(c.votes) == 0 {
			c.wait = voteDelayTicks
		}
		c.votes = append(c.votes, m)
	}
	return true
}

// countVotes delivers the deferred votes once their delay has passed. It runs once per tick.
func (h *host) countVotes() {
	c := &h.cold
	if c.over {
		return
	}
	c.over = h.leader != 0 || time.Since(c.opened) > coldStartWindow
	c.wait--
	if c.wait > 0 && !c.over {
		return
	}
	votes := c.votes
	c.votes = nil
	for _, m := range votes {
		h.step(m)
	}
}

package raftlog

import (
	"cmp"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/diskspace"
)

// Flow control by disk space. Followers report their disks in every response. The leader accepts only as many
// uncommitted bytes as it and a quorum can store, so that its log never ends with entries that cannot commit: they
// would block the commands that free space. A follower outside that quorum stops taking entries before its reserve is
// used up, and catches up later.

// spaceReport is a replica's disk state. It is sent in the vote field, which the raft library does not use in these
// messages and which builds before 0.1.0 ignore and leave 0. See docs/format/message.md.
type spaceReport uint64

const (
	reportLevel       spaceReport = 3      // mask of the diskspace.Level
	reportDeclined    spaceReport = 1 << 2 // from a follower: no space for the entries or snapshot that it needs
	reportReplaceable spaceReport = 1 << 3 // with a snapshot: the leader has a quorum without the recipient
	reportWindowShift             = 8      // the rest is diskspace.State.Window in KiB; 0 means unlimited
)

func newReport(s *diskspace.State) spaceReport {
	if s.Total == 0 {
		return 0
	}
	return spaceReport(s.Level) | spaceReport(s.Window>>10)<<reportWindowShift
}

func (r spaceReport) level() diskspace.Level { return diskspace.Level(r & reportLevel) }

func (r spaceReport) window() int64 {
	if kib := int64(r >> reportWindowShift); kib > 0 && kib < math.MaxInt64>>10 {
		return kib << 10
	}
	return math.MaxInt64
}

// flow is the host's flow control state.
type flow struct {
	peers map[uint64]peerSpace
	own   *diskspace.State // local disk state at the last update
}

type peerSpace struct {
	report spaceReport
	age    int // ticks since the last response
}

// voteField returns the value of a message's vote field. It must run on the host goroutine only for snapshots.
func (h *host) voteField(m *raftpb.Message) uint64 {
	if h.l.opt.Space == nil {
		return m.GetVote()
	}
	var r spaceReport
	switch m.GetType() {
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		r = newReport(h.l.dataSpace().State())
		if h.l.declining() {
			r |= reportDeclined
		}
	case raftpb.MsgApp:
		r = spaceReport(max(h.l.dataSpace().State().Level, h.l.QuorumSpace()))
	case raftpb.MsgSnap:
		if h.hasQuorumWithout(m.GetTo()) {
			r = reportReplaceable
		}
	default:
		return m.GetVote()
	}
	return uint64(r)
}

// admitsPeer records a follower's report, and reports whether a message is passed to the library. Entries are dropped
// if there is no space for them. That is safe: the leader sends them again, as it does after a network failure.
func (h *host) admitsPeer(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		before, known := h.flow.peers[m.GetFrom()]
		h.flow.peers[m.GetFrom()] = peerSpace{report: spaceReport(m.GetVote())}
		if !known || before.report != spaceReport(m.GetVote()) {
			h.updateFlow()
		}
		if spaceReport(m.GetVote())&reportDeclined != 0 {
			h.l.space.starvedAt.Store(time.Now().Unix())
			// The library would react to every heartbeat response by reading and sending the same entries again.
			return m.GetType() == raftpb.MsgAppResp || !h.hasQuorumWithout(m.GetFrom())
		}
	case raftpb.MsgApp:
		return h.l.space.stalled.Load() == 0 && h.entriesFit(m)
	}
	return true
}

func (h *host) entriesFit(m *raftpb.Message) bool {
	var bytes int64
	for _, e := range m.Entries {
		bytes += int64(len(e.Data))
	}
	state := h.l.dataSpace().State()
	if len(m.Entries) == 0 || state.FitsData(bytes) {
		return true
	}
	// Entries that are not committed yet may use the reserve if the leader is rejecting ordinary writes, because they
	// may be what frees space, or if the leader cannot know that they are too large.
	needed := m.GetCommit() <= m.GetIndex() &&
		(spaceReport(m.GetVote()).level() >= diskspace.Full || state.Level < diskspace.Full)
	if needed && state.FitsWork(bytes) {
		return true
	}
	h.l.warnSpace("replication paused: not enough free disk space", "free_bytes", state.Free)
	h.l.decline(bytes, declineEntries)
	return false
}

// hasQuorumWithout reports whether the other voters that responded recently and accept entries form a quorum without
// follower.
func (h *host) hasQuorumWithout(follower uint64) bool {
	voters, count := h.l.view.Load().conf.Voters, 1
	for _, id := range voters {
		p, ok := h.flow.peers[id]
		if ok && id != follower && p.age <= 2*h.l.opt.HeartbeatTicks && p.report&reportDeclined == 0 {
			count++
		}
	}
	return count > len(voters)/2
}

// updateFlow derives the proposal budget and the quorum's level from the latest reports.
func (h *host) updateFlow() {
	h.flow.own = h.l.dataSpace().State()
	level, window := diskspace.Normal, h.flow.own.Window
	if h.role == raft.StateLeader {
		voters := h.l.view.Load().conf.Voters
		var reports []spaceReport
		for _, id := range voters {
			if p, ok := h.flow.peers[id]; ok {
				reports = append(reports, p.report)
			}
		}
		slices.SortFunc(reports, func(a, b spaceReport) int {
			return cmp.Or(cmp.Compare(a.level(), b.level()), cmp.Compare(b.window(), a.window()))
		})
		for _, r := range reports[:min(len(voters)/2, len(reports))] {
			level = max(level, r.level())
			window = min(window, r.window())
		}
	}
	h.l.space.quorumLevel.Store(uint32(level))
	h.l.inbox.setWindow(window, h.l.opt.ProposalBytes)
}

// tickFlow forgets the reports of followers that have stopped responding.
func (h *host) tickFlow() {
	for id, p := range h.flow.peers {
		p.age++
		if p.age > 2*h.l.opt.ElectionTicks {
			delete(h.flow.peers, id)
		} else {
			h.flow.peers[id] = p
		}
	}
	h.updateFlow()
}

// declinedBy reports whether a follower has no space for a snapshot. The files that were offered to it are unpinned:
// the leader must be able to delete them, or the snapshot would never shrink.
func (h *host) declinedBy(follower uint64) bool {
	if h.flow.peers[follower].report&reportDeclined == 0 {
		return false
	}
	h.l.snaps.dropIdleOffers(time.Second)
	return true
}

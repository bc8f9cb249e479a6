package raftlog

import (
	"encoding/binary"
	"log/slog"
	"maps"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// ready processes one Ready: it fills in the payloads and dispatches every message.
func (h *host) ready(rd raft.Ready) {
	defer h.buffers.ReleaseAll()
	if !raft.IsEmptySnap(rd.Snapshot) {
		h.dropReceived(0)
	}
	h.fill(rd.Entries)
	h.checkChange(rd.Entries)
	if rd.SoftState != nil {
		h.updateLeadership(rd.SoftState)
	}
	if !raft.IsEmptyHardState(rd.HardState) || rd.SoftState != nil {
		h.publish(nil)
	}
	h.reads.states(rd.ReadStates)
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			h.toWriter(m)
		case raft.LocalApplyThread:
			h.toApplier(m)
		default:
			if !h.withholds(m) {
				h.l.send(h.encode(m), m.GetTo())
			}
		}
	}
}

// fill records the payloads of new entries and substitutes locally proposed payloads for their placeholders. Only
// entries that this leader has just proposed carry a placeholder, which at eight bytes is shorter than any payload.
func (h *host) fill(entries []*raftpb.Entry) {
	if len(entries) > 0 {
		h.dropReceived(entries[0].GetIndex())
	}
	for _, e := range entries {
		if e.GetType() != raftpb.EntryNormal {
			continue
		}
		if len(e.Data) != 8 {
			h.receive(e)
			continue
		}
		serial := binary.LittleEndian.Uint64(e.Data)
		b, ok := h.placing[serial]
		if !ok {
			continue
		}
		delete(h.placing, serial)
		b.term = e.GetTerm()
		h.waiting[e.GetIndex()] = append(h.waiting[e.GetIndex()], b)
		h.pending[entryKey{e.GetIndex(), e.GetTerm()}] = &b.payload
		e.Data = b.payload.data()
	}
}

// receive records the payload of an entry received from a peer. A locally proposed entry that comes back is already
// recorded.
func (h *host) receive(e *raftpb.Entry) {
	key := entryKey{e.GetIndex(), e.GetTerm()}
	if h.pending[key] != nil {
		return
	}
	if given, ok := h.buffers.Lookup(e.Data); ok {
		h.pending[key] = &payload{
			prefix: e.Data, crc: given.CRC, time: entry.PayloadTime(e.Data), memory: given.Memory, received: true,
		}
		h.received = key.index
	}
}

// dropReceived drops the received entries from an index on, which have been overwritten. The writer may still use them,
// so their memory is left to the garbage collector.
func (h *host) dropReceived(from uint64) {
	if from > h.received {
		return
	}
	maps.DeleteFunc(h.pending, func(key entryKey, p *payload) bool { return p.received && key.index >= from })
	h.received = 0
	for key, p := range h.pending {
		if p.received {
			h.received = max(h.received, key.index)
		}
	}
}

func (h *host) updateLeadership(s *raft.SoftState) {
	level := slog.LevelInfo
	if s.RaftState == raft.StateCandidate || s.RaftState == raft.StatePreCandidate || s.Lead == h.leader {
		level = slog.LevelDebug // election in progress
	}
	h.l.logger.Log(h.l.ctx, level, "leadership changed", "role", s.RaftState.String(), "leader", s.Lead)
	switch {
	case s.RaftState == h.role:
	case s.RaftState == raft.StateLeader:
		h.transferMissed()
	default:
		h.transfer = false
	}
	if s.Lead != raft.None && s.Lead != uint64(h.l.cfg.Replica) {
		h.transferWaiters = nil // awaitLeader sees the new leader
	}
	if s.RaftState != raft.StateLeader {
		h.abandonChanges()
	}
	h.role, h.leader = s.RaftState, s.Lead
	if s.Lead != raft.None {
		h.early.last, h.early.gone = s.Lead, false
	}
}

// toStored converts an entry to its segment representation.
func (h *host) toStored(e *raftpb.Entry) segment.Entry {
	out := segment.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Type: entry.TypeNormal}
	if e.GetType() != raftpb.EntryNormal {
		out.Type = entry.TypeConfChange
		if len(e.Data) > 0 {
			out.Payload = [][]byte{e.Data}
		}
		return out
	}
	if p, ok := h.pending[entryKey{out.Index, out.Term}]; ok {
		out.Payload = p.gather()
		out.Time = p.time
		out.CRC = p.crc
		out.HasCRC = true
		out.Memory = p.memory
		return out
	}
	if len(e.Data) > 0 {
		out.Payload = [][]byte{e.Data}
		out.Time = entry.PayloadTime(e.Data)
	}
	return out
}

// toWriter passes a storage append to the writer. A hard state that only advances the commit index, with no response
// waiting for it, is not written separately; the next frame carries it.
func (h *host) toWriter(m *raftpb.Message) {
	w := &appendWork{responses: m.Responses, snapshot: m.Snapshot}
	if m.Term != nil || m.Vote != nil || m.Commit != nil {
		hard := segment.HardState{Term: m.GetTerm(), Vote: m.GetVote(), Commit: m.GetCommit()}
		w.voted = hard.Term != h.hard.GetTerm() || hard.Vote != h.hard.GetVote()
		h.hard = raftpb.HardState{Term: &hard.Term, Vote: &hard.Vote, Commit: &hard.Commit}
		w.hard = &hard
	}
	if len(m.Entries) == 0 && len(m.Responses) == 0 && m.Snapshot == nil && !w.voted {
		if w.hard != nil {
			h.l.seg().SetCommit(w.hard.Commit)
		}
		return
	}
	if m.Snapshot != nil {
		w.prepared = h.l.snaps.takePrepared(m.Snapshot)
	}
	w.entries = make([]segment.Entry, len(m.Entries))
	for i, e := range m.Entries {
		w.entries[i] = h.toStored(e)
		// An entry without a time (a no-op or a membership change) gets the highest time so far.
		if highest := h.clock.Floor(w.entries[i].Time); w.entries[i].Time == 0 {
			w.entries[i].Time = highest
		}
	}
	if h.inFlight == 0 {
		h.appendAt = time.Now()
	}
	h.inFlight++
	h.l.writer.put(w)
	if h.next != writeStage {
		h.l.writer.wake.Notify()
	}
}

// toApplier passes committed entries, with their waiting tickets, to the applier.
func (h *host) toApplier(m *raftpb.Message) {
	w := &applyWork{responses: m.Responses, entries: make([]committedEntry, len(m.Entries))}
	for i, e := range m.Entries {
		key := entryKey{e.GetIndex(), e.GetTerm()}
		c := committedEntry{index: key.index, term: key.term, confChange: e.GetType() != raftpb.EntryNormal}
		if p, ok := h.pending[key]; ok {
			c.payload = *p
			delete(h.pending, key)
		} else {
			given, _ := h.buffers.Lookup(e.Data)
			c.payload = payload{prefix: e.Data, memory: given.Memory}
		}
		c.bundle = h.resolveWaiting(key.index, key.term)
		w.entries[i] = c
	}
	h.l.applier.put(w)
	if h.next != applyStage {
		h.l.applier.wake.Notify()
	}
}

package raftlog

import (
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// storage is the raft library's view of the segments. It is used on the host goroutine only.
type storage struct {
	l       *Log
	initial *raftpb.ConfState
}

var _ raft.Storage = (*storage)(nil)

func (s *storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	h := s.l.seg().Hard()
	commit := max(h.Commit, s.l.applied.Load()) // the library panics when applied is ahead of commit
	if h == (segment.HardState{}) && commit == 0 {
		return nil, s.initial, nil
	}
	return &raftpb.HardState{Term: &h.Term, Vote: &h.Vote, Commit: &commit}, s.initial, nil
}

func (s *storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if out := s.pendingEntries(lo, hi, maxSize); len(out) > 0 {
		return out, nil
	}
	got, err := s.l.seg().Entries(lo, hi, maxSize)
	if errors.Is(err, ErrCorrupt) && lo <= s.l.applied.Load() {
		// Applied entries are read only for followers. The raft library retries, and gets them after the repair.
		_ = s.l.reportSegment(err)
		return nil, nil
	}
	if err != nil {
		return nil, s.translate(err)
	}
	out := make([]*raftpb.Entry, len(got))
	for i := range got {
		out[i] = s.entry(&got[i])
	}
	return out, nil
}

// pendingEntries returns consecutive entries from lo that were proposed or received here and are not yet applied. They
// are in memory whether or not the segments still cache them. The raft library requests the remaining entries
// separately.
func (s *storage) pendingEntries(lo, hi, maxSize uint64) (out []*raftpb.Entry) {
	for size := uint64(0); lo < hi; lo++ {
		term, err := s.l.seg().Term(lo)
		p, ok := s.l.host.pending[entryKey{lo, term}]
		if err != nil || !ok {
			break
		}
		size += uint64(len(p.data()))
		if size > maxSize && len(out) > 0 {
			break
		}
		out = append(out, &raftpb.Entry{Index: new(lo), Term: &term, Type: raftpb.EntryNormal.Enum(), Data: p.data()})
	}
	return out
}

// entry converts a stored entry to the raft library's type. For a large entry that was proposed here and is not yet
// applied, the data is only its body, as everywhere while it is in host.pending. For all others it is the whole
// payload.
//
// A pending entry holds its memory until it is applied; the memory of other entries is tracked in host.buffers.
func (s *storage) entry(e *segment.Entry) *raftpb.Entry {
	out := &raftpb.Entry{Index: &e.Index, Term: &e.Term, Type: raftpb.EntryNormal.Enum()}
	if e.Type == entry.TypeConfChange {
		out.Type = raftpb.EntryConfChangeV2.Enum()
	}
	p, pending := s.l.host.pending[entryKey{e.Index, e.Term}]
	switch {
	case pending:
		out.Data = p.data()
	case len(e.Payload) == 1:
		out.Data = e.Payload[0]
		s.l.host.buffers.Add(out.Data, e.CRC, e.Memory)
		return out
	case len(e.Payload) > 1:
		joined := new(memory.Block)
		out.Data = joined.Allocate(e.Len())[:0]
		for _, part := range e.Payload {
			out.Data = append(out.Data, part...)
		}
		s.l.host.buffers.Add(out.Data, e.CRC, joined)
	}
	e.Memory.Release()
	return out
}

func (s *storage) Term(i uint64) (uint64, error) {
	t, err := s.l.seg().Term(i)
	return t, s.translate(err)
}

func (s *storage) LastIndex() (uint64, error) { return s.l.seg().Last(), nil }

func (s *storage) FirstIndex() (uint64, error) { return s.l.seg().First(), nil }

// Snapshot returns a manifest immediately; the files are transferred outside raft. See snapshot.go.
func (s *storage) Snapshot() (*raftpb.Snapshot, error) {
	snap := s.l.snapshotManifest()
	if snap == nil {
		s.l.applier.checkpointer.request()
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return snap, nil
}

// translate maps segment errors to the raft library's. Any other error stops this replica, because the library would
// panic on it.
func (s *storage) translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, segment.ErrCompacted):
		return raft.ErrCompacted
	case errors.Is(err, segment.ErrUnavailable):
		return raft.ErrUnavailable
	}
	s.l.fail(err)
	return err
}

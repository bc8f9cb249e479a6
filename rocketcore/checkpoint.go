package rocketcore

import (
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/internal/index"
	"github.com/duolog/duolog/rocketcore/internal/state"
)

// A checkpoint contains the state's records, and index pieces for the segments that have no sidecar yet. The pieces are
// local to this replica.

// pieces tracks how much of a segment's in-memory index is in published checkpoints, until its sidecar exists.
type pieces struct {
	memory    *index.Memory
	published uint64 // up to this entry
	count     int    // numbered from 0
}

// frozen is a snapshot of the state machine that is being checkpointed.
type frozen struct {
	m        *machine
	state    *state.State
	at       uint64
	segments []frozenPieces
}

type frozenPieces struct {
	*pieces
	sequence uint64
	from     uint64
	count    int
	gone     bool // the sidecar exists: delete the pieces
}

// Freeze snapshots the current state. Its cost is proportional to the number of segments without a sidecar: one or two.
func (m *machine) Freeze() raftlog.Frozen {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := &frozen{m: m, state: m.state, at: m.state.Applied}
	f.state.Freeze()
	for sequence, p := range m.pieces {
		f.segments = append(f.segments, frozenPieces{
			pieces: p, sequence: sequence, from: p.published, count: p.count, gone: m.index.Durable(sequence),
		})
	}
	return f
}

// Release ends the use of a frozen state.
func (f *frozen) Release(published bool) {
	m := f.m
	m.mu.Lock()
	defer m.mu.Unlock()
	f.state.Release(published)
	if !published || f.state != m.state {
		return
	}
	for _, p := range f.segments {
		if p.gone {
			delete(m.pieces, p.sequence)
		} else {
			p.pieces.published, p.pieces.count = f.at, p.count
		}
	}
}

// Records emits the changed records.
func (f *frozen) Records(emit func(key, value []byte) error) error {
	if err := f.state.Write(f.m.mu.RLocker(), emit); err != nil {
		return err
	}
	for i := range f.segments {
		if err := f.segments[i].write(f.at, emit); err != nil {
			return err
		}
	}
	return nil
}

func (p *frozenPieces) write(at uint64, emit func(k, v []byte) error) error {
	if p.gone {
		for i := range p.count {
			if err := emit(state.PieceKey(p.sequence, i), nil); err != nil {
				return err
			}
		}
		return nil
	}
	if p.from == at {
		return nil
	}
	return p.memory.Dump(p.from, at, func(piece []byte) error {
		p.count++
		return emit(state.PieceKey(p.sequence, p.count-1), piece)
	})
}

// restorePiece loads a part of a segment's index. Keys ascend, so the pieces come in the order in which they were
// written.
func (m *machine) restorePiece(key, value []byte) error {
	sequence, n, err := state.ParsePieceKey(key)
	if err != nil {
		return err
	}
	p := m.pieces[sequence]
	if p == nil {
		from, err := index.PieceFrom(value)
		if err != nil {
			return err
		}
		p = &pieces{memory: m.index.Begin(sequence, from, m.mu.RLocker()), published: m.covered}
		m.pieces[sequence] = p
		m.state.Index = p.memory // the last one is the newest
	}
	if n != p.count {
		return state.ErrRecord
	}
	p.count++
	return p.memory.Load(value)
}

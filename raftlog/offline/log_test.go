package offline

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
)

// bodyMachine is a state machine that stores the body of every command as a record.
type bodyMachine struct {
	count    uint64
	unfrozen [][]byte // records since the last Freeze
}

func (m *bodyMachine) Apply(e *raftlog.Entry, _ []any) {
	for _, c := range e.Commands {
		m.count++
		m.unfrozen = append(m.unfrozen, fmt.Appendf(nil, "%08d:%s", m.count, c.Body))
	}
}

func (m *bodyMachine) Freeze() raftlog.Frozen {
	frozen := frozenBodies(m.unfrozen)
	m.unfrozen = nil
	return frozen
}

func (m *bodyMachine) Restore(c raftlog.Checkpoint) error {
	*m = bodyMachine{}
	return c.Records(func(_, _ []byte) error {
		m.count++
		return nil
	})
}

func (m *bodyMachine) Hash() uint64 { return m.count }

func (*bodyMachine) SegmentClosed(raftlog.SegmentInfo) {}

type frozenBodies [][]byte

func (f frozenBodies) Records(emit func(key, value []byte) error) error {
	for _, record := range f {
		if err := emit(record[:8], record[8:]); err != nil {
			return err
		}
	}
	return nil
}

func (frozenBodies) Release(bool) {}

func logConfig(fs vfs.FS) raftlog.Config {
	return raftlog.Config{
		FS: fs, Dir: "shard", UID: raftlog.UID{7}, Replica: 1, Bootstrap: []raftlog.ReplicaID{1},
		Machine: &bodyMachine{},
		Options: raftlog.Options{
			SegmentBytes: 64 << 10, CommandBytes: 40 << 10, BundleBytes: 4 << 10, CheckpointBytes: 32 << 10,
		},
	}
}

func openLog(t *testing.T, fs vfs.FS) *raftlog.Log {
	t.Helper()
	l, err := raftlog.Open(logConfig(fs))
	must.OK(t, err)
	return l
}

func mustPropose(t *testing.T, l *raftlog.Log, c raftlog.Command) {
	t.Helper()
	_, err := l.Propose(c).Wait(t.Context())
	must.OK(t, err)
}

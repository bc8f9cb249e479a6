package offline

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	logoffline "github.com/duolog/duolog/raftlog/offline"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

var queue = message.Queue{Topic: message.TopicID{1}}

func openShard(t *testing.T, fs vfs.FS) *rocketcore.Store {
	t.Helper()
	s, err := rocketcore.Open(rocketcore.Config{
		FS: fs, Dir: "shard", UID: raftlog.UID{7}, Replica: 1, Bootstrap: []raftlog.ReplicaID{1},
		Options: rocketcore.Options{Log: raftlog.Options{SegmentBytes: 128 << 10}, RetentionInterval: -1},
	})
	must.OK(t, err)
	return s
}

// corruptShard returns a stopped shard with a batch of two records for each word. The records of the word "bad" are
// overwritten on disk.
func corruptShard(t *testing.T, words string) vfs.FS {
	t.Helper()
	fs := vfs.NewMemory()
	s := openShard(t, fs)
	must.OK(t, s.Queues().Open(t.Context(), []message.Queue{queue}))
	for word := range strings.FieldsSeq(words) {
		records := []message.Record{{Value: []byte("<" + word + ">")}, {OffsetDelta: 1}}
		batch := message.Build(records, message.BuildOptions{})
		_, err := s.Append(rocketcore.Append{Queue: queue, Batch: batch}).Wait(t.Context())
		must.OK(t, err)
	}
	must.OK(t, s.Barrier(t.Context()))
	must.OK(t, s.Log().CheckpointForSalvage())
	name := s.Log().SegmentFile(s.Log().Segments()[0].Sequence)
	must.OK(t, s.Close())
	data, err := vfs.ReadFile(fs, name, 1<<20)
	must.OK(t, err)
	must.OK(t, vfs.WriteFile(fs, name, bytes.ReplaceAll(data, []byte("<bad>"), []byte("?????"))))
	return fs
}

func TestSalvageReportsLostOffsets(t *testing.T) {
	lost := func(from, to message.Offset) Loss {
		return Loss{Queue: queue, From: from, To: to, Records: int64(to - from)}
	}
	for words, want := range map[string][]Loss{
		"a b c":       nil,
		"a bad c":     {lost(2, 4)},
		"a bad bad d": {lost(2, 6)},
		"bad b bad d": {lost(0, 2), lost(4, 6)},
	} {
		t.Run(words, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				fs := corruptShard(t, words)
				staged := vfs.NewStaged(fs, fs, "staging")
				report, err := Salvage(staged, "shard", logoffline.SalvageOptions{})
				must.OK(t, err)
				if !slices.Equal(report.Lost, want) {
					t.Errorf("lost %+v, want %+v", report.Lost, want)
				}
				must.OK(t, staged.Commit())
				index, err := VerifyIndex(fs, "shard")
				must.OK(t, errors.Join(append(index.Problems, err)...))

				s := openShard(t, fs)
				bounds, err := s.Bounds(queue)
				must.OK(t, errors.Join(err, s.Close()))
				if end := 2 * len(strings.Fields(words)); int(bounds.End) != end {
					t.Errorf("the queue ends at %d, want %d", bounds.End, end)
				}
			})
		})
	}
}

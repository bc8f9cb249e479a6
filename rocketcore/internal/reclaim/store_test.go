package reclaim_test

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/message"
)

const batches = 200

// interleaved returns a store in which the batches of two queues alternate over several segments.
func interleaved(t *testing.T) (*rocketcore.Store, []message.Queue) {
	s, err := rocketcore.Open(rocketcore.Config{
		FS: vfs.NewMemory(), Dir: "shard", UID: raftlog.UID{1}, Replica: 1, Bootstrap: []raftlog.ReplicaID{1},
		Options: rocketcore.Options{
			Log:               raftlog.Options{SegmentBytes: 128 << 10, CommandBytes: 32 << 10, BundleBytes: 8 << 10},
			RetentionInterval: -1,
		},
	})
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, s.Close()) })
	queues := []message.Queue{{Topic: message.TopicID{1}}, {Topic: message.TopicID{2}}}
	must.OK(t, s.Queues().Open(t.Context(), queues))
	for i := range 2 * batches {
		batch := message.Build([]message.Record{{Value: make([]byte, 4<<10)}}, message.BuildOptions{})
		_, err := s.Append(rocketcore.Append{Queue: queues[i%2], Batch: batch, Keyless: true}).Wait(t.Context())
		must.OK(t, err)
	}
	return s, queues
}

func TestOnlyDeadDataIsFreed(t *testing.T) {
	for name, tc := range map[string]struct {
		starts      [2]message.Offset
		least, most float64 // remaining share of the log
	}{
		"nothing deleted":           {[2]message.Offset{0, 0}, .99, 1.01},
		"leading segments are dead": {[2]message.Offset{batches / 2, batches / 2}, .49, .65},
		"every segment is sparse":   {[2]message.Offset{0, batches}, .49, .65},
		"everything deleted":        {[2]message.Offset{batches, batches}, 0, .2},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, queues := interleaved(t)
				before := s.Space().LogBytes()
				for i, q := range queues {
					_, err := s.Queues().Trim(t.Context(), q, tc.starts[i])
					must.OK(t, err)
				}
				for i := range int32(2) { // the log keeps the entries after its second newest checkpoint
					must.OK(t, s.Queues().Open(t.Context(), []message.Queue{{Topic: message.TopicID{3}, Number: i}}))
					must.OK(t, s.Log().Checkpoint())
				}
				_, err := s.Space().Relieve(t.Context())
				must.OK(t, err)
				if left := float64(s.Space().LogBytes()) / float64(before); left < tc.least || left > tc.most {
					t.Errorf("%.2f of the log is left, want %.2f to %.2f", left, tc.least, tc.most)
				}
				for i, q := range queues {
					got, err := s.Read(t.Context(), q, tc.starts[i], rocketcore.ReadOptions{MaxBytes: 8 << 20})
					if want := int(batches - tc.starts[i]); err != nil || len(got.Batches) != want {
						t.Errorf("queue %d has %d batches, want %d: %v", i, len(got.Batches), want, err)
					}
					got.Release()
				}
			})
		})
	}
}

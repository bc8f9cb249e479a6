package rocketcore

import (
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/testing/search"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestDeletedRecordsLeaveDisk(t *testing.T) {
	const delay = time.Hour
	kept, private := testQueue(1, 0), testQueue(2, 0)
	secret := func(w *tierWorld, s *Store, due int64) {
		mustAppend(w, s, Append{Queue: private, Batch: batchWithKeys(0, keyed("secret", "", "", "secret")), Due: due})
	}
	for name, write := range map[string]func(w *tierWorld, s *Store) []string{
		"open segment": func(w *tierWorld, s *Store) []string {
			secret(w, s, 0)
			return w.fill(s, kept, 3)
		},
		"among retained segments": func(w *tierWorld, s *Store) []string {
			want := w.fill(s, kept, 1200)
			secret(w, s, 0)
			return append(want, w.fill(s, kept, 300)...)
		},
		"pack": func(w *tierWorld, s *Store) []string {
			secret(w, s, 0)
			want := w.fill(s, kept, 300)
			w.freeLog(s)
			return want
		},
		"recycled file": func(w *tierWorld, s *Store) []string {
			for range 400 {
				mustAppend(w, s, Append{Queue: private, Batch: batchOf(s.Now(), strings.Repeat("secret", 170))})
			}
			_, err := s.Queues().Trim(w.Context(), private, 400)
			must.OK(w, err)
			w.freeLog(s)
			return w.fill(s, kept, 170)
		},
		"delayed": func(w *tierWorld, s *Store) []string {
			secret(w, s, s.Now()+100*delay.Milliseconds())
			return w.fill(s, kept, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			tierTest(t, func(w *tierWorld) {
				fs := vfs.NewMemory()
				cfg := testConfig(fs)
				cfg.Options.EraseDelay = delay
				s := openStore(w, cfg)
				openQueues(w, s, kept, private)
				want := write(w, s)
				if len(search.Files(w, fs, "shard", "secret")) == 0 {
					w.Fatal("the search does not find the record")
				}
				must.OK(w, s.Queues().Delete(w.Context(), []message.Queue{private}))
				if name != "delayed" && s.ErasureStatus().PendingBytes == 0 {
					w.Error("no pending bytes are reported")
				}
				bubble.Sleep(delay / 8)
				closeStore(w, s)
				s = openStore(w, cfg)
				bubble.Sleep(delay - delay/8)
				found := search.Files(w, fs, "shard", "secret")
				if len(found) > 0 || s.ErasureStatus() != (ErasureStatus{}) {
					w.Errorf("the record is in %v: %+v", found, s.ErasureStatus())
				}
				w.wantRecords(s, kept, want)
				closeStore(w, s)
				w.wantRecords(openStore(w, cfg), kept, want)
			})
		})
	}
}

func TestErasureCopiesNoCleanSegment(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q, cfg := testQueue(1, 0), testConfig(vfs.NewMemory())
		cfg.Options.EraseDelay = time.Hour
		s := openStore(w, cfg)
		openQueues(w, s, q)
		want := w.fill(s, q, 500)
		_, err := s.Queues().Trim(w.Context(), q, 10)
		must.OK(w, err)
		bubble.Sleep(2 * time.Hour)
		for i, g := range s.log.Segments() {
			if g.Packed != (i == 0) {
				w.Errorf("segment %d: packed is %t", g.Sequence, g.Packed)
			}
		}
		w.wantRecords(s, q, want[10:])
	})
}

func TestTrimmedRecordsLeaveCompactedFile(t *testing.T) {
	tierTest(t, func(w *tierWorld) {
		q, fs := testQueue(1, 0), vfs.NewMemory()
		cfg := testConfig(fs)
		cfg.Options.EraseDelay = time.Hour
		cfg.Retention = func(message.Queue) RetentionPolicy {
			return RetentionPolicy{SegmentBytes: 1, Compact: &CompactionPolicy{}}
		}
		s := openStore(w, cfg)
		openQueues(w, s, q)
		for _, key := range []string{"secret", "a", "b"} {
			mustAppend(w, s, Append{Queue: q, Batch: batchWithKeys(0, keyed(key, "", "", key))})
		}
		must.OK(w, s.Compactor().Compact(w.Context()))
		bubble.Sleep(time.Hour)
		if found := search.Files(w, fs, "shard", "secret"); len(found) != 1 {
			w.Fatalf("before the trim, the record is in %v", found)
		}
		_, err := s.Queues().Trim(w.Context(), q, 1)
		must.OK(w, err)
		bubble.Sleep(time.Hour)
		if found := search.Files(w, fs, "shard", "secret"); len(found) > 0 {
			w.Errorf("the record is in %v", found)
		}
		w.wantRecords(s, q, []string{"1=a", "2=b"})
	})
}

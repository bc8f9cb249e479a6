package bench

import "testing"

func TestSampleAttributedToInnermostActivity(t *testing.T) {
	const traces = `File: duolog
Duration: 2s, Total samples = 2s (100%)
-----------+-------------------------------------------------------
     1.20s   internal/runtime/syscall/linux.Syscall6
             github.com/duolog/duolog/internal/vfs.(*diskFile).SyncData
             github.com/duolog/duolog/raftlog.(*writer).round
-----------+-------------------------------------------------------
     500ms   runtime.memmove (inline)
             github.com/duolog/duolog/raftlog.(*writer).round
-----------+-------------------------------------------------------
      40ms   hash/crc32.update
-----------+-------------------------------------------------------
     260ms   main.main
-----------+-------------------------------------------------------
`
	if got, want := shares(traces), "syncing 60 %, raft loop 25 %, other 15 %"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

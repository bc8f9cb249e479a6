package broker

import (
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
	"github.com/duolog/duolog/rocketcore"
)

// Only the first start after a restore rewinds committed offsets to the end of their queue, so that consumers do not
// skip the next records.
func TestRestoreRewindsOffsetsBeyondEnd(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, testOptions(fs))
	topic := ensure(t, b, "orders", 2)
	for range 3 {
		must.OK(t, put(t, b, topic, 0))
	}
	progress := func(b *Broker, number int) int64 {
		store, _ := node{b}.Store(0)
		p, _ := store.Offsets().Get("billing", queue(topic, number))
		return int64(p.Offset)
	}
	commit := func(b *Broker) {
		t.Helper()
		store, _ := node{b}.Store(0)
		err := store.Offsets().Commit(testContext(t), "billing",
			[]rocketcore.CommittedOffset{{Queue: queue(topic, 0), Offset: 5}, {Queue: queue(topic, 1), Offset: 0}})
		must.OK(t, err)
	}
	commit(b)
	for _, restored := range []bool{false, true, false} {
		must.OK(t, b.Close())
		want := int64(5)
		if restored {
			want = 3
			must.OK(t, vfs.WriteFile(fs, "data/"+kraft.RestoredFile, nil))
		}
		b = open(t, testOptions(fs))
		if got := progress(b, 0); got != want {
			t.Errorf("the group is at %d, want %d (restored: %v)", got, want, restored)
		}
		commit(b)
	}
}

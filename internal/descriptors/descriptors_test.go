package descriptors

import (
	"slices"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
)

func TestDivideLeavesStorageItsShare(t *testing.T) {
	for _, limit := range []int{256, 1024, 4096, 20_000, 1 << 20, Unlimited} {
		previous := limit
		for _, shards := range []int{0, 1, 3, 10} {
			p := Divide(limit, Needs{Shards: shards, Nodes: 3, Listeners: 7, HTTPListeners: 1})
			left := limit - p.Clients - p.HTTP - p.Handshakes
			if needed := min(limit/4, cachedPerLog*shards) + perLog*shards; left < needed {
				t.Errorf("limit %d, %d shards: %+v leaves %d descriptors, want %d", limit, shards, p, left, needed)
			}
			if p.Clients > previous || limit >= 1024 && p.Clients < limit/4 {
				t.Errorf("limit %d, %d shards: %d clients, and %d with fewer shards", limit, shards, p.Clients, previous)
			}
			previous = p.Clients
		}
	}
	if few, many := Divide(1024, Needs{}), Divide(1024, Needs{OpenFiles: 356}); few.Clients-many.Clients != 100 {
		t.Errorf("100 files beyond the share of storage change the plan from %+v to %+v", few, many)
	}
}

func TestCachesStopGrowingAtStorageShare(t *testing.T) {
	if CacheFull(10, 64) || !CacheFull(64, 64) {
		t.Error("without open files, only the capacity must limit a cache")
	}
	share := int64(cacheShare(Limit()))
	openFiles.Add(share)
	defer openFiles.Add(-share)
	if !CacheFull(10, 64) || CacheFull(minCached-1, 64) {
		t.Error("with the share used up, a cache must hold only its minimum")
	}
}

func TestTrimEvictsNewestConnections(t *testing.T) {
	size := 4
	p := NewPool(func() int { return size })
	var evicted []int
	for i := range 5 {
		if s := p.TryAcquire(func() { evicted = append(evicted, i) }); (s != nil) != (i < size) {
			t.Fatalf("connection %d got slot %v", i, s)
		}
	}
	size = 1
	if n := p.Trim(1); n != 2 || p.Len() != 2 || !slices.Equal(evicted, []int{3, 2}) {
		t.Errorf("Trim returned %d, evicted %v and left %d", n, evicted, p.Len())
	}
}

func TestAcquireEvictsOnlyIdleConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := NewPool(func() int { return 2 })
		var evicted []string
		acquire := func(name string, done <-chan struct{}) *Slot {
			return p.Acquire(done, func() { evicted = append(evicted, name) })
		}
		busy := acquire("busy", nil)
		busy.SetIdle(false)
		idle := acquire("idle", nil)
		began := time.Now()
		acquire("third", nil).SetIdle(false)
		if waited := time.Since(began); waited != evictAfter {
			t.Errorf("the idle connection had %v to send its request", waited)
		}
		idle.Release() // an evicted connection releases its slot again when it closes

		done := make(chan struct{})
		time.AfterFunc(time.Minute, func() { close(done) })
		if acquire("fourth", done) != nil {
			t.Error("acquired a slot although all connections are in use")
		}
		time.AfterFunc(time.Millisecond, busy.Release)
		acquire("fifth", nil)
		if !slices.Equal(evicted, []string{"idle"}) || p.Len() != 2 {
			t.Errorf("evicted %v, and %d connections remain", evicted, p.Len())
		}
	})
}

package segment

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// pageCache is a fake page cache that counts the disk work caused by the readers of one file.
type pageCache struct {
	huge           map[int64]bool
	all            bool // everything is cached
	err            error
	now            time.Time
	pause          time.Duration // before each read
	probes, missed int
	work           int64 // bytes read, plus readCost per disk read
}

func (c *pageCache) Cached(off, _ int64) (bool, error) {
	c.probes++
	return c.all || c.huge[off/vfs.HugePage], c.err
}

func (c *pageCache) LoadHugePage(off int64) error {
	c.huge[off/vfs.HugePage] = true
	c.work += vfs.HugePage + readCost
	return nil
}

// read reads batches of one size and returns the disk work that this would have cost without huge pages.
func (c *pageCache) read(h *hugeReads, sequence uint64, size int64, batches []int64) (plain int64) {
	for _, n := range batches {
		from, to := n*size, (n+1)*size
		c.now = c.now.Add(c.pause)
		h.prepare(context.Background(), c, c.now, sequence, from, to)
		if !c.all && (!c.huge[from/vfs.HugePage] || !c.huge[(to-1)/vfs.HugePage]) {
			c.missed++
			c.work += size + readCost
		}
		plain += size + readCost
	}
	return plain
}

// interleaved returns every stride-th batch of a GiB, shuffled within 16 MiB like the queues of one consumer.
func interleaved(size, stride int64) (batches []int64) {
	random := rand.New(rand.NewPCG(1, 2))
	for n := int64(0); n < 1<<30/size; n += stride {
		batches = append(batches, n)
	}
	for rest := batches; len(rest) > 0; {
		near := rest[:min(len(rest), int(max(16<<20/size/stride, 1)))]
		random.Shuffle(len(near), func(i, j int) { near[i], near[j] = near[j], near[i] })
		rest = rest[len(near):]
	}
	return batches
}

func TestHugePagesCostLittleMoreThanTheySave(t *testing.T) {
	for _, tc := range []struct {
		name         string
		size, stride int64
		allLoaded    bool
	}{
		{"a backlog of large batches", 1_000_000, 1, true},
		{"a backlog of Java's batches", 16_000, 1, true},
		{"half of such a log", 16_000, 2, true},
		{"one message in twenty", 1000, 20, true},
		{"one large batch in ten", 1_000_000, 10, false},
		{"one message in a thousand", 1000, 1000, false},
	} {
		var h hugeReads
		c := &pageCache{huge: map[int64]bool{}}
		plain := c.read(&h, 1, tc.size, interleaved(tc.size, tc.stride))
		if most := plain + plain/trialShare + maxUnused + int64(len(c.huge))*2*readCost; c.work > most ||
			(c.missed == 0) != tc.allLoaded {
			t.Errorf("%s: the disk does %d MiB of work for %d, and %d reads miss the cache", tc.name, c.work>>20,
				plain>>20, c.missed)
		}
		// After any earlier read pattern, a backlog soon gets huge pages.
		c = &pageCache{huge: map[int64]bool{}}
		batches := interleaved(16_000, 1)
		c.read(&h, 2, 16_000, batches)
		if c.missed > len(batches)/10 {
			t.Errorf("after %s: %d of %d reads miss the cache", tc.name, c.missed, len(batches))
		}
	}
}

func TestNoUnneededHugePageLoads(t *testing.T) {
	batches := interleaved(16_000, 1)
	cached := &pageCache{all: true}
	cached.read(new(hugeReads), 1, 16_000, batches)
	if cached.work > 0 || cached.probes > len(batches)/20 {
		t.Errorf("%d cached reads: %d probes, %d bytes of work", len(batches), cached.probes, cached.work)
	}
	unsupported := &pageCache{err: errors.ErrUnsupported}
	if plain := unsupported.read(new(hugeReads), 1, 16_000, batches); unsupported.work != plain {
		t.Errorf("without huge pages: %d bytes of work for %d", unsupported.work, plain)
	}
}

// A slow consumer gets huge pages just like a fast one, and an evicted page is loaded again.
func TestHugePagesOverTime(t *testing.T) {
	var h hugeReads
	c := &pageCache{huge: map[int64]bool{}, pause: time.Second}
	batches := interleaved(16_000, 1)
	c.read(&h, 1, 16_000, batches)
	if c.missed > 0 {
		t.Errorf("%d reads of a slow consumer miss the cache", c.missed)
	}
	clear(c.huge)
	c.read(&h, 1, 16_000, batches[len(batches)-100:])
	if c.missed > 0 {
		t.Errorf("%d reads of evicted data miss the cache", c.missed)
	}
}

// slowCache completes a load only when the test allows it.
type slowCache struct{ loads chan int64 }

func (slowCache) Cached(int64, int64) (bool, error) { return false, nil }

func (c slowCache) LoadHugePage(off int64) error {
	c.loads <- off
	return nil
}

func TestStalledHugePageLoadIsCancelled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var h hugeReads
		c := slowCache{make(chan int64)}
		read := func(timeout time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			n := h.prepare(ctx, c, start, 1, vfs.HugePage, vfs.HugePage+1000)
			if n != 0 || time.Since(start) != timeout {
				t.Errorf("%d pages loaded after %v, with a timeout of %v", n, time.Since(start), timeout)
			}
		}
		go read(time.Minute)
		synctest.Wait()
		read(time.Second) // waits for the first reader's load
		time.Sleep(time.Minute)
		<-c.loads
	})
}

func TestReadersOfOnePageWaitForOneLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var h hugeReads
		var prepared atomic.Int32
		c := slowCache{make(chan int64)}
		for i := range int64(4) {
			go func() {
				h.prepare(t.Context(), c, time.Now(), 1, vfs.HugePage+i*1000, vfs.HugePage+(i+1)*1000)
				prepared.Add(1)
			}()
		}
		synctest.Wait()
		if prepared.Load() > 0 {
			t.Errorf("%d readers go on during the load", prepared.Load())
		}
		off := <-c.loads
		synctest.Wait()
		if off != vfs.HugePage || prepared.Load() != 4 {
			t.Errorf("%d readers go on after a load at %d", prepared.Load(), off)
		}
	})
}

// pagedFS has one page cache for all files.
type pagedFS struct {
	vfs.FS
	cache *pageCache
}

func (p pagedFS) OpenReadWrite(name string) (vfs.File, error) {
	return p.paged(p.FS.OpenReadWrite(name))
}
func (p pagedFS) Create(name string) (vfs.File, error) { return p.paged(p.FS.Create(name)) }

func (p pagedFS) paged(f vfs.File, err error) (vfs.File, error) {
	return struct {
		vfs.File
		*pageCache
	}{f, p.cache}, err
}

// The log loads no page that is still being written, and none at all if read-ahead is disabled.
func TestHugePagesOfALog(t *testing.T) {
	cache, loaded := &pageCache{huge: map[int64]bool{}}, new(sum)
	var off atomic.Bool
	o := testOptions(pagedFS{vfs.NewMemory(), cache})
	o.SegmentBytes, o.RingBytes, o.NoReadAhead, o.HugePageBytes = 16<<20, 1<<20, off.Load, loaded
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	defer l.Close()
	all := make([]Entry, 26) // 6.5 MiB, of which a ring would hold the last entry
	for i := range all {
		all[i] = entry(uint64(i)+2, 1, 256<<10)
	}
	must.OK(t, l.Append(nil, all))
	for _, want := range []int64{0, 2 * vfs.HugePage} {
		off.Store(want == 0)
		for _, e := range all {
			location, err := l.Locate(e.Index)
			must.OK(t, err)
			must.OK(t, l.ReadAt(t.Context(), location, 0, make([]byte, location.Length)))
		}
		if loaded.Load() != want || int64(len(cache.huge))*vfs.HugePage != want {
			t.Errorf("%d bytes are counted, want %d; loaded are %v", loaded.Load(), want, cache.huge)
		}
	}
}

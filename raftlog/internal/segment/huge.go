package segment

import (
	"context"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/vfs"
)

// A consumer with a backlog reads its queues in turn, so it jumps back and forth in a segment. The kernel treats that
// as random access and reads each batch separately into small pages. The log therefore loads the whole huge page around
// an uncached batch, as long as readers use the rest of such pages.
const (
	// readCost is the overhead of one disk read, expressed in bytes that could be read in the same time.
	readCost = 32 << 10
	// maxUnused limits the loaded bytes that have not been read yet. The queues of one consumer drift that far apart.
	maxUnused = 128 << 20
	// 1/trialShare of the bytes that miss the cache is always spent on huge pages, because the read pattern may have
	// changed.
	trialShare = 8
	// knownPages is the number of tracked pages.
	knownPages = 256
	// cachedTTL is how long a page is assumed to stay cached without querying the kernel.
	cachedTTL = 500 * time.Millisecond
)

// loadHugePages prefetches huge pages for a read of a segment's range [from, to).
func (l *Log) loadHugePages(ctx context.Context, file vfs.File, s *segment, from, to int64) {
	pager, ok := file.(vfs.HugePager)
	if !ok || !l.files.readsAhead() {
		return
	}
	loaded := l.huge.prepare(ctx, pager, l.o.Now(), s.head.sequence, from, to)
	if loaded > 0 && l.o.HugePageBytes != nil {
		l.o.HugePageBytes.Add(float64(loaded) * vfs.HugePage)
	}
}

// hugeReads decides which huge pages to load. Their net cost to the disk is at most maxUnused bytes plus 1/trialShare
// of the misses.
type hugeReads struct {
	mu     sync.Mutex
	unused int64 // loaded bytes that have not saved a read yet
	known  [knownPages]knownPage
}

// hugePage is a huge page of a segment.
type hugePage struct {
	sequence uint64
	number   int64
}

// knownPage tracks a cached page until readers have consumed it.
type knownPage struct {
	hugePage
	unused      int64
	confirmedAt time.Time     // when the kernel last confirmed that it is cached
	loaded      chan struct{} // closed when the load completes or is abandoned; nil if it was already cached
}

// pageRead is the part of a read that lies in one page.
type pageRead struct {
	hugePage
	from, size int64
	now        time.Time
}

// prepare loads pages for a read and returns their number. It ignores errors, which the read itself will report.
func (h *hugeReads) prepare(
	ctx context.Context, file vfs.HugePager, now time.Time, sequence uint64, from, to int64,
) (loaded int) {
	for from < to {
		r := pageRead{hugePage: hugePage{sequence, from / vfs.HugePage}, from: from, now: now}
		r.size = min(to, (r.number+1)*vfs.HugePage) - from
		if h.preparePage(ctx, file, &r) {
			loaded++
		}
		from += r.size
	}
	return loaded
}

// preparePage reports whether it loaded the page. If another reader is loading it, preparePage waits, because reading
// earlier would fill the range with small pages.
func (h *hugeReads) preparePage(ctx context.Context, file vfs.HugePager, r *pageRead) bool {
	h.mu.Lock()
	loaded, known := h.use(r)
	h.mu.Unlock()
	if !known {
		cached, err := file.Cached(r.from, r.size)
		if err != nil {
			return false
		}
		var mine bool
		loaded, mine = h.recordProbe(r, cached)
		if mine {
			defer close(loaded)
			off, failed := r.number*vfs.HugePage, error(nil)
			return vfs.Await(ctx, func() { failed = file.LoadHugePage(off) }) == nil && failed == nil
		}
	}
	if loaded == nil {
		return false
	}
	select {
	case <-loaded: // checked first, because ctx.Done may allocate
	default:
		select {
		case <-loaded:
		case <-ctx.Done():
		}
	}
	return false
}

// use accounts for a read if its page is tracked and recently confirmed. The caller must hold mu.
func (h *hugeReads) use(r *pageRead) (loaded chan struct{}, known bool) {
	p := h.slot(r.hugePage)
	if p.hugePage != r.hugePage || p.unused == 0 || r.now.Sub(p.confirmedAt) > cachedTTL {
		return nil, false
	}
	saved := min(r.size+readCost, p.unused)
	p.unused -= saved
	if p.loaded != nil {
		h.unused = max(h.unused-saved, 0)
	}
	return p.loaded, true
}

// recordProbe accounts for a read after the kernel was queried, and reports whether the caller must load its page.
func (h *hugeReads) recordProbe(r *pageRead, cached bool) (loaded chan struct{}, mine bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.slot(r.hugePage)
	if cached && p.hugePage == r.hugePage {
		p.confirmedAt = r.now
	}
	if loaded, known := h.use(r); known { // still cached, or another reader got here first
		return loaded, false
	}
	rest := vfs.HugePage - r.size
	if !cached {
		h.unused = max(h.unused-(r.size+readCost)/trialShare, 0)
		if h.unused+rest > maxUnused {
			return nil, false
		}
		h.unused, loaded = h.unused+rest, make(chan struct{})
	}
	*p = knownPage{r.hugePage, rest, r.now, loaded}
	return loaded, !cached
}

// slot returns the table slot of a page. Consecutive segments are offset by half the table.
func (h *hugeReads) slot(page hugePage) *knownPage {
	return &h.known[(page.sequence*knownPages/2+uint64(page.number))%knownPages]
}

package segment

import (
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// A consumer that works off a backlog reads its queues in turns, so it jumps to and fro in a segment. The kernel takes that for random reads, and
// fetches each batch by itself into small pages. So the log loads the huge page around a batch that is in no cache, for as long as readers use
// the rest of such pages.
const (
	// readCost is what one more read costs a disk, in bytes that it could read instead.
	readCost = 32 << 10
	// maxUnused is how many loaded bytes may wait for a reader. The queues of one consumer drift that far apart.
	maxUnused = 64 << 20
	// One part in trialShare of what misses the cache is spent on huge pages in any case: readers may have changed.
	trialShare = 8
	// knownPages is how many pages are remembered.
	knownPages = 256
)

// loadHugePages comes before a read from one offset of a segment to another.
func (l *Log) loadHugePages(file vfs.File, s *segment, from, to int64) {
	pager, ok := file.(vfs.HugePager)
	if !ok || !l.files.readsAhead() {
		return
	}
	if loaded := l.huge.prepare(pager, s.head.sequence, from, to); loaded > 0 && l.o.HugePageBytes != nil {
		l.o.HugePageBytes.Add(float64(loaded) * vfs.HugePage)
	}
}

// hugeReads decides which huge pages are loaded. They cost the disk at most maxUnused bytes and one part in trialShare more than they save it.
type hugeReads struct {
	mu     sync.Mutex
	unused int64 // bytes that were loaded and have saved no read yet
	known  [knownPages]knownPage
}

// hugePage is a huge page of a segment.
type hugePage struct {
	sequence uint64
	number   int64
}

// knownPage is taken for cached, without a question to the system, until readers have used it up.
type knownPage struct {
	hugePage
	unused int64
	loaded bool // else it was cached before
}

// prepare returns how many pages it has loaded for a read. What goes wrong is for that read to tell.
func (h *hugeReads) prepare(file vfs.HugePager, sequence uint64, from, to int64) (loaded int) {
	for size := int64(0); from < to; from += size {
		page := hugePage{sequence, from / vfs.HugePage}
		begin := page.number * vfs.HugePage
		if size = min(to, begin+vfs.HugePage) - from; h.use(page, size) {
			continue
		}
		cached, err := file.Cached(from, size)
		if err != nil {
			break
		}
		if h.meet(page, size, cached) && file.LoadHugePage(begin) == nil {
			loaded++
		}
	}
	return loaded
}

// use counts a read of a page, if that is a known one.
func (h *hugeReads) use(page hugePage, size int64) (known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.place(page)
	if p.hugePage != page || p.unused == 0 {
		return false
	}
	saved := min(size+readCost, p.unused)
	if p.unused -= saved; p.loaded {
		h.unused = max(h.unused-saved, 0)
	}
	return true
}

// meet counts a read of a page that is not known, and says whether the page shall be loaded.
func (h *hugeReads) meet(page hugePage, size int64, cached bool) (load bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	rest := vfs.HugePage - size
	if !cached {
		if h.unused = max(h.unused-(size+readCost)/trialShare, 0); h.unused+rest > maxUnused {
			return false
		}
		h.unused += rest
	}
	*h.place(page) = knownPage{page, rest, !cached}
	return !cached
}

// place is where a page is remembered. Half of the places lie between those of two segments that follow each other.
func (h *hugeReads) place(page hugePage) *knownPage {
	return &h.known[(page.sequence*knownPages/2+uint64(page.number))%knownPages]
}

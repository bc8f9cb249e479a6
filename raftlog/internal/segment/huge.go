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
	maxUnused = 128 << 20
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
	loaded chan struct{} // closed when its load has ended; nil: it was cached before
}

// prepare returns how many pages it has loaded for a read. What goes wrong is for that read to tell.
func (h *hugeReads) prepare(file vfs.HugePager, sequence uint64, from, to int64) (loaded int) {
	for from < to {
		page := hugePage{sequence, from / vfs.HugePage}
		size := min(to, (page.number+1)*vfs.HugePage) - from
		if h.preparePage(file, page, from, size) {
			loaded++
		}
		from += size
	}
	return loaded
}

// preparePage says whether it has loaded the page. It waits for another reader who does: a read before that would put small pages in the way.
func (h *hugeReads) preparePage(file vfs.HugePager, page hugePage, from, size int64) bool {
	h.mu.Lock()
	loaded, known := h.use(page, size)
	h.mu.Unlock()
	if !known {
		cached, err := file.Cached(from, size)
		if err != nil {
			return false
		}
		var mine bool
		if loaded, mine = h.meet(page, size, cached); mine {
			defer close(loaded)
			return file.LoadHugePage(page.number*vfs.HugePage) == nil
		}
	}
	if loaded != nil {
		<-loaded
	}
	return false
}

// use counts a read of a page, if that is a known one. It needs mu.
func (h *hugeReads) use(page hugePage, size int64) (loaded chan struct{}, known bool) {
	p := h.place(page)
	if p.hugePage != page || p.unused == 0 {
		return nil, false
	}
	saved := min(size+readCost, p.unused)
	if p.unused -= saved; p.loaded != nil {
		h.unused = max(h.unused-saved, 0)
	}
	return p.loaded, true
}

// meet counts a read of a page that was not known, and says whether the caller shall load it.
func (h *hugeReads) meet(page hugePage, size int64, cached bool) (loaded chan struct{}, mine bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if loaded, known := h.use(page, size); known { // another reader was quicker
		return loaded, false
	}
	rest := vfs.HugePage - size
	if !cached {
		if h.unused = max(h.unused-(size+readCost)/trialShare, 0); h.unused+rest > maxUnused {
			return nil, false
		}
		h.unused, loaded = h.unused+rest, make(chan struct{})
	}
	*h.place(page) = knownPage{page, rest, loaded}
	return loaded, !cached
}

// place is where a page is remembered. Half of the places lie between those of two segments that follow each other.
func (h *hugeReads) place(page hugePage) *knownPage {
	return &h.known[(page.sequence*knownPages/2+uint64(page.number))%knownPages]
}

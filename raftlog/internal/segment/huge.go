package segment

import (
	"sync"
	"time"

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
	// trusted is how long a page is taken for cached without a question to the system.
	trusted = 500 * time.Millisecond
)

// loadHugePages comes before a read from one offset of a segment to another.
func (l *Log) loadHugePages(file vfs.File, s *segment, from, to int64) {
	pager, ok := file.(vfs.HugePager)
	if !ok || !l.files.readsAhead() {
		return
	}
	if loaded := l.huge.prepare(pager, l.o.Now(), s.head.sequence, from, to); loaded > 0 && l.o.HugePageBytes != nil {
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

// knownPage is one that was cached, until readers have used it up.
type knownPage struct {
	hugePage
	unused int64
	asked  time.Time     // when the system has last said so
	loaded chan struct{} // closed when its load has ended; nil: it was cached before
}

// pageRead is the part of a read that lies in one page.
type pageRead struct {
	hugePage
	from, size int64
	now        time.Time
}

// prepare returns how many pages it has loaded for a read. What goes wrong is for that read to tell.
func (h *hugeReads) prepare(file vfs.HugePager, now time.Time, sequence uint64, from, to int64) (loaded int) {
	for from < to {
		r := pageRead{hugePage: hugePage{sequence, from / vfs.HugePage}, from: from, now: now}
		r.size = min(to, (r.number+1)*vfs.HugePage) - from
		if h.preparePage(file, &r) {
			loaded++
		}
		from += r.size
	}
	return loaded
}

// preparePage says whether it has loaded the page. It waits for another reader who does: a read before that would put small pages in the way.
func (h *hugeReads) preparePage(file vfs.HugePager, r *pageRead) bool {
	h.mu.Lock()
	loaded, known := h.use(r)
	h.mu.Unlock()
	if !known {
		cached, err := file.Cached(r.from, r.size)
		if err != nil {
			return false
		}
		var mine bool
		if loaded, mine = h.meet(r, cached); mine {
			defer close(loaded)
			return file.LoadHugePage(r.number*vfs.HugePage) == nil
		}
	}
	if loaded != nil {
		<-loaded
	}
	return false
}

// use counts a read, if its page is known and trusted. It needs mu.
func (h *hugeReads) use(r *pageRead) (loaded chan struct{}, known bool) {
	p := h.place(r.hugePage)
	if p.hugePage != r.hugePage || p.unused == 0 || r.now.Sub(p.asked) > trusted {
		return nil, false
	}
	saved := min(r.size+readCost, p.unused)
	if p.unused -= saved; p.loaded != nil {
		h.unused = max(h.unused-saved, 0)
	}
	return p.loaded, true
}

// meet counts a read about which the system was asked, and says whether the caller shall load its page.
func (h *hugeReads) meet(r *pageRead, cached bool) (loaded chan struct{}, mine bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.place(r.hugePage)
	if cached && p.hugePage == r.hugePage {
		p.asked = r.now
	}
	if loaded, known := h.use(r); known { // it is still there, or another reader was quicker
		return loaded, false
	}
	rest := vfs.HugePage - r.size
	if !cached {
		if h.unused = max(h.unused-(r.size+readCost)/trialShare, 0); h.unused+rest > maxUnused {
			return nil, false
		}
		h.unused, loaded = h.unused+rest, make(chan struct{})
	}
	*p = knownPage{r.hugePage, rest, r.now, loaded}
	return loaded, !cached
}

// place is where a page is remembered. Half of the places lie between those of two segments that follow each other.
func (h *hugeReads) place(page hugePage) *knownPage {
	return &h.known[(page.sequence*knownPages/2+uint64(page.number))%knownPages]
}

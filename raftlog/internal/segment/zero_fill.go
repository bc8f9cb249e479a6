package segment

import (
	"errors"
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// zeroChunkBytes is the size of one zero-fill write. An append that catches up waits for at most one chunk.
const zeroChunkBytes = 256 << 10

var zeroChunk [zeroChunkBytes]byte

// zeroFillMaxSync is the average sync size up to which zero-filling pays off. A smaller sync mostly waits for the file
// system journal, which zero-filling avoids; a larger one mostly writes data, which zero-filling doubles.
const zeroFillMaxSync = 512 << 10

// zeroFiller coordinates zero-filling ahead of the tail with appends.
//
// Invariant: bytes of seg's file below zeroed are never zeroed, and appends write only below zeroed, which claim
// advances.
type zeroFiller struct {
	mu      sync.Mutex
	seg     *segment  // the tail
	zeroed  int64     // the file is written, with entries or zeros, up to here
	busy    int64     // [zeroed, busy) is being zeroed; 0 if idle
	filling bool      // set until the target is reached
	held    bool      // zero-filling is paused
	perSync int64     // moving average of the bytes per sync
	free    sync.Cond // signaled when busy returns to 0
}

// zeroRange is a file range to zero-fill.
type zeroRange struct {
	seg      *segment
	from, to int64
	last     bool // sync afterwards
}

// start switches to a new tail whose entries will begin at end.
func (a *zeroFiller) start(s *segment, end int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.free.L = &a.mu
	for a.busy != 0 {
		a.free.Wait()
	}
	a.seg = s
	a.zeroed = end
	a.filling = false
	if s.head.flags&flagWritten != 0 {
		a.zeroed = s.size
	}
}

// hold pauses or resumes zero-filling. A direct write fails if adjacent pages in the page cache change concurrently.
func (a *zeroFiller) hold(held bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.held = held
	for held && a.busy != 0 {
		a.free.Wait()
	}
}

// synced records the size of a sync.
func (a *zeroFiller) synced(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.perSync += (bytes - a.perSync) / 4
}

// claim reserves the tail's file up to offset to for an append.
func (a *zeroFiller) claim(to int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.busy != 0 && to > a.zeroed {
		a.free.Wait()
	}
	a.zeroed = max(a.zeroed, to)
}

// due reports whether next would return work.
func (a *zeroFiller) due(end, distance int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.isDue(end, distance)
}

// isDue implements due. The caller must hold mu.
func (a *zeroFiller) isDue(end, distance int64) bool {
	return !a.held && a.busy == 0 && a.perSync <= zeroFillMaxSync && (a.filling || a.zeroed-end <= distance/2) &&
		a.zeroed < min(a.seg.size, end+distance)
}

// next returns the next range to zero, to keep distance bytes zeroed ahead of end. Filling starts when less than half
// of that remains. The caller writes the zeros and then calls wrote.
func (a *zeroFiller) next(end, distance int64) (zeroRange, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isDue(end, distance) {
		return zeroRange{}, false
	}
	target := min(a.seg.size, end+distance)
	a.busy = min(target, a.zeroed+zeroChunkBytes)
	a.filling = a.busy < target
	return zeroRange{a.seg, a.zeroed, a.busy, !a.filling}, true
}

// wrote completes the range returned by next.
func (a *zeroFiller) wrote() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.zeroed, a.busy = a.busy, 0
	a.free.Broadcast()
}

// writeZeros zero-fills a range returned by next. It writes to the active segment, so a failure fails the log.
func (l *Log) writeZeros(z zeroRange) {
	file, err := l.files.acquire(z.seg)
	if err != nil { // the log was closed concurrently
		l.worker.zeroFill.wrote()
		return
	}
	defer l.files.release(z.seg)
	_, err = file.WriteAt(zeroChunk[:z.to-z.from], z.from)
	l.worker.zeroFill.wrote()
	if errors.Is(err, vfs.ErrNoSpace) {
		return // the zeros are an optimization
	}
	if err == nil && z.last {
		err = file.SyncData()
	}
	if err != nil {
		_ = l.fail(err)
	}
}

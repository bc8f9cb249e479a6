package nullbroker

import (
	"context"
	"errors"
	"os"
	"slices"
	"sort"
	"sync"
	"syscall"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/notify"
	"github.com/duolog/duolog/internal/vfs"
)

// Log is the bare broker's single file. Data that arrives during a write round joins the next round. The file is a
// prewritten, memory-mapped ring, so a write needs no new page, a sync no journal commit, and a read no system call.
// There is no validation or recovery.
type Log struct {
	file   vfs.File
	mapped []byte
	syncs  bool
	work   notify.Signal
	grown  notify.Broadcast

	mu     sync.Mutex // guards the fields below and all queues
	next   *round
	end    int64 // appended position; the file offset is the position modulo the file size
	stored int64 // position written, and synced if enabled
}

// A round is the data covered by one write and one sync.
type round struct {
	log    *Log
	pieces []piece
	done   chan struct{}
	then   []func(quick bool)
}

type piece struct {
	at     int64
	bytes  []byte
	memory *memory.Block // owns bytes
}

// A queue holds the positions of its batches or messages.
type queue []entry

type entry struct {
	at, size int64
	end      int64 // the next offset after this entry
}

// fillStep is the write size for prefilling the file. The kernel caches larger writes in larger pages, which makes
// small syncs more expensive.
const fillStep = 64 << 10

// NewLog creates a file of the given size. If syncs is set, data is synced before it is acknowledged or read.
func NewLog(name string, size int64, syncs bool) (_ *Log, err error) {
	l := &Log{syncs: syncs, work: notify.NewSignal()}
	if l.file, err = (vfs.Disk{}).Create(name); err != nil {
		return nil, err
	}
	zeros := make([]byte, fillStep)
	for at := int64(0); at < size && err == nil; at += fillStep {
		_, err = l.file.WriteAt(zeros, at)
	}
	if err = errors.Join(err, l.file.Sync()); err == nil {
		l.mapped, err = mapFile(name, size)
	}
	if err != nil {
		return nil, errors.Join(err, l.file.Close())
	}
	return l, nil
}

func mapFile(name string, size int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // the mapping stays valid
	return syscall.Mmap(int(f.Fd()), 0, int(size), syscall.PROT_READ, syscall.MAP_SHARED)
}

// append adds bytes to a queue and sets its end offset. It retains their memory until they are written.
func (l *Log) append(q *queue, end int64, bytes []byte, memory *memory.Block) *round {
	l.mu.Lock()
	defer l.mu.Unlock()
	size, ring := int64(len(bytes)), int64(len(l.mapped))
	if left := ring - l.end%ring; size > left {
		l.end += left
	}
	if l.next == nil {
		l.next = &round{log: l, done: make(chan struct{})}
		l.work.Notify()
	}
	memory.Hold()
	l.next.pieces = append(l.next.pieces, piece{l.end, bytes, memory})
	*q = append(*q, entry{l.end, size, end})
	l.end += size
	return l.next
}

// Then implements remoting.Event.
func (r *round) Then(f func(quick bool)) {
	r.log.mu.Lock()
	over := r.pieces == nil
	if !over {
		r.then = append(r.then, f)
	}
	r.log.mu.Unlock()
	if over {
		f(true)
	}
}

func (r *round) wait(ctx context.Context) error {
	select {
	case <-r.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run writes rounds until ctx is canceled.
func (l *Log) run(ctx context.Context) error {
	for {
		select {
		case <-l.work:
		case <-ctx.Done():
			return l.file.Close()
		}
		l.mu.Lock()
		r, end := l.next, l.end
		l.next = nil
		l.mu.Unlock()
		if err := l.write(r.pieces); err != nil {
			return errors.Join(err, l.file.Close())
		}
		l.mu.Lock()
		l.stored, r.pieces = end, nil
		l.mu.Unlock()
		close(r.done)
		for _, f := range r.then {
			f(true)
		}
		l.grown.Notify()
	}
}

// write writes the pieces with one system call, or two if the ring wraps around.
func (l *Log) write(pieces []piece) error {
	ring, buffers := int64(len(l.mapped)), make([][]byte, 0, len(pieces))
	from := pieces[0].at
	for i, p := range pieces {
		buffers = append(buffers, p.bytes)
		if i+1 < len(pieces) && pieces[i+1].at/ring == from/ring {
			continue
		}
		if _, err := l.file.WriteVAt(buffers, from%ring); err != nil {
			return err
		}
		buffers, from = buffers[:0], pieces[min(i+1, len(pieces)-1)].at
	}
	for _, p := range pieces {
		p.memory.Release()
	}
	if !l.syncs {
		return nil
	}
	return l.file.SyncData()
}

var errOverwritten = errors.New("the bare broker's file is too small: requested data was overwritten")

// read returns a queue's stored entries from an offset, up to the entry and byte limits. It returns at least one entry
// if any exists.
func (l *Log) read(q *queue, from int64, maxEntries int, bytes int64) ([][]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ring, entries := int64(len(l.mapped)), (*q)[sort.Search(len(*q), func(i int) bool { return (*q)[i].end > from }):]
	if len(entries) > 0 && entries[0].at < l.end-ring {
		return nil, errOverwritten
	}
	found := slices.Grow([][]byte(nil), min(maxEntries, len(entries), 32))
	for _, e := range entries {
		bytes -= e.size
		if e.at >= l.stored || len(found) == maxEntries || bytes < 0 && len(found) > 0 {
			break
		}
		found = append(found, l.mapped[e.at%ring:][:e.size])
	}
	return found, nil
}

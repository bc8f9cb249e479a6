package compacted

import (
	"maps"
	"slices"
	"sync"

	"github.com/duolog/duolog/internal/sealed"
)

// ErrGone means that the set was closed, or that its files belong to a replaced generation of the log and a new set has
// taken over.
var ErrGone = sealed.ErrClosed

// Options holds a set's limits. A zero field selects the default.
type Options struct {
	// FileBytes is the size at which a new file is started. Default 1 GiB.
	FileBytes int64
	// OpenFiles is the maximum number of idle open files. Default 64.
	OpenFiles int
}

// Set holds the compacted parts of a shard's queues. It is safe for concurrent use, but only one Write or Drop may run
// per queue.
type Set struct {
	dir     *sealed.Dir
	options Options

	open *sealed.Handles

	mu     sync.Mutex // guards queues; never held during I/O
	queues map[uint64][]piece
}

// Part is offsets From to To, exclusive, of a queue in one file.
type Part struct {
	Number, Queue uint64 // file number; queue ID
	From, To      int64
	// Batches, Records and Bytes count the retained data. They are estimates if a newer file replaces part of the
	// range.
	Batches, Records, Bytes int64
	MaxTime                 int64 // highest record timestamp, ms
	Made                    int64 // log time
	Horizon                 int64 // earliest tombstone expiry; 0 if there is none
}

// file is a sealed file of the set.
type file struct {
	*sealed.Content
	made    int64 // log time
	extents []extent
	live    int // number of live pieces; guarded by Set.mu
}

// piece is the part of an extent that no newer file has replaced.
type piece struct {
	from, to int64
	file     *file
	extent   *extent
}

// Open reads the last block of every file. It removes fully superseded files left by a crash.
func Open(dir *sealed.Dir, o Options) (*Set, error) {
	if o.FileBytes <= 0 {
		o.FileBytes = 1 << 30
	}
	if o.OpenFiles <= 0 {
		o.OpenFiles = 64
	}
	s := &Set{dir: dir, options: o, queues: map[uint64][]piece{}, open: dir.Handles(o.OpenFiles)}
	var files []*file
	for _, name := range dir.Names() { // in order of numbers
		c, err := dir.Content(name, magic)
		if err != nil {
			return nil, err
		}
		f := &file{Content: c}
		if f.made, f.extents, err = decodeNote(c); err != nil {
			return nil, err
		}
		files = append(files, f)
		s.add(f)
	}
	return s, dir.Remove(unused(files)...)
}

// unused returns the names of the files without live pieces.
func unused(files []*file) (names []string) {
	for _, f := range files {
		if f.live == 0 {
			names = append(names, f.Name)
		}
	}
	return names
}

// add makes a file replace its ranges in other files, and returns those files. The caller holds mu.
func (s *Set) add(f *file) (others []*file) {
	for i := range f.extents {
		x := &f.extents[i]
		others = append(others, s.replace(x.queue, cover(s.queues[x.queue], piece{x.from, x.to, f, x}))...)
	}
	return others
}

// cover puts a new piece over others.
func cover(old []piece, p piece) (out []piece) {
	for _, o := range old {
		if o.from < p.from {
			o.to = min(o.to, p.from)
			out = append(out, o)
		}
	}
	out = append(out, p)
	for _, o := range old {
		if o.to > p.to {
			o.from = max(o.from, p.to)
			out = append(out, o)
		}
	}
	return out
}

// replace sets a queue's pieces and returns the files of its previous pieces. The caller holds mu.
func (s *Set) replace(queue uint64, pieces []piece) (had []*file) {
	for _, p := range s.queues[queue] {
		p.file.live--
		if !slices.Contains(had, p.file) {
			had = append(had, p.file)
		}
	}
	for _, p := range pieces {
		p.file.live++
	}
	s.queues[queue] = pieces
	if len(pieces) == 0 {
		delete(s.queues, queue)
	}
	return had
}

// remove closes and removes those of the files that have no live pieces.
func (s *Set) remove(files []*file) error {
	s.mu.Lock()
	names := unused(files)
	s.mu.Unlock()
	s.open.Forget(names...)
	slices.Sort(names)
	return s.dir.Remove(slices.Compact(names)...)
}

// Close closes the files. Later calls fail.
func (s *Set) Close() { s.open.Close() }

// Queues lists the queues that have files, ascending.
func (s *Set) Queues() []uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.queues))
}

// End returns the offset from which a queue is in the log, or 0 if it has no files.
func (s *Set) End(queue uint64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return end(s.queues[queue])
}

func end(pieces []piece) int64 {
	if len(pieces) == 0 {
		return 0
	}
	return pieces[len(pieces)-1].to
}

// Parts describes a queue's ranges in the files, in offset order.
func (s *Set) Parts(queue uint64) []Part {
	s.mu.Lock()
	defer s.mu.Unlock()
	var parts []Part
	for _, p := range s.queues[queue] {
		parts = append(parts, p.part())
	}
	return parts
}

func (p *piece) part() Part {
	x := p.extent
	share := func(n int64) int64 {
		if p.from == x.from && p.to == x.to {
			return n
		}
		return int64(float64(n) * float64(p.to-p.from) / float64(x.to-x.from))
	}
	return Part{
		Number: p.file.Number, Queue: x.queue, From: p.from, To: p.to, Batches: share(x.batches),
		Records: share(x.records), Bytes: share(x.bytes),
		MaxTime: x.maxTime, Made: p.file.made, Horizon: x.horizon,
	}
}

// Drop removes a queue's files that lie entirely below its new start offset.
func (s *Set) Drop(queue uint64, below int64) error {
	s.mu.Lock()
	pieces := s.queues[queue]
	n := 0
	for n < len(pieces) && pieces[n].to <= below {
		n++
	}
	if n == 0 {
		s.mu.Unlock()
		return nil
	}
	had := s.replace(queue, slices.Clone(pieces[n:]))
	s.mu.Unlock()
	return s.remove(had)
}

// DropQueues removes the files of deleted queues.
func (s *Set) DropQueues(queues ...uint64) error {
	s.mu.Lock()
	var had []*file
	for _, queue := range queues {
		had = append(had, s.replace(queue, nil)...)
	}
	s.mu.Unlock()
	return s.remove(had)
}

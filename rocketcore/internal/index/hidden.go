package index

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
)

// Hidden describes a batch that was stored without offsets and is therefore invisible to readers of its queue: a
// delayed message until it is due, or a transactional message until it is committed. The row is stored in the segment
// that holds the bytes. A Ref is stored where the batch receives its offsets.
type Hidden struct {
	Due    int64  // ms
	At     uint64 // position of the first record: index of its log entry << 20 | ordinal
	Queue  uint64 // ID of the target queue
	Offset uint32 // of the append command in the segment file
	Size   uint32 // of the append command, below 1<<26
	Count  uint32 // records, below 1<<20
	Tag    int32  // Java hash of the records' common tag, if HasTag
	IDHash uint32 // caller-defined lookup value
	HasTag bool
}

// Key returns the row's sort key.
func (p *Hidden) Key() HiddenKey { return HiddenKey{p.Due, p.At} }

// HiddenKey orders hidden batches by due time and then by position.
type HiddenKey struct {
	Due int64
	At  uint64
}

// Compare orders keys.
func (k HiddenKey) Compare(l HiddenKey) int {
	return cmp.Or(cmp.Compare(k.Due, l.Due), cmp.Compare(k.At, l.At))
}

// Ref records that the batch at position Body, hidden until Due, was delivered at position At to Queue, with offsets
// starting at Base.
type Ref struct {
	At, Body uint64
	Due      int64
	Queue    uint64
	Base     int64
	Count    uint32
}

const (
	hiddenBytes = 48
	refBytes    = 48

	hiddenHasTag = 1 << 0
)

func putHidden(b []byte, p *Hidden) {
	le := binary.LittleEndian
	le.PutUint64(b, uint64(p.Due))
	le.PutUint64(b[8:], p.At)
	le.PutUint64(b[16:], p.Queue)
	le.PutUint32(b[24:], p.Offset)
	le.PutUint32(b[28:], p.Size)
	le.PutUint32(b[32:], p.Count)
	le.PutUint32(b[36:], uint32(p.Tag))
	le.PutUint32(b[40:], p.IDHash)
	flags := uint32(0)
	if p.HasTag {
		flags |= hiddenHasTag
	}
	le.PutUint32(b[44:], flags)
}

func getHidden(b []byte) Hidden {
	le := binary.LittleEndian
	return Hidden{
		Due: int64(le.Uint64(b)), At: le.Uint64(b[8:]), Queue: le.Uint64(b[16:]), Offset: le.Uint32(b[24:]),
		Size:  le.Uint32(b[28:]),
		Count: le.Uint32(b[32:]), Tag: int32(le.Uint32(b[36:])), IDHash: le.Uint32(b[40:]),
		HasTag: le.Uint32(b[44:])&hiddenHasTag != 0,
	}
}

func putRef(b []byte, r *Ref) {
	le := binary.LittleEndian
	le.PutUint64(b, r.At)
	le.PutUint64(b[8:], r.Body)
	le.PutUint64(b[16:], uint64(r.Due))
	le.PutUint64(b[24:], r.Queue)
	le.PutUint64(b[32:], uint64(r.Base))
	le.PutUint32(b[40:], r.Count)
	le.PutUint32(b[44:], 0)
}

func getRef(b []byte) Ref {
	le := binary.LittleEndian
	return Ref{
		At: le.Uint64(b), Body: le.Uint64(b[8:]), Due: int64(le.Uint64(b[16:])), Queue: le.Uint64(b[24:]),
		Base: int64(le.Uint64(b[32:])), Count: le.Uint32(b[40:]),
	}
}

// rows is a list of pointer-free values that grows without copying.
type rows[T any] struct {
	chunks [][]T
	n      int
}

const (
	firstRows = 64
	rowsChunk = 4096
)

func (r *rows[T]) add(v T) {
	if r.n < firstRows { // most segments have none, or a few
		if r.chunks == nil {
			r.chunks = [][]T{make([]T, 0, firstRows)}
		}
	} else if r.n == firstRows {
		r.chunks[0] = append(make([]T, 0, rowsChunk), r.chunks[0]...)
	} else if r.n%rowsChunk == 0 {
		r.chunks = append(r.chunks, make([]T, 0, rowsChunk))
	}
	last := &r.chunks[len(r.chunks)-1]
	*last = append(*last, v)
	r.n++
}

func (r *rows[T]) at(i int) *T { return &r.chunks[i/rowsChunk][i%rowsChunk] }

// search returns the index of the first row for which beyond is true.
func (r *rows[T]) search(beyond func(*T) bool) int {
	return sort.Search(r.n, func(i int) bool { return beyond(r.at(i)) })
}

// Hide adds a batch without offsets. Positions must increase. The caller holds guard's write lock.
func (m *Memory) Hide(p *Hidden) { m.hidden.add(*p) }

// Refer adds a reference to a hidden batch. Positions must increase. The caller holds guard's write lock.
func (m *Memory) Refer(r *Ref) { m.refs.add(*r) }

// writeHidden writes the section of hidden batches, sorted by due time, and the section of refs. Empty sections are
// omitted.
func (m *Memory) writeHidden(w *writer) {
	if m.hidden.n > 0 {
		order := make([]uint32, m.hidden.n)
		for i := range order {
			order[i] = uint32(i)
		}
		slices.SortFunc(order, func(a, b uint32) int {
			return m.hidden.at(int(a)).Key().Compare(m.hidden.at(int(b)).Key())
		})
		w.begin(sectionHidden)
		for _, i := range order {
			putHidden(w.row(), m.hidden.at(int(i)))
		}
	}
	if m.refs.n > 0 {
		w.begin(sectionRefs)
		for i := range m.refs.n {
			putRef(w.row(), m.refs.at(i))
		}
	}
}

// Hidden finds the row of a hidden batch.
func (l Leaf) Hidden(k HiddenKey) (p Hidden, ok bool, err error) {
	if m := l.memory; m != nil {
		m.guard.Lock()
		defer m.guard.Unlock()
		i := m.hidden.search(func(p *Hidden) bool { return p.At >= k.At })
		if i == m.hidden.n || m.hidden.at(i).Key() != k {
			return Hidden{}, false, nil
		}
		return *m.hidden.at(i), true, nil
	}
	err = l.set.with(Name{0, l.sequence}, func(f *file) error {
		i, err := f.searchHidden(k, false)
		if err != nil || uint64(i) == f.head.section(sectionHidden).rows {
			ok = false
			return err
		}
		p, err = f.hidden(i)
		ok = err == nil && p.Key() == k
		return err
	})
	return p, ok, err
}

// hiddenPart is the number of rows read per lock acquisition.
const hiddenPart = 1024

// EachHidden visits the hidden batches with keys above after. Rows of a sidecar are visited in key order until visit
// returns false. Rows in memory are all visited, in position order.
func (l Leaf) EachHidden(after HiddenKey, visit func(*Hidden) bool) error {
	part := make([]Hidden, 0, hiddenPart)
	if m := l.memory; m != nil {
		for i, n := 0, 1; i < n; i += hiddenPart {
			part = part[:0]
			m.guard.Lock()
			n = m.hidden.n
			for j := i; j < min(i+hiddenPart, n); j++ {
				if p := m.hidden.at(j); p.Key().Compare(after) > 0 {
					part = append(part, *p)
				}
			}
			m.guard.Unlock()
			for j := range part {
				visit(&part[j])
			}
		}
		return nil
	}
	for more := true; more; {
		part = part[:0]
		err := l.set.with(Name{0, l.sequence}, func(f *file) error {
			part = part[:0]
			i, err := f.searchHidden(after, true)
			for ; err == nil && len(part) < hiddenPart && uint64(i) < f.head.section(sectionHidden).rows; i++ {
				var p Hidden
				if p, err = f.hidden(i); err == nil {
					part = append(part, p)
				}
			}
			return err
		})
		if err != nil {
			return err
		}
		for j := range part {
			after = part[j].Key()
			if !visit(&part[j]) {
				return nil
			}
		}
		more = len(part) == hiddenPart
	}
	return nil
}

// LastHidden returns the highest key in a leaf, or false if it has none. For a leaf in memory, which is unsorted, it
// returns the maximum possible key.
func (l Leaf) LastHidden() (k HiddenKey, ok bool, err error) {
	if m := l.memory; m != nil {
		m.guard.Lock()
		defer m.guard.Unlock()
		return HiddenKey{1<<63 - 1, 1<<64 - 1}, m.hidden.n > 0, nil
	}
	err = l.set.with(Name{0, l.sequence}, func(f *file) error {
		n := f.head.section(sectionHidden).rows
		if ok = n > 0; !ok {
			return nil
		}
		p, err := f.hidden(int(n) - 1)
		k = p.Key()
		return err
	})
	return k, ok, err
}

// Ref returns the reference of the entry at a position.
func (l Leaf) Ref(at uint64) (r Ref, ok bool, err error) {
	err = l.refs(func(r *Ref) bool { return r.At >= at }, func(found *Ref) bool {
		r, ok = *found, found.At == at
		return false
	})
	return r, ok, err
}

// EachRef visits a leaf's refs, in the order of positions.
func (l Leaf) EachRef(visit func(*Ref) bool) error {
	return l.refs(func(*Ref) bool { return true }, visit)
}

func (l Leaf) refs(from func(*Ref) bool, visit func(*Ref) bool) error {
	if m := l.memory; m != nil {
		m.guard.Lock()
		i := m.refs.search(from)
		m.guard.Unlock()
		for more := true; more; i++ {
			m.guard.Lock()
			var r Ref
			more = i < m.refs.n
			if more {
				r = *m.refs.at(i)
			}
			m.guard.Unlock()
			more = more && visit(&r)
		}
		return nil
	}
	return l.set.with(Name{0, l.sequence}, func(f *file) error {
		s := f.head.section(sectionRefs)
		i, err := f.searchRefs(from)
		for more := true; err == nil && more && uint64(i) < s.rows; i++ {
			var row []byte
			if row, err = f.row(s, uint64(i)); err == nil {
				r := getRef(row)
				more = visit(&r)
			}
		}
		return err
	})
}

func (f *file) hidden(i int) (Hidden, error) {
	row, err := f.row(f.head.section(sectionHidden), uint64(i))
	if err != nil {
		return Hidden{}, err
	}
	return getHidden(row), nil
}

// searchHidden returns the number of the first hidden row at or after k, or strictly after k if beyond is set.
func (f *file) searchHidden(k HiddenKey, beyond bool) (int, error) {
	return f.searchRows(sectionHidden, func(row []byte) bool {
		p := getHidden(row)
		c := p.Key().Compare(k)
		return c > 0 || c == 0 && !beyond
	})
}

func (f *file) searchRefs(from func(*Ref) bool) (int, error) {
	return f.searchRows(sectionRefs, func(row []byte) bool {
		r := getRef(row)
		return from(&r)
	})
}

// searchRows is a binary search among a section's rows.
func (f *file) searchRows(kind uint32, beyond func(row []byte) bool) (int, error) {
	s := f.head.section(kind)
	var failed error
	i := sort.Search(int(s.rows), func(i int) bool {
		row, err := f.row(s, uint64(i))
		if err != nil {
			failed = err
			return true
		}
		return beyond(row)
	})
	return i, failed
}

// Leaves returns the leaves of all segments, in order.
func (s *Set) Leaves() []Leaf {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Leaf, 0, len(s.states)+1)
	for _, st := range s.states {
		out = s.leavesOf(out, st)
	}
	return out
}

// LeafAt returns the leaf that covers a log index, if its segment still exists.
func (s *Set) LeafAt(index uint64) (Leaf, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := sort.Search(len(s.states), func(i int) bool { return s.states[i].First > index })
	if i == 0 || s.states[i-1].Closed && s.states[i-1].Last < index {
		return Leaf{}, false
	}
	leaves := s.leavesOf(nil, s.states[i-1])
	for j := len(leaves) - 1; j >= 0; j-- {
		if m := leaves[j].memory; m == nil || m.from <= index {
			return leaves[j], true
		}
	}
	return Leaf{}, false
}

package index

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/duolog/duolog/internal/vfs"
)

// writeSidecar writes the sidecar of a segment from m, which covers its entries first..last and must no longer change.
func writeSidecar(fs vfs.FS, dir string, uid [16]byte, m *Memory, first, last uint64) error {
	w, err := newWriter(fs, dir, header{
		name: Name{0, m.sequence}, uid: uid, first: first, last: last, origin: m.origin,
	})
	if err != nil {
		return err
	}
	order := m.sorted()
	w.begin(sectionRuns)
	keys := newFirstKeys()
	from := uint32(0)
	for _, i := range order {
		r := m.runs[i].Run
		r.first = from
		from += uint32(r.Count)
		keys.add(&r)
		putRun(w.row(), &r)
	}
	keys.write(w)
	w.begin(sectionEntries)
	for _, i := range order {
		r := &m.runs[i]
		for n := range r.Count {
			block, slot := locate(n)
			putPacked(w.row(), m.slot(r, block, slot))
		}
	}
	w.begin(sectionMoments)
	for _, at := range m.moments {
		row := w.row()
		binary.LittleEndian.PutUint64(row, at.Index)
		binary.LittleEndian.PutUint64(row[8:], uint64(at.Time))
	}
	m.writeEndings(w)
	m.writeHidden(w)
	return w.commit()
}

// sorted returns the runs' numbers by queue and base.
func (m *Memory) sorted() []int {
	order := make([]int, len(m.runs))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(m.runs[a].Queue, m.runs[b].Queue), cmp.Compare(m.runs[a].Base, m.runs[b].Base))
	})
	return order
}

// firstKeys collects the first key of every block of runs.
type firstKeys struct {
	keys []firstKey
	n    int
	per  int
}

func newFirstKeys() *firstKeys {
	return &firstKeys{per: (&section{bytes: runBytes}).perBlock()}
}

func (f *firstKeys) add(r *Run) {
	if f.n%f.per == 0 {
		f.keys = append(f.keys, firstKey{r.Queue, r.Base})
	}
	f.n++
}

func (f *firstKeys) write(w *writer) {
	w.begin(sectionFirstKeys)
	for _, k := range f.keys {
		row := w.row()
		binary.LittleEndian.PutUint64(row, k.queue)
		binary.LittleEndian.PutUint64(row[8:], uint64(k.base))
	}
}

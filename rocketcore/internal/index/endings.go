package index

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"sort"
)

// Ending is the commit or abort of a Kafka transaction in a queue. The row is stored in the segment of the control
// batch, so a reader of the transaction's records finds the outcome by searching forward.
type Ending struct {
	Queue    uint64
	Last     int64  // offset of the control batch
	First    int64  // offset of the transaction's first record in the queue
	Producer int64  // producer ID
	At       uint64 // position of the control batch
	Aborted  bool
}

const (
	endingBytes = 48

	endingAborted = 1 << 0
)

func putEnding(b []byte, e *Ending) {
	le := binary.LittleEndian
	le.PutUint64(b, e.Queue)
	le.PutUint64(b[8:], uint64(e.Last))
	le.PutUint64(b[16:], uint64(e.First))
	le.PutUint64(b[24:], uint64(e.Producer))
	le.PutUint64(b[32:], e.At)
	flags := uint64(0)
	if e.Aborted {
		flags |= endingAborted
	}
	le.PutUint64(b[40:], flags)
}

func getEnding(b []byte) Ending {
	le := binary.LittleEndian
	return Ending{
		Queue: le.Uint64(b), Last: int64(le.Uint64(b[8:])), First: int64(le.Uint64(b[16:])),
		Producer: int64(le.Uint64(b[24:])),
		At:       le.Uint64(b[32:]), Aborted: le.Uint64(b[40:])&endingAborted != 0,
	}
}

// compare orders endings as in a sidecar.
func (e *Ending) compare(queue uint64, last int64) int {
	return cmp.Or(cmp.Compare(e.Queue, queue), cmp.Compare(e.Last, last))
}

// End adds the ending of a transaction. Positions, and offsets within a queue, must increase. The caller holds guard's
// write lock.
func (m *Memory) End(e *Ending) {
	if m.endingsOf == nil {
		m.endingsOf = map[uint64][]uint32{}
	}
	m.endingsOf[e.Queue] = append(m.endingsOf[e.Queue], uint32(m.endings.n))
	m.endings.add(*e)
}

// writeEndings writes the section of endings, sorted by queue and offset. An empty section is omitted.
func (m *Memory) writeEndings(w *writer) {
	if m.endings.n == 0 {
		return
	}
	w.begin(sectionEndings)
	for _, queue := range slices.Sorted(maps.Keys(m.endingsOf)) {
		for _, i := range m.endingsOf[queue] {
			putEnding(w.row(), m.endings.at(int(i)))
		}
	}
}

// endingsPart is the number of rows read per lock acquisition.
const endingsPart = 64

// EachEnding visits the endings of a queue's transactions from an offset on, in order, until visit returns false.
func (l Leaf) EachEnding(queue uint64, from int64, visit func(*Ending) bool) error {
	var buf [endingsPart]Ending
	for {
		part, err := l.someEndings(buf[:0], queue, from)
		if err != nil {
			return err
		}
		for i := range part {
			if !visit(&part[i]) {
				return nil
			}
		}
		if len(part) < endingsPart {
			return nil
		}
		from = part[len(part)-1].Last + 1
	}
}

// someEndings appends up to endingsPart rows to part.
func (l Leaf) someEndings(part []Ending, queue uint64, from int64) ([]Ending, error) {
	if m := l.memory; m != nil {
		m.guard.Lock()
		defer m.guard.Unlock()
		of := m.endingsOf[queue]
		for _, i := range of[sort.Search(len(of), func(i int) bool { return m.endings.at(int(of[i])).Last >= from }):] {
			if len(part) == endingsPart {
				break
			}
			part = append(part, *m.endings.at(int(i)))
		}
		return part, nil
	}
	err := l.set.with(Name{0, l.sequence}, func(f *file) error {
		part = part[:0]
		s := f.head.section(sectionEndings)
		if s.rows == 0 {
			return nil
		}
		i, err := f.searchRows(sectionEndings, func(row []byte) bool {
			e := getEnding(row)
			return e.compare(queue, from) >= 0
		})
		for ; err == nil && len(part) < endingsPart && uint64(i) < s.rows; i++ {
			var row []byte
			if row, err = f.row(s, uint64(i)); err != nil {
				break
			}
			e := getEnding(row)
			if e.Queue != queue {
				break
			}
			part = append(part, e)
		}
		return err
	})
	return part, err
}

func (f *file) inspectEndings(in Inspector) error {
	s := f.head.section(sectionEndings)
	var last Ending
	for i := range s.rows {
		row, err := f.row(s, i)
		if err != nil {
			return err
		}
		e := getEnding(row)
		if i > 0 && last.compare(e.Queue, e.Last) >= 0 || e.First < 0 || e.First >= e.Last {
			return f.corruptf("transaction ending %d is out of order", i)
		}
		last = e
		if in.Ending != nil {
			in.Ending(e)
		}
	}
	return nil
}

package history

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
)

// factKind is the type of a fact. A record's facts are checked in this order.
type factKind uint8

const (
	wasSent factKind = iota // time is the due time
	wasWithdrawn
	wasFound
	wasAcked
	wasRead
)

// fact is one observation of a record.
type fact struct {
	producer name
	number   uint64
	kind     factKind
	queue    name
	offset   int64
	time     int64
}

func (f *fact) compare(g *fact) int {
	return cmp.Or(cmp.Compare(f.producer, g.producer), cmp.Compare(f.number, g.number), cmp.Compare(f.kind, g.kind),
		cmp.Compare(f.queue, g.queue), cmp.Compare(f.offset, g.offset))
}

// factBytes is the encoded size of a fact.
const factBytes = 4 + 8 + 1 + 4 + 8 + 8

func (f *fact) encode(b *[factBytes]byte) {
	binary.LittleEndian.PutUint32(b[0:], uint32(f.producer))
	binary.LittleEndian.PutUint64(b[4:], f.number)
	b[12] = byte(f.kind)
	binary.LittleEndian.PutUint32(b[13:], uint32(f.queue))
	binary.LittleEndian.PutUint64(b[17:], uint64(f.offset))
	binary.LittleEndian.PutUint64(b[25:], uint64(f.time))
}

func (f *fact) decode(b *[factBytes]byte) {
	*f = fact{
		producer: name(binary.LittleEndian.Uint32(b[0:])), number: binary.LittleEndian.Uint64(b[4:]),
		kind:  factKind(b[12]),
		queue: name(binary.LittleEndian.Uint32(b[13:])), offset: int64(binary.LittleEndian.Uint64(b[17:])),
		time: int64(binary.LittleEndian.Uint64(b[25:])),
	}
}

// sorter is an external sorter of facts. It keeps up to limit facts in memory and spills the rest to files.
type sorter struct {
	limit int
	dir   string
	facts []fact
	runs  []*os.File // sorted, already unlinked
}

func (s *sorter) add(f fact) error {
	s.facts = append(s.facts, f)
	if len(s.facts) < s.limit {
		return nil
	}
	return s.spill()
}

// spill writes the in-memory facts to a new file.
func (s *sorter) spill() error {
	file, err := os.CreateTemp(s.dir, "history-")
	if err != nil {
		return fmt.Errorf("sorting a long history: %w", err)
	}
	s.runs = append(s.runs, file)
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	slices.SortFunc(s.facts, func(f, g fact) int { return f.compare(&g) })
	w := bufio.NewWriter(file)
	var b [factBytes]byte
	for i := range s.facts {
		s.facts[i].encode(&b)
		if _, err := w.Write(b[:]); err != nil {
			return fmt.Errorf("sorting a long history: %w", err)
		}
	}
	s.facts = s.facts[:0]
	if err := w.Flush(); err != nil {
		return fmt.Errorf("sorting a long history: %w", err)
	}
	_, err = file.Seek(0, io.SeekStart)
	return err
}

// run is a sorted file with its next fact.
type run struct {
	r    *bufio.Reader
	next fact
}

func (r *run) advance() error {
	var b [factBytes]byte
	if _, err := io.ReadFull(r.r, b[:]); err != nil {
		return err
	}
	r.next.decode(&b)
	return nil
}

// sorted yields all facts in order. It stops after an error.
func (s *sorter) sorted() iter.Seq2[fact, error] {
	return func(yield func(fact, error) bool) {
		slices.SortFunc(s.facts, func(f, g fact) int { return f.compare(&g) })
		var open []*run
		for _, file := range s.runs {
			r := &run{r: bufio.NewReader(file)}
			if err := r.advance(); err != nil {
				yield(fact{}, err)
				return
			}
			open = append(open, r)
		}
		rest := s.facts
		for len(open) > 0 || len(rest) > 0 {
			first := -1 // file index; -1 for the in-memory facts
			var next *fact
			if len(rest) > 0 {
				next = &rest[0]
			}
			for i, r := range open {
				if next == nil || r.next.compare(next) < 0 {
					first, next = i, &r.next
				}
			}
			if !yield(*next, nil) {
				return
			}
			if first < 0 {
				rest = rest[1:]
			} else if err := open[first].advance(); errors.Is(err, io.EOF) {
				open = slices.Delete(open, first, first+1)
			} else if err != nil {
				yield(fact{}, err)
				return
			}
		}
	}
}

func (s *sorter) close() {
	for _, file := range s.runs {
		_ = file.Close() // unlinked temporary file
	}
}

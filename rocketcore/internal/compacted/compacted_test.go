package compacted

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/message"
)

var testUID = [16]byte{4, 5, 6}

func open(fs vfs.FS, o Options) (*Set, error) {
	dir, err := sealed.Open(sealed.Config{FS: fs, Dir: "files", UID: testUID})
	if err != nil {
		return nil, err
	}
	return Open(dir, o)
}

// history generates the original batches of a queue, starting at an offset.
func history(r *rand.Rand, base int64, n, size int) (all []Batch) {
	position, time, before := message.NewPosition(uint64(10+base), 0), 1000+base, 100*base
	for range n {
		b := Batch{
			Base: base, Count: 1 + r.IntN(20), Position: position, Term: 1 + uint64(base)/100, Time: time,
			MaxTime: time - 500 + r.Int64N(1000), Before: before,
			Append: make([]byte, r.IntN(size)),
		}
		b.Records = 1 + r.IntN(b.Count)
		for i := range b.Append {
			b.Append[i] = byte(r.Uint32())
		}
		if r.IntN(4) == 0 {
			b.Horizon = time + r.Int64N(5000)
		}
		if r.IntN(9) == 0 {
			b.Due, b.Prepared = time-1, message.Position(r.Int64N(int64(position)))
		}
		all = append(all, b)
		base, position, time = b.End(), position+message.Position(b.Count), time+r.Int64N(3)
		before += int64(len(b.Append))
		if r.IntN(3) == 0 {
			position = message.NewPosition(position.Index()+1+r.Uint64N(3), 0)
		}
	}
	return all
}

func write(s *Set, queue uint64, from, to int64, batches []Batch) error {
	return s.Write(Span{Queue: queue, From: from, To: to, Made: 77}, func(add func(*Batch) error) error {
		for i := range batches {
			if err := add(&batches[i]); err != nil {
				return err
			}
		}
		return nil
	}, nil)
}

func (b *Batch) text() string {
	short := *b
	short.Append = nil
	return fmt.Sprintf("%+v %d %08x", short, len(b.Append), crc32c.Sum(b.Append))
}

// scan reads a queue from an offset on, up to a number of batches.
func scan(s *Set, queue uint64, from int64, limit int) (got []string, err error) {
	err = s.Scan(context.Background(), queue, from, func(b *Batch) (bool, error) {
		got = append(got, b.text())
		return len(got) < limit, nil
	})
	return got, err
}

// model is the expected content.
type model map[uint64][]Batch

func (m model) check(s *Set, r *rand.Rand, ends map[uint64]int64) error {
	for queue, all := range m {
		if s.End(queue) != ends[queue] {
			return fmt.Errorf("queue %d ends at %d, want %d", queue, s.End(queue), ends[queue])
		}
		last := ends[queue] + 5
		for _, from := range []int64{0, r.Int64N(last), r.Int64N(last), last} {
			limit := 1 + r.IntN(2*len(all)+1)
			var want []string
			for i := range all {
				if all[i].End() > from && len(want) < limit {
					want = append(want, all[i].text())
				}
			}
			got, err := scan(s, queue, from, limit)
			if err != nil || !slices.Equal(got, want) {
				return fmt.Errorf("queue %d from %d on: %d batches, want %d: %w", queue, from, len(got), len(want), err)
			}
			if err := m.find(s, queue, all, from, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// find compares each lookup method with a linear scan.
func (m model) find(s *Set, queue uint64, all []Batch, from int64, r *rand.Rand) error {
	ms, position := int64(0), message.Position(0)
	if len(all) > 0 {
		some := &all[r.IntN(len(all))]
		ms, position = some.Time+r.Int64N(9)-4, some.Position+message.Position(r.IntN(some.Count+3))
	}
	for description, find := range map[string]struct {
		got  func() (*Batch, bool, error)
		want func(*Batch) bool
	}{
		"position": {func() (*Batch, bool, error) {
			return s.At(context.Background(), queue, position)
		}, func(b *Batch) bool { return b.Position <= position && position < b.Position+message.Position(b.Count) }},
		"log time": {func() (*Batch, bool, error) {
			return s.StoredSince(context.Background(), queue, from, ms)
		}, func(b *Batch) bool { return b.End() > from && b.Time >= ms }},
		"record time": {func() (*Batch, bool, error) {
			return s.Since(context.Background(), queue, from, ms)
		}, func(b *Batch) bool { return b.End() > from && b.MaxTime >= ms }},
	} {
		i := slices.IndexFunc(all, func(b Batch) bool { return find.want(&b) })
		got, ok, err := find.got()
		if err != nil || ok != (i >= 0) || ok && got.text() != all[i].text() {
			return fmt.Errorf("queue %d by %s, from %d, time %d, position %s: found %t, want number %d: %w", queue,
				description, from, ms, position, ok, i, err)
		}
	}
	return nil
}

// some keeps a random subset of the batches between two offsets, as compaction does.
func some(r *rand.Rand, all []Batch, from, to int64) (left []Batch) {
	for _, b := range all {
		if b.End() > from && b.Base < to && r.IntN(5) > 0 {
			left = append(left, b)
		}
	}
	return left
}

// TestAgainstModel repeatedly writes random ranges, drops prefixes and reopens the set. Every lookup method must find
// every remaining batch.
func TestAgainstModel(t *testing.T) {
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 1))
		fs := vfs.NewMemory()
		o := Options{FileBytes: int64(20_000 + r.IntN(200_000)), OpenFiles: 2}
		s, err := open(fs, o)
		if err != nil {
			t.Fatal(err)
		}
		have, ends, starts := model{}, map[uint64]int64{}, map[uint64]int64{}
		for step := range 25 {
			queue := uint64(1 + r.IntN(3))
			all := have[queue]
			switch r.IntN(8) {
			case 0:
				s.Close()
				if s, err = open(fs, o); err != nil {
					t.Fatal(err)
				}
			case 1:
				if len(all) > 0 { // trim the queue, which may drop files
					starts[queue] = all[r.IntN(len(all))].Base
					if err := s.Drop(queue, starts[queue]); err != nil {
						t.Fatal(err)
					}
					have[queue] = slices.DeleteFunc(all, func(b Batch) bool {
						parts := s.Parts(queue)
						return len(parts) == 0 || b.End() <= parts[0].From
					})
				}
			default:
				from, added := ends[queue], history(r, ends[queue], r.IntN(60), 1+r.IntN(9000))
				to := from + 1
				if len(added) > 0 {
					to = added[len(added)-1].End()
				}
				if parts := s.Parts(queue); len(all) > 0 && len(parts) > 0 && r.IntN(3) > 0 {
					from = max(all[r.IntN(len(all))].Base, parts[0].From)
				}
				kept := slices.DeleteFunc(slices.Clone(all), func(b Batch) bool { return b.Base >= from })
				left := some(r, slices.Concat(all, added), from, to)
				if err := write(s, queue, from, to, left); err != nil {
					t.Fatalf("seed %d, step %d: %v", seed, step, err)
				}
				have[queue], ends[queue] = slices.Concat(kept, left), to
			}
			if err := have.check(s, r, ends); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
			if err := checkFiles(fs, s); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
		}
		if err := s.DropQueues(s.Queues()...); err != nil || len(s.dir.Names()) > 0 {
			t.Errorf("all queues are gone, %q are there: %v", s.dir.Names(), err)
		}
	}
}

func checkFiles(fs vfs.FS, s *Set) error {
	for _, name := range s.dir.Names() {
		_, err := Check(fs, s.dir.Path(name), testUID, nil)
		if err := errors.Join(err, sealed.Check(fs, s.dir.Path(name), testUID)); err != nil {
			return err
		}
	}
	return nil
}

// TestPowerLoss fails every file operation of two compaction rounds. The result must be a prefix of the new files
// followed by the intact rest of the old ones.
func TestPowerLoss(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	all := history(r, 0, 40, 2000)
	end := all[len(all)-1].End()
	first, second := some(r, all, 0, end), []Batch(nil)
	for i, b := range first {
		if i%3 > 0 {
			second = append(second, b)
		}
	}
	// A partial round ends at a file boundary, where the new batches stop and the old ones continue.
	mixed := func(got []string) bool {
		for n := range len(second) + 1 {
			var want []string
			for i := range second[:n] {
				want = append(want, second[i].text())
			}
			for i := range first {
				if n < len(second) && first[i].Base >= second[n].Base || n == 0 {
					want = append(want, first[i].text())
				}
			}
			if slices.Equal(got, want) {
				return true
			}
		}
		return false
	}
	for trial := range (vfs.Plan{Seed: 1, Tears: -1, After: true}).Trials() {
		s, err := open(trial.FS, Options{FileBytes: 15_000})
		rounds := 0
		for _, left := range [][]Batch{first, second} {
			if err == nil {
				if err = write(s, 7, 0, end, left); err == nil {
					rounds++
				}
			}
		}
		for loss, fs := range trial.Reboots() {
			s, err := open(fs, Options{})
			if err != nil {
				t.Fatalf("%s, %s: %v", trial, loss, err)
			}
			got, err := scan(s, 7, 0, math.MaxInt)
			if err := errors.Join(err, checkFiles(fs, s)); err != nil {
				t.Fatalf("%s, %s: %v", trial, loss, err)
			}
			if rounds > 0 && s.End(7) != end || rounds > 0 && !mixed(got) {
				t.Fatalf("%s, %s: after %d rounds there are %d batches up to %d", trial, loss, rounds, len(got),
					s.End(7))
			}
			if rounds == 0 && len(got) > len(first) {
				t.Fatalf("%s, %s: there are %d batches, of %d", trial, loss, len(got), len(first))
			}
		}
	}
}

// TestErrors fails single file operations. The old content must remain, and the next round must succeed.
func TestErrors(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	all := history(r, 0, 30, 2000)
	end := all[len(all)-1].End()
	for _, kind := range []vfs.Kind{vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpRename} {
		fs := vfs.NewFault(1)
		s, err := open(fs, Options{})
		if err := errors.Join(err, write(s, 7, 0, end, all)); err != nil {
			t.Fatal(err)
		}
		fs.Inject(vfs.Rule{Kind: kind, Name: "*", Times: 1})
		if err := write(s, 7, 0, end, all[:1]); err == nil {
			t.Errorf("%v failed, but no error was reported", kind)
		}
		if got, err := scan(s, 7, 0, math.MaxInt); err != nil || len(got) != len(all) {
			t.Errorf("%v failed: %d of %d batches are there: %v", kind, len(got), len(all), err)
		}
		err = write(s, 7, 0, end, all[:1])
		if got, err := scan(s, 7, 0, math.MaxInt); err != nil || len(got) != 1 {
			t.Errorf("after %v had failed: %d batches: %v", kind, len(got), err)
		}
		if names, _ := fs.List("files"); err != nil || len(names) != 1 {
			t.Errorf("after %v had failed there are %q: %v", kind, names, err)
		}
	}
}

// TestCorruption flips bits everywhere. No corrupt batch may be returned, and Open or a reader must report the error.
func TestCorruption(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	all := history(r, 0, 60, 2500)
	end := all[len(all)-1].End()
	fs := vfs.NewFault(1)
	s, err := open(fs, Options{})
	if err := errors.Join(err, write(s, 7, 0, end, all)); err != nil {
		t.Fatal(err)
	}
	want, err := scan(s, 7, 0, math.MaxInt)
	if err != nil {
		t.Fatal(err)
	}
	name := s.dir.Path(s.dir.Names()[0])
	s.Close()
	size, _ := fs.Size(name)
	for at := int64(sealed.MagicBytes); at < size; at += 1 + r.Int64N(199) {
		if err := fs.FlipBit(name, at, 5); err != nil {
			t.Fatal(err)
		}
		s, err := open(fs, Options{})
		if err == nil {
			var got []string
			if got, err = scan(s, 7, 0, math.MaxInt); !slices.Equal(got, want[:len(got)]) {
				t.Errorf("byte %d of %d is corrupt, but was returned", at, size)
			}
			if err == nil && len(got) < len(want) {
				t.Errorf("byte %d of %d is corrupt: %d of %d batches returned, no error", at, size, len(got),
					len(want))
			}
			s.Close()
		}
		if err != nil && !errors.Is(err, ErrCorrupt) {
			t.Errorf("byte %d of %d is corrupt: %v", at, size, err)
		}
		if err := fs.FlipBit(name, at, 5); err != nil {
			t.Fatal(err)
		}
	}
}

// TestOrder checks that writes with gaps or overlapping offsets are rejected.
func TestOrder(t *testing.T) {
	s, err := open(vfs.NewMemory(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	all := history(rand.New(rand.NewPCG(1, 9)), 0, 5, 10)
	end := all[4].End()
	if err := write(s, 7, 0, end, all); err != nil {
		t.Fatal(err)
	}
	for description, err := range map[string]error{
		"an empty range":     write(s, 7, 3, 3, nil),
		"a gap":              write(s, 7, end+1, end+9, nil),
		"the same twice":     write(s, 7, 0, end, []Batch{all[0], all[0]}),
		"out of order":       write(s, 7, 0, end, []Batch{all[1], all[0]}),
		"beyond the range":   write(s, 7, 0, all[2].Base, all),
		"before the range":   write(s, 7, all[2].Base, end, all),
		"batches of nothing": write(s, 7, 0, end, []Batch{{Position: 1}}),
	} {
		if !errors.Is(err, ErrOrder) {
			t.Errorf("%s: %v", description, err)
		}
	}
	if got, err := scan(s, 7, 0, math.MaxInt); err != nil || len(got) != 5 {
		t.Errorf("%d batches are there: %v", len(got), err)
	}
}

// TestReadDuringReplace reads a queue slowly while its files are replaced, and after the set is closed.
func TestReadDuringReplace(t *testing.T) {
	all := history(rand.New(rand.NewPCG(2, 9)), 0, 200, 5000)
	end := all[len(all)-1].End()
	s, err := open(vfs.NewMemory(), Options{FileBytes: 50_000})
	if err := errors.Join(err, write(s, 7, 0, end, all)); err != nil {
		t.Fatal(err)
	}
	next := 0
	err = s.Scan(t.Context(), 7, 0, func(b *Batch) (bool, error) {
		if b.text() != all[next].text() {
			return false, fmt.Errorf("batch %d is %s", next, b.text())
		}
		next++
		if next%40 == 0 {
			return true, write(s, 7, 0, end, all)
		}
		return true, nil
	})
	if err != nil || next != len(all) {
		t.Fatalf("%d of %d batches: %v", next, len(all), err)
	}
	s.Close()
	if _, err := scan(s, 7, 0, 1); !errors.Is(err, ErrGone) {
		t.Errorf("a closed set returned %v", err)
	}
}

var update = flag.Bool("update", false, "update the golden file")

// TestGolden compares a file with one in the first format version, which later versions must read.
func TestGolden(t *testing.T) {
	batches := []Batch{
		{
			Base: 3, Count: 2, Records: 1, Position: message.NewPosition(9, 4), Term: 2, Time: 1000, MaxTime: 990,
			Before: 55, Horizon: 5000, Append: []byte("first"),
		},
		{
			Base: 9, Count: 1, Records: 1, Position: message.NewPosition(12, 0), Term: 3, Time: 1003, MaxTime: 1003,
			Before: 99, Due: 1002, Prepared: message.NewPosition(8, 1), Append: []byte("second"),
		},
	}
	fs := vfs.NewMemory()
	s, err := open(fs, Options{})
	if err := errors.Join(err, write(s, 7, 3, 12, batches)); err != nil {
		t.Fatal(err)
	}
	got, err := vfs.ReadFile(fs, s.dir.Path(s.dir.Names()[0]), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join("testdata", "golden", s.dir.Names()[0]) // the name contains the checksum
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%s has %d bytes, %d are written now: %v", file, len(want), len(got), err)
	}
}

// FuzzRead uses arbitrary bytes as a file's note, batches and table. Reading must neither panic nor allocate more than
// the file's size.
func FuzzRead(f *testing.F) {
	create := func(t testing.TB, fs vfs.FS) (*sealed.Dir, *sealed.Writer) {
		dir, err := sealed.Open(sealed.Config{FS: fs, Dir: "files", UID: testUID})
		if err != nil {
			t.Fatal(err)
		}
		w, err := dir.Create(magic)
		if err != nil {
			t.Fatal(err)
		}
		return dir, w
	}
	_, w := create(f, vfs.NewMemory())
	b := Batch{Base: 3, Count: 2, Records: 1, Position: message.NewPosition(9, 4), Append: []byte("some")}
	body := append(b.encode(nil, w.Seed()), b.Append...)
	x := newExtent(7, 3, sealed.MagicBytes)
	x.take(&b)
	x.to, x.end, x.rows = 9, x.begin+int64(len(body)), 1
	one := row{base: 3, position: int64(b.Position), at: x.begin}
	f.Add(encodeNote(5, []extent{x}), body, one.append(nil))
	x.rows, x.maxTime, one.maxTime = 2, 5000, 5000
	f.Add(encodeNote(5, []extent{x}), body, one.append(one.append(nil))) // two rows for the same batch
	f.Add([]byte{}, []byte{}, []byte{})
	f.Fuzz(func(t *testing.T, note, body, rows []byte) {
		fs := vfs.NewMemory()
		dir, w := create(t, fs)
		_, _ = w.Write(body) // SealTable reports the error
		c, err := w.SealTable(rowBytes, rows[:len(rows)/rowBytes*rowBytes], foldRow, note, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = Check(fs, dir.Path(c.Name), testUID, nil) // most inputs are corrupt
		s, err := Open(dir, Options{})
		if err != nil {
			return
		}
		defer s.Close()
		for _, queue := range s.Queues() {
			s.Parts(queue)
			_ = s.Scan(context.Background(), queue, 0, func(*Batch) (bool, error) { return true, nil })
			for _, n := range []int64{math.MinInt64, 0, 1000, math.MaxInt64} {
				_, _, _ = s.Since(context.Background(), queue, n, n)
				_, _, _ = s.StoredSince(context.Background(), queue, n, n)
				_, _, _ = s.At(context.Background(), queue, message.Position(n))
			}
		}
	})
}

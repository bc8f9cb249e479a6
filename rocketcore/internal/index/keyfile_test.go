package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
)

func openKeyFiles(t testing.TB, fs vfs.FS) *KeyFiles {
	t.Helper()
	k, err := OpenKeyFiles(Config{FS: fs, Dir: "keys", UID: testUID, CacheBytes: 1 << 20, Files: 8},
		KeyReads{func() {}, func() {}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	return k
}

// keyModel is the expected content of the key files of some segments.
type keyModel struct {
	segments []Segment
	rows     map[uint64][]KeyRow
}

func newKeyModel(r *rand.Rand, segments, rows, distinct int) *keyModel {
	m := &keyModel{rows: map[uint64][]KeyRow{}}
	next := uint64(2)
	for sequence := uint64(1); sequence <= uint64(segments); sequence++ {
		first := next
		for range rows {
			next += uint64(r.IntN(3))
			// Some keys differ only in the half of the hash that files do not store.
			key := Key(r.IntN(distinct))<<32*0x9e3779b1 | Key(r.IntN(2))
			m.rows[sequence] = append(m.rows[sequence],
				KeyRow{Key: key, At: next<<ordinalBits | uint64(r.IntN(9)), Queue: uint32(r.IntN(5))})
			next++
		}
		m.segments = append(m.segments, Segment{Sequence: sequence, First: first, Last: next, Closed: true})
		next++
	}
	return m
}

// table returns a segment's key table with the given memory limit.
func (m *keyModel) table(k *KeyFiles, sequence uint64, memory int64) *KeyTable {
	t := k.NewTable(memory)
	for _, r := range m.rows[sequence] {
		t.Add(r)
	}
	return t
}

func (m *keyModel) write(k *KeyFiles, s Segment, memory int64) error {
	t := m.table(k, s.Sequence, memory)
	return errors.Join(k.Write(s, t), t.Close())
}

// want returns the positions of a key in a segment below a position, newest first. Unless whole is set, it matches only
// the upper half of the hash, as a file does.
func (m *keyModel) want(sequence uint64, key Key, below uint64, whole bool) (at []uint64) {
	for _, r := range slices.Backward(m.rows[sequence]) {
		if r.At < below && (r.Key == key || !whole && r.Key.high() == key.high()) {
			at = append(at, r.At)
		}
	}
	return at
}

// found collects all results of find, a few at a time.
func found(
	key Key, below uint64, find func(key Key, below uint64, dst []KeyRow) (int, error),
) (at []uint64, err error) {
	for dst := make([]KeyRow, 3); ; {
		n, err := find(key, below, dst)
		if err != nil {
			return nil, err
		}
		for _, r := range dst[:n] {
			at = append(at, r.At)
			below = r.At
		}
		if n < len(dst) {
			return at, nil
		}
	}
}

func TestKeysOfSegments(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 7))
	for _, c := range []struct {
		rows, distinct int
		memory         int64
	}{{0, 1, 1}, {1, 1, 1}, {700, 40, 1 << 20}, {700, 40, 1}, {9000, 9000, 1}, {600, 1, 1}, {40_000, 900, 1 << 30},
		{50_000, 50_000, 100_000}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			k, m := openKeyFiles(t, vfs.NewMemory()), newKeyModel(r, 2, c.rows, c.distinct)
			for _, s := range m.segments {
				if err := m.write(k, s, c.memory); err != nil {
					t.Fatal(err)
				}
				table := m.table(k, s.Sequence, c.memory)
				if c.memory == 1 && table.Bytes() > keyTableRow*blockRows {
					t.Errorf("%d rows take %d bytes of memory", table.Len(), table.Bytes())
				}
				for i := range min(c.distinct, 50) + 1 {
					key, below := Key(i)<<32*0x9e3779b1, uint64(1)<<63
					if i%2 == 1 && c.rows > 0 {
						below = m.rows[s.Sequence][r.IntN(c.rows)].At
					}
					got, err := found(key, below, func(key Key, below uint64, dst []KeyRow) (int, error) {
						return k.Find(s, key, below, dst)
					})
					want := m.want(s.Sequence, key, below, false)
					// The filter uses the full hash, so a file without the exact key may return nothing.
					if none := len(m.want(s.Sequence, key, 1<<63, true)) == 0 && len(got) == 0; err != nil ||
						!none && !slices.Equal(got, want) {
						t.Fatalf("segment %d, key %x below %x: %x %v, want %x", s.Sequence, key, below, got, err, want)
					}
					got, err = found(key, below, table.Find)
					if want := m.want(s.Sequence, key, below, true); err != nil || !slices.Equal(got, want) {
						t.Fatalf("table, key %x below %x: %x %v, want %x", key, below, got, err, want)
					}
				}
				if err := table.Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestFilterMisses measures the filter's false positive rate, and checks that rows are read only on a filter hit.
func TestFilterMisses(t *testing.T) {
	fs, rows := vfs.NewMemory(), 0
	k, err := OpenKeyFiles(Config{FS: fs, Dir: "keys", UID: testUID, CacheBytes: 1 << 20, Files: 8},
		KeyReads{func() {}, func() { rows++ }})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	table, seed := k.NewTable(1<<20), KeySeed{1}
	const there, lookups = 50_000, 100_000
	for i := range there {
		table.Add(KeyRow{Key: seed.Hash(fmt.Appendf(nil, "order-%d", i)), At: uint64(i) << ordinalBits})
	}
	s := Segment{Sequence: 1, First: 0, Last: there, Closed: true}
	if err := k.Write(s, table); err != nil {
		t.Fatal(err)
	}
	let, dst := 0, make([]KeyRow, 1)
	for i := range lookups {
		before := rows
		if n, err := k.Find(s, seed.Hash(fmt.Appendf(nil, "order-%d", there+i)), 1<<63, dst); err != nil || n > 0 {
			t.Fatalf("%d rows of a key that is not there, %v", n, err)
		}
		if rows > before {
			let++
		}
	}
	if let > lookups/1000 {
		t.Errorf("the filter let %d of %d misses through", let, lookups)
	}
	t.Logf("%d of %d misses passed the filter", let, lookups)
}

func TestHashesOfKeys(t *testing.T) {
	a, b := KeySeed{1}, KeySeed{2}
	seen := map[Key]string{}
	for i := range 40 {
		for _, s := range []string{string(make([]byte, i)), string(bytes.Repeat([]byte{'x'}, i)),
			fmt.Sprint("order-", i)} {
			h := a.Hash([]byte(s))
			if other, ok := seen[h]; ok && other != s {
				t.Errorf("%q and %q have the same hash", s, other)
			}
			seen[h] = s
			if h == b.Hash([]byte(s)) {
				t.Errorf("%q has the same hash in two topics", s)
			}
		}
	}
	if got := a.Hash([]byte("order-42")); got != 0x2d4a9920324553b7 {
		t.Errorf("the hash changed: %x", got)
	}
}

// TestPowerLossOfKeys fails every operation that writes key files, in every failure mode. Each remaining file either
// gives correct results or is detected as corrupt, and every file that Write reported as written exists.
func TestPowerLossOfKeys(t *testing.T) {
	m := newKeyModel(rand.New(rand.NewPCG(3, 3)), 3, 300, 30)
	plan := vfs.Plan{Seed: 1, Tears: 1}
	for trial := range plan.Trials() {
		written := m.writeAll(trial.FS)
		for loss, fs := range trial.Reboots() {
			k := openKeyFiles(t, fs)
			there, err := k.Keep(func(sequence uint64) bool { return sequence <= 3 })
			if err != nil {
				t.Fatalf("%s, %s: %v", trial, loss, err)
			}
			for _, s := range m.segments {
				if written[s.Sequence] && !there[s.Sequence] {
					t.Fatalf("%s, %s: the file of segment %d is gone", trial, loss, s.Sequence)
				}
				if !there[s.Sequence] {
					continue
				}
				for i := range Key(30) {
					got, err := found(i<<32*0x9e3779b1, 1<<63, func(key Key, below uint64, dst []KeyRow) (int, error) {
						return k.Find(s, key, below, dst)
					})
					if IsCorrupt(err) && !written[s.Sequence] {
						continue
					}
					if want := m.want(s.Sequence, i<<32*0x9e3779b1, 1<<63, false); err != nil ||
						len(got) > 0 && !slices.Equal(got, want) ||
						len(got) == 0 && len(m.want(s.Sequence, i<<32*0x9e3779b1, 1<<63, true)) > 0 {
						t.Fatalf("%s, %s: segment %d, key %d: %x %v, want %x", trial, loss, s.Sequence, i, got, err,
							want)
					}
				}
			}
			k.Close()
		}
	}
}

func (m *keyModel) writeAll(fs vfs.FS) (written map[uint64]bool) {
	written = map[uint64]bool{}
	k, err := OpenKeyFiles(Config{FS: fs, Dir: "keys", UID: testUID, CacheBytes: 1 << 20, Files: 8},
		KeyReads{func() {}, func() {}})
	if err != nil {
		return written
	}
	defer k.Close()
	for _, s := range m.segments {
		if m.write(k, s, 1) == nil {
			written[s.Sequence] = true
		}
	}
	return written
}

// TestBitFlipsInKeys flips bits throughout a key file and expects either correct results or a corruption error.
func TestBitFlipsInKeys(t *testing.T) {
	m, r := newKeyModel(rand.New(rand.NewPCG(3, 3)), 1, 900, 30), rand.New(rand.NewPCG(4, 4))
	s, damaged := m.segments[0], 0
	for range 200 {
		fs := vfs.NewFault(1)
		k := openKeyFiles(t, fs)
		if err := m.write(k, s, 1); err != nil {
			t.Fatal(err)
		}
		size, err := fs.Size("keys/" + KeysName(1).file())
		if err != nil {
			t.Fatal(err)
		}
		if err := fs.FlipBit("keys/"+KeysName(1).file(), r.Int64N(size), uint(r.IntN(8))); err != nil {
			t.Fatal(err)
		}
		for i := range Key(30) {
			key := i << 32 * 0x9e3779b1
			got, err := found(key, 1<<63, func(key Key, below uint64, dst []KeyRow) (int, error) {
				return k.Find(s, key, below, dst)
			})
			if IsCorrupt(err) {
				damaged++
				continue
			}
			if want := m.want(1, key, 1<<63, false); err != nil ||
				len(m.want(1, key, 1<<63, true)) > 0 && !slices.Equal(got, want) {
				t.Fatalf("key %d: %x %v, want %x", i, got, err, want)
			}
		}
	}
	if damaged == 0 {
		t.Error("no corruption was detected")
	}
}

func TestFileOfAnotherSegment(t *testing.T) {
	m := newKeyModel(rand.New(rand.NewPCG(3, 3)), 1, 10, 3)
	k := openKeyFiles(t, vfs.NewMemory())
	s := m.segments[0]
	if err := m.write(k, s, 1); err != nil {
		t.Fatal(err)
	}
	s.Last++
	if _, err := k.Find(s, 0, 1, make([]KeyRow, 1)); !IsCorrupt(err) {
		t.Errorf("a file that ends before its segment: %v", err)
	}
	if err := k.Remove(1); err != nil {
		t.Fatal(err)
	}
	if _, err := k.Find(m.segments[0], 0, 1, make([]KeyRow, 1)); !IsCorrupt(err) {
		t.Errorf("a file that is gone: %v", err)
	}
}

// FuzzKeyFile reads key files with valid checksums and arbitrary content.
func FuzzKeyFile(f *testing.F) {
	fs := vfs.NewMemory()
	m := newKeyModel(rand.New(rand.NewPCG(3, 3)), 1, 600, 30)
	k := openKeyFiles(f, fs)
	if err := m.write(k, m.segments[0], 1); err != nil {
		f.Fatal(err)
	}
	file, err := fs.Open("keys/" + KeysName(1).file())
	if err != nil {
		f.Fatal(err)
	}
	size, _ := file.Size()
	whole := make([]byte, size)
	if _, err := file.ReadAt(whole, 0); err != nil {
		f.Fatal(err)
	}
	f.Add(whole, uint64(5))
	f.Add(whole[:blockBytes], uint64(5))
	f.Fuzz(func(t *testing.T, b []byte, key uint64) {
		b = append(b[:len(b):len(b)], make([]byte, (blockBytes-len(b)%blockBytes)%blockBytes)...)
		for i := range len(b) / blockBytes {
			block := b[i*blockBytes : (i+1)*blockBytes]
			binary.LittleEndian.PutUint32(block[blockPayload:],
				blockCRC(seed(testUID, KeysName(1)), uint64(i), block[:blockPayload]))
		}
		fs := vfs.NewMemory()
		k := openKeyFiles(t, fs)
		file, err := fs.Create("keys/" + KeysName(1).file())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
		n, err := k.Find(m.segments[0], Key(key), 1<<63, make([]KeyRow, 8))
		if err != nil && !IsCorrupt(err) || n < 0 || n > 8 {
			t.Errorf("%d rows, %v", n, err)
		}
	})
}

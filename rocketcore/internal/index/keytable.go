package index

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/bits"
	"path"
	"slices"
	"sync"
)

// Key is the hash of a topic and a record key. The seed is private to the log, so that clients cannot choose colliding
// keys.
type Key uint64

// KeySeed is the seed for hashing keys: the log's UID and a topic ID.
type KeySeed [32]byte

// NewKeySeed returns the seed for a log's keys of one topic.
func NewKeySeed(uid, topic [16]byte) (s KeySeed) {
	copy(s[:], uid[:])
	copy(s[16:], topic[:])
	return s
}

// Hash returns the hash of a key.
func (s *KeySeed) Hash(key []byte) Key {
	le := binary.LittleEndian
	h := uint64(len(key)) ^ 0x9e3779b97f4a7c15
	for i := 0; i < len(s); i += 8 {
		h = fold(h, le.Uint64(s[i:])^keyFactor)
	}
	for ; len(key) >= 8; key = key[8:] {
		h = fold(h, le.Uint64(key)^keyFactor)
	}
	if len(key) > 0 {
		var last [8]byte
		copy(last[:], key)
		h = fold(h, le.Uint64(last[:])^keyFactor)
	}
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	return Key(h ^ h>>32)
}

const keyFactor = 0xa0761d6478bd642f

func fold(h, w uint64) uint64 {
	hi, lo := bits.Mul64(h^0xe7037ed1a0b428db, w)
	return hi ^ lo ^ bits.RotateLeft64(h, 23)
}

// high returns the part of a hash that a file's rows store and are sorted by.
func (k Key) high() uint32 { return uint32(k >> 32) }

// KeyRow records that a batch has records with a key. The batch is at position At, in queue number Queue of the key's
// topic.
type KeyRow struct {
	Key   Key
	At    uint64
	Queue uint32
}

// KeyTable holds the keys of one segment until its key file is written. One goroutine adds rows, and any number may
// look them up.
//
// Rows are collected in parts. A full part is sorted in file order and spilled to a temporary file, if possible, so a
// segment of many small records needs no extra memory.
type KeyTable struct {
	mu    sync.RWMutex
	parts []*keyPart // all full and sorted but the last one
	n     int
	size  int // bytes in memory
	full  int // rows of a full part
	spill *keySpill
}

// NewTable returns an empty table that uses at most about memory bytes. Close removes its temporary file.
func (k *KeyFiles) NewTable(memory int64) *KeyTable {
	name := fmt.Sprintf("table-%d%s", k.tables.Add(1), temporary)
	blocks := min(max(memory/(4*keyTableRow*blockRows), 1), partBlocks)
	return &KeyTable{full: int(blocks) * blockRows, spill: &keySpill{fs: k.cfg.FS, name: path.Join(k.cfg.Dir, name)}}
}

// Err returns the error that prevents spilling rows to disk.
func (t *KeyTable) Err() error {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.spill.err
}

// Close removes the temporary file. Afterwards, Find fails if it needs spilled rows.
func (t *KeyTable) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.spill.close()
}

// Add adds a row. Positions must not decrease.
func (t *KeyTable) Add(r KeyRow) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n%t.full == 0 {
		t.parts = append(t.parts, &keyPart{rows: make([]partRow, 0, min(t.n, t.full))})
	}
	last := t.parts[len(t.parts)-1]
	t.size += last.add(r)
	t.n++
	if t.n%t.full == 0 {
		last.sort()
		if t.spill.add(last) {
			t.size -= last.free()
		}
	}
}

// Len is the number of rows.
func (t *KeyTable) Len() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.n
}

// Bytes returns the memory used by the rows.
func (t *KeyTable) Bytes() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.size
}

// Find copies into dst the rows with a key, at positions below below, newest first, and returns their number. Fewer
// than len(dst) means that there are no more. To continue, pass the position of the last row returned.
func (t *KeyTable) Find(k Key, below uint64, dst []KeyRow) (n int, err error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	take := func(r *KeyRow) bool {
		if r.Key == k && r.At < below {
			dst[n] = *r
			n++
		}
		return n < len(dst)
	}
	for _, p := range slices.Backward(t.parts) {
		if n == len(dst) {
			break
		}
		if err := p.find(t.spill, k.high(), take); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// sorted visits all rows in file order. No rows may be added afterwards.
func (t *KeyTable) sorted(visit func(*KeyRow)) error {
	t.mu.Lock()
	if t.n%t.full > 0 {
		t.parts[len(t.parts)-1].sort()
	}
	t.mu.Unlock()
	readers := make([]partReader, len(t.parts))
	for i, p := range t.parts {
		readers[i] = partReader{part: p, spill: t.spill}
	}
	// Merge all parts one hash range at a time. Each range has about as many rows as one part.
	var rows []KeyRow
	for i := range uint64(len(readers)) {
		rows = rows[:0]
		for j := range readers {
			var err error
			if rows, err = readers[j].below((i+1)<<32/uint64(len(readers)), rows); err != nil {
				return err
			}
		}
		slices.SortStableFunc(rows, func(a, b KeyRow) int { return cmp.Compare(a.Key.high(), b.Key.high()) })
		for r := range rows {
			visit(&rows[r])
		}
	}
	return nil
}

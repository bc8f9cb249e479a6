package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"path"
	"slices"
	"sort"
	"strings"
	"sync/atomic"

	"github.com/duolog/duolog/internal/vfs"
)

// A key file indexes the keys of a closed segment: rows sorted by the upper half of the hash and by position, and a
// Bloom filter over the full hashes. The filter is divided into pages of one block. All bits of a key are in one page,
// so a miss reads one block.
const (
	keysLevel   = maxLevel + 1
	keyRowBytes = 16

	// FilterBits is the number of filter bits per row, and filterProbes the number of bits per key. Together they give
	// a false positive rate below one in a thousand files.
	FilterBits   = 16
	filterProbes = 11
	pageBits     = blockPayload * 8
)

// KeyFiles manages the key files in their directory. It is safe for concurrent use.
type KeyFiles struct {
	cfg   Config
	cache *blockCache
	files *files
	reads KeyReads
	// tables counts the tables created, to name their temporary files.
	tables atomic.Uint64
}

// KeyReads holds callbacks for each filter block and each key row that a lookup reads, from memory or disk.
type KeyReads struct{ Filter, Row func() }

// OpenKeyFiles opens or creates a directory of key files. It uses all fields of the config except Rebuild.
func OpenKeyFiles(cfg Config, reads KeyReads) (*KeyFiles, error) {
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, err
	}
	if err := cfg.FS.SyncDir(path.Dir(cfg.Dir)); err != nil {
		return nil, err
	}
	return &KeyFiles{cfg: cfg, cache: newBlockCache(cfg.CacheBytes), files: newFiles(cfg.Files), reads: reads}, nil
}

// Close closes the files.
func (k *KeyFiles) Close() { k.files.close() }

// KeysName returns the name of a segment's key file.
func KeysName(sequence uint64) Name { return Name{keysLevel, sequence} }

// Keep removes all files except those of segments that keep accepts, and returns the segments that have a file.
func (k *KeyFiles) Keep(keep func(sequence uint64) bool) (map[uint64]bool, error) {
	names, err := k.cfg.FS.List(k.cfg.Dir)
	if err != nil {
		return nil, err
	}
	kept := map[uint64]bool{}
	for _, file := range names {
		if sequence, ok := parseKeysName(file); ok && keep(sequence) {
			kept[sequence] = true
		} else if err := k.remove(file); err != nil {
			return nil, err
		}
	}
	return kept, nil
}

func parseKeysName(file string) (uint64, bool) {
	var sequence uint64
	if _, err := fmt.Sscanf(strings.TrimSuffix(file, ".keys"), "%16x", &sequence); err != nil {
		return 0, false
	}
	return sequence, KeysName(sequence).file() == file
}

// Remove removes a segment's file, if there is one.
func (k *KeyFiles) Remove(sequence uint64) error {
	k.files.drop(KeysName(sequence))
	return k.remove(KeysName(sequence).file())
}

// Forget closes a segment's file before it is rebuilt.
func (k *KeyFiles) Forget(sequence uint64) { k.files.drop(KeysName(sequence)) }

func (k *KeyFiles) remove(file string) error {
	err := k.cfg.FS.Remove(path.Join(k.cfg.Dir, file))
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	return err
}

// IsCorrupt reports whether err means that an index file is corrupt or missing.
func IsCorrupt(err error) bool {
	_, ok := errors.AsType[*corruptionError](err)
	return ok
}

// Write writes a segment's key file from a table.
func (k *KeyFiles) Write(s Segment, t *KeyTable) error {
	name := KeysName(s.Sequence)
	w, err := newWriter(k.cfg.FS, k.cfg.Dir, header{
		name: name, uid: k.cfg.UID, first: s.First, last: s.Last, origin: k.cfg.RecordKeys,
	})
	if err != nil {
		return err
	}
	filter := make([]byte, (t.Len()*FilterBits+pageBits-1)/pageBits*blockPayload)
	w.begin(sectionKeys)
	err = t.sorted(func(r *KeyRow) {
		putKeyRow(w.row(), r)
		setBits(filter, r.Key)
	})
	if err != nil {
		return errors.Join(err, w.abort())
	}
	w.begin(sectionFilter)
	for page := range slices.Chunk(filter, blockPayload) {
		copy(w.row(), page)
	}
	err = w.commit()
	k.files.drop(name)
	return err
}

func putKeyRow(b []byte, r *KeyRow) {
	binary.LittleEndian.PutUint32(b, r.Key.high())
	binary.LittleEndian.PutUint32(b[4:], r.Queue)
	binary.LittleEndian.PutUint64(b[8:], r.At)
}

func getKeyRow(b []byte) (high uint32, r KeyRow) {
	le := binary.LittleEndian
	return le.Uint32(b), KeyRow{Queue: le.Uint32(b[4:]), At: le.Uint64(b[8:])}
}

// pageOf chooses a key's page by the upper half of its hash.
func (k Key) pageOf(pages uint64) uint64 {
	hi, _ := bits.Mul64(uint64(k), pages)
	return hi
}

// eachBit visits a key's bits in its page until visit returns false.
func (k Key) eachBit(visit func(bit uint32) bool) bool {
	h := uint64(k) * 0x9fb21c651e98df25
	a, b := uint32(h>>32), uint32(h)|1
	for i := range uint32(filterProbes) {
		if !visit(uint32(uint64(a+i*b+i*i) * pageBits >> 32)) {
			return false
		}
	}
	return true
}

func setBits(filter []byte, k Key) {
	page := filter[k.pageOf(uint64(len(filter)/blockPayload))*blockPayload:]
	k.eachBit(func(bit uint32) bool { page[bit/8] |= 1 << (bit % 8); return true })
}

// Find copies into dst the rows of a segment's file that may have a key, at positions below below, newest first, and
// returns their number. Fewer than len(dst) means that there are no more. Rows match only on the upper half of the
// hash. The file must cover segment s. If IsCorrupt is true for the error, the file must be rebuilt.
func (k *KeyFiles) Find(s Segment, key Key, below uint64, dst []KeyRow) (int, error) {
	f, err := k.files.get(KeysName(s.Sequence), func(n Name) (*file, error) {
		return openFile(k.cfg.FS, k.cfg.Dir, k.cfg.UID, n, k.cache)
	})
	if err != nil {
		return 0, err
	}
	defer k.files.put(f)
	if f.head.first != s.First || f.head.last != s.Last {
		return 0, f.corruptf("the file covers entries %d to %d, the segment has %d to %d", f.head.first, f.head.last,
			s.First, s.Last)
	}
	rows := f.head.section(sectionKeys)
	pages := f.head.section(sectionFilter)
	if (pages.rows == 0) != (rows.rows == 0) {
		return 0, f.corruptf("%d key rows have %d filter pages", rows.rows, pages.rows)
	}
	if rows.rows == 0 {
		return 0, nil
	}
	k.reads.Filter()
	page, err := f.row(pages, key.pageOf(pages.rows))
	if err != nil {
		return 0, err
	}
	if !key.eachBit(func(bit uint32) bool { return page[bit/8]&(1<<(bit%8)) != 0 }) {
		return 0, nil
	}
	return k.rowsOf(f, rows, key.high(), below, dst)
}

// rowsOf copies the rows of one hash, newest first.
func (k *KeyFiles) rowsOf(f *file, s *section, high uint32, below uint64, dst []KeyRow) (int, error) {
	var failed error
	end := sort.Search(int(s.rows), func(i int) bool {
		k.reads.Row()
		row, err := f.row(s, uint64(i))
		if err != nil {
			failed = err
			return true
		}
		h, r := getKeyRow(row)
		return h > high || h == high && r.At >= below
	})
	n := 0
	for i := end - 1; failed == nil && i >= 0 && n < len(dst); i-- {
		k.reads.Row()
		row, err := f.row(s, uint64(i))
		if err != nil {
			return 0, err
		}
		h, r := getKeyRow(row)
		if h != high {
			break
		}
		dst[n] = r
		n++
	}
	return n, failed
}

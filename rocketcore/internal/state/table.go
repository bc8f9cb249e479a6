package state

import (
	"iter"

	"github.com/duolog/duolog/internal/fields"
)

// table holds one kind of the shard's objects by key. Rows are allocated in slabs, which the garbage collector need not
// scan if K and V have no pointers: there may be a hundred thousand queues and a million producers.
//
// A table can be checkpointed while it changes. It tracks the rows changed since the last checkpoint, and saves the old
// value of a row that changes during the write. touch must therefore precede every change of a row's value.
type table[K comparable, V any] struct {
	form   rowCodec[K, V]
	rowIDs map[K]uint32
	slabs  [][]row[K, V]
	free   []uint32
	used   uint32

	changed changedRows[K]    // since the last checkpoint was begun
	writing *frozenChanges[K] // the checkpoint in progress, if any
}

type row[K comparable, V any] struct {
	key   K
	value V
	id    uint32

	// Previous and next row in a chain: row ID plus one, or 0.
	prevID, nextID uint32
}

// rowCodec defines the checkpoint encoding of a table's rows and their description for inspectors.
type rowCodec[K comparable, V any] struct {
	kind     byte // the first byte of a record's key
	key      func(b []byte, k K) []byte
	value    func(v *V) []byte // never nil
	parse    func(key, value []byte) (K, V, error)
	describe func(k K, v *V) Description
}

// encodeRow returns the value function of a rowCodec for values of about size bytes.
func encodeRow[V any](size int, list func(*V, *fields.Codec)) func(*V) []byte {
	return func(v *V) []byte { return fields.Encode(make([]byte, 0, size), func(f *fields.Codec) { list(v, f) }) }
}

// parseRow returns the parse function of a rowCodec.
func parseRow[K, V any](
	parseKey func([]byte) (K, error), list func(*V, *fields.Codec),
) func(key, value []byte) (K, V, error) {
	return func(key, value []byte) (k K, v V, err error) {
		if k, err = parseKey(key); err == nil && !fields.Decode(value, func(f *fields.Codec) { list(&v, f) }) {
			err = ErrRecord
		}
		return k, v, err
	}
}

const slabRows = 256

func newTable[K comparable, V any](f rowCodec[K, V]) table[K, V] {
	return table[K, V]{form: f, rowIDs: map[K]uint32{}}
}

// Len is the number of rows.
func (t *table[K, V]) Len() int { return len(t.rowIDs) }

func (t *table[K, V]) at(rowID uint32) *row[K, V] { return &t.slabs[rowID/slabRows][rowID%slabRows] }

// row returns a row, or nil. The pointer is valid until the row is removed.
func (t *table[K, V]) row(k K) *row[K, V] {
	rowID, ok := t.rowIDs[k]
	if !ok {
		return nil
	}
	return t.at(rowID)
}

// get returns a value for reading, or nil.
func (t *table[K, V]) get(k K) *V {
	if r := t.row(k); r != nil {
		return &r.value
	}
	return nil
}

// change returns a value for modification, or nil.
func (t *table[K, V]) change(k K) *V {
	r := t.row(k)
	if r == nil {
		return nil
	}
	t.touch(r)
	return &r.value
}

// add adds a row. Its key must not exist.
func (t *table[K, V]) add(k K, v V) *row[K, V] {
	r := t.insert(k, v)
	t.changed.add(k, r.id)
	return r
}

// insert adds a row without marking it as changed, as for a row of the last checkpoint.
func (t *table[K, V]) insert(k K, v V) *row[K, V] {
	rowID := t.used
	if n := len(t.free); n > 0 {
		rowID, t.free = t.free[n-1], t.free[:n-1]
	} else {
		t.used++
		if int(rowID) == len(t.slabs)*slabRows {
			t.slabs = append(t.slabs, make([]row[K, V], slabRows))
		}
	}
	t.rowIDs[k] = rowID
	r := t.at(rowID)
	*r = row[K, V]{key: k, value: v, id: rowID}
	return r
}

// remove removes a row and reports whether it existed.
func (t *table[K, V]) remove(k K) bool {
	r := t.row(k)
	if r == nil {
		return false
	}
	t.touch(r)
	t.changed.remove(k, r.id)
	delete(t.rowIDs, k)
	t.free = append(t.free, r.id)
	*r = row[K, V]{}
	return true
}

// touch marks a row as changed. It must precede each change.
func (t *table[K, V]) touch(r *row[K, V]) {
	if t.changed.rows.has(r.id) {
		return
	}
	t.changed.rows.add(r.id)
	if w := t.writing; w != nil && w.rows.has(r.id) {
		w.old[r.id] = rowRecord[K]{r.key, t.form.value(&r.value)}
	}
}

// all yields the rows in no order.
func (t *table[K, V]) all() iter.Seq2[K, *V] {
	return func(yield func(K, *V) bool) {
		for _, rowID := range t.rowIDs {
			if r := t.at(rowID); !yield(r.key, &r.value) {
				return
			}
		}
	}
}

// keys yields the keys in no order.
func (t *table[K, V]) keys() iter.Seq[K] {
	return func(yield func(K) bool) {
		t.all()(func(k K, _ *V) bool { return yield(k) })
	}
}

// Some yields the rows among count row IDs starting at from, and returns the next cursor. Row IDs are stable, so a
// table can be scanned in chunks while it changes.
func (t *table[K, V]) Some(from, count uint32, yield func(K, *V)) (next uint32, more bool) {
	for ; count > 0 && from < t.used; from, count = from+1, count-1 {
		r := t.at(from)
		if rowID, taken := t.rowIDs[r.key]; taken && rowID == from {
			yield(r.key, &r.value)
		}
	}
	return from, from < t.used
}

// chain is a doubly linked list of a table's rows. A row is in at most one chain.
type chain struct{ first, last uint32 } // row ID plus one; 0 if empty

// link puts a row at the end of a chain.
func (t *table[K, V]) link(c *chain, r *row[K, V]) {
	r.prevID, r.nextID = c.last, 0
	if c.last != 0 {
		t.at(c.last - 1).nextID = r.id + 1
	} else {
		c.first = r.id + 1
	}
	c.last = r.id + 1
}

// unlink takes a row out of its chain.
func (t *table[K, V]) unlink(c *chain, r *row[K, V]) {
	if r.prevID != 0 {
		t.at(r.prevID - 1).nextID = r.nextID
	} else {
		c.first = r.nextID
	}
	if r.nextID != 0 {
		t.at(r.nextID - 1).prevID = r.prevID
	} else {
		c.last = r.prevID
	}
	r.prevID, r.nextID = 0, 0
}

// first returns the first row of a chain, or nil.
func (t *table[K, V]) first(c *chain) *row[K, V] { return t.linked(c.first) }

// next returns the next row in a row's chain, or nil.
func (t *table[K, V]) next(r *row[K, V]) *row[K, V] { return t.linked(r.nextID) }

func (t *table[K, V]) linked(rowID uint32) *row[K, V] {
	if rowID == 0 {
		return nil
	}
	return t.at(rowID - 1)
}

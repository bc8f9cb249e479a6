package state

import "iter"

// table holds one kind of the shard's objects by their keys. The rows lie in slabs, so that the garbage collector need not look at them
// where K and V have no pointers: there may be a hundred thousand queues, and a million producers.
//
// A table can be written to a checkpoint while it changes on. It knows which rows changed since the last checkpoint; a row that changes
// while it is being written has its old form kept. So touch comes before every change of a row's value.
type table[K comparable, V any] struct {
	form   form[K, V]
	places places[K]
	slabs  [][]row[K, V]
	free   []uint32
	used   uint32

	changed changedRows[K] // since the last checkpoint was begun
	writing *writing[K]    // the checkpoint that was begun and not released
}

type row[K comparable, V any] struct {
	key   K
	value V
	place uint32

	// The entries before and behind it in a chain: places plus one, 0 = none.
	before, behind uint32
}

// form says how a table's rows stand in a checkpoint, and how they read to people.
type form[K comparable, V any] struct {
	kind     byte // the first byte of a record's key
	key      func(b []byte, k K) []byte
	value    func(v *V) []byte // never nil
	parse    func(key, value []byte) (K, V, error)
	describe func(k K, v *V) Description
	split    func(k K) (page K, slot int) // see places; may be nil
}

const slabRows = 256

func newTable[K comparable, V any](f form[K, V]) table[K, V] {
	return table[K, V]{form: f, places: places[K]{split: f.split, of: map[K]placeOrPage{}}}
}

// Len is the number of rows.
func (t *table[K, V]) Len() int { return t.places.count }

func (t *table[K, V]) at(place uint32) *row[K, V] { return &t.slabs[place/slabRows][place%slabRows] }

// row returns a row, nil if there is none. The pointer is valid until the row is removed.
func (t *table[K, V]) row(k K) *row[K, V] {
	place, ok := t.places.get(k)
	if !ok {
		return nil
	}
	return t.at(place)
}

// get returns a value to look at, nil if there is none.
func (t *table[K, V]) get(k K) *V {
	if r := t.row(k); r != nil {
		return &r.value
	}
	return nil
}

// change returns a value to be changed, nil if there is none.
func (t *table[K, V]) change(k K) *V {
	r := t.row(k)
	if r == nil {
		return nil
	}
	t.touch(r)
	return &r.value
}

// add adds a row, whose key is not there yet.
func (t *table[K, V]) add(k K, v V) *row[K, V] {
	r := t.insert(k, v)
	t.changed.add(k, r.place)
	return r
}

// insert adds a row that the last checkpoint has.
func (t *table[K, V]) insert(k K, v V) *row[K, V] {
	place := t.used
	if n := len(t.free); n > 0 {
		place, t.free = t.free[n-1], t.free[:n-1]
	} else if t.used++; int(place) == len(t.slabs)*slabRows {
		t.slabs = append(t.slabs, make([]row[K, V], slabRows))
	}
	t.places.add(k, place)
	r := t.at(place)
	*r = row[K, V]{key: k, value: v, place: place}
	return r
}

// remove removes a row and says whether there was one.
func (t *table[K, V]) remove(k K) bool {
	r := t.row(k)
	if r == nil {
		return false
	}
	t.touch(r)
	t.changed.remove(k, r.place)
	t.places.remove(k)
	t.free = append(t.free, r.place)
	*r = row[K, V]{}
	return true
}

// touch comes before each change of a row.
func (t *table[K, V]) touch(r *row[K, V]) {
	if t.changed.rows.has(r.place) {
		return
	}
	t.changed.rows.add(r.place)
	if w := t.writing; w != nil && w.rows.has(r.place) {
		w.old[r.place] = rowRecord[K]{r.key, t.form.value(&r.value)}
	}
}

// all yields the rows in no order.
func (t *table[K, V]) all() iter.Seq2[K, *V] {
	return func(yield func(K, *V) bool) {
		for place := range t.places.all() {
			if r := t.at(place); !yield(r.key, &r.value) {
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

// Some yields the rows in some places from one on, and says where to go on. A row keeps its place, so that a table can be looked through
// a part at a time while it changes.
func (t *table[K, V]) Some(from, count uint32, yield func(K, *V)) (next uint32, more bool) {
	for ; count > 0 && from < t.used; from, count = from+1, count-1 {
		r := t.at(from)
		if place, taken := t.places.get(r.key); taken && place == from {
			yield(r.key, &r.value)
		}
	}
	return from, from < t.used
}

// chain is an order of some of a table's rows. A row stands in one chain at most.
type chain struct{ first, last uint32 } // places plus one, 0 = none

// link puts a row at the end of a chain.
func (t *table[K, V]) link(c *chain, r *row[K, V]) {
	r.before, r.behind = c.last, 0
	if c.last != 0 {
		t.at(c.last - 1).behind = r.place + 1
	} else {
		c.first = r.place + 1
	}
	c.last = r.place + 1
}

// unlink takes a row out of its chain.
func (t *table[K, V]) unlink(c *chain, r *row[K, V]) {
	if r.before != 0 {
		t.at(r.before - 1).behind = r.behind
	} else {
		c.first = r.behind
	}
	if r.behind != 0 {
		t.at(r.behind - 1).before = r.before
	} else {
		c.last = r.before
	}
	r.before, r.behind = 0, 0
}

// first is the first row of a chain, nil if it has none.
func (t *table[K, V]) first(c *chain) *row[K, V] { return t.linked(c.first) }

// next is the row behind one in its chain, nil behind the last.
func (t *table[K, V]) next(r *row[K, V]) *row[K, V] { return t.linked(r.behind) }

func (t *table[K, V]) linked(place uint32) *row[K, V] {
	if place == 0 {
		return nil
	}
	return t.at(place - 1)
}

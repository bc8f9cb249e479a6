package state

import (
	"maps"
	"slices"
	"sync"
)

// changedRows is what a checkpoint has to write of a table. Rows are known by their places, so that a change costs no look-up, and a checkpoint
// reads them in the order in which they lie in memory.
type changedRows[K comparable] struct {
	rows placeSet       // that changed or came, and are there
	came placeSet       // those of them whose keys no checkpoint has
	gone map[K]struct{} // keys that a checkpoint may have, and the table has not
}

func (c *changedRows[K]) add(k K, place uint32) {
	c.rows.add(place)
	if _, known := c.gone[k]; known {
		delete(c.gone, k)
	} else {
		c.came.add(place)
	}
}

func (c *changedRows[K]) remove(k K, place uint32) {
	c.rows.remove(place)
	if c.came.has(place) { // no checkpoint needs to hear of it: leases come and go by the million
		c.came.remove(place)
		return
	}
	if c.gone == nil {
		c.gone = map[K]struct{}{}
	}
	c.gone[k] = struct{}{}
}

// writing is what had changed when a checkpoint was begun.
type writing[K comparable] struct {
	changedRows[K]
	old map[uint32]rowRecord[K] // by place: those of rows that have changed or gone since, as they were at that moment
}

// rowRecord is a row with its value in a checkpoint's form.
type rowRecord[K comparable] struct {
	key   K
	value []byte
}

// freeze begins a checkpoint with the rows as they are now. The one before must have been released.
func (t *table[K, V]) freeze() {
	if t.writing != nil {
		panic("the last checkpoint was not released")
	}
	t.writing, t.changed = &writing[K]{t.changed, map[uint32]rowRecord[K]{}}, changedRows[K]{}
}

// release ends a checkpoint. If it was not published, its changes belong to the next one.
func (t *table[K, V]) release(published bool) {
	w, c := t.writing, &t.changed
	t.writing = nil
	if published || w == nil {
		return
	}
	// Apply waits for this, so it looks at each row that changed meanwhile, and not at each that the checkpoint had.
	if len(w.gone) > 0 {
		for place := range c.came.all() {
			k := t.at(place).key
			if _, known := w.gone[k]; known {
				delete(w.gone, k)
				c.came.remove(place)
			}
		}
		maps.Copy(w.gone, c.gone)
		c.gone = w.gone
	}
	for place := range w.old {
		w.rows.remove(place)
	}
	c.rows.addAll(w.rows)
}

// writtenAtOnce is how many rows are written while changes are held off.
const writtenAtOnce = 128

// write emits the rows that had changed when the checkpoint was begun, as they were then; nil for those that were gone.
func (t *table[K, V]) write(lock sync.Locker, emit func(key, value []byte) error) error {
	w, key := t.writing, []byte{t.form.kind}
	for k := range w.gone {
		key = t.form.key(key[:1], k)
		if err := emit(key, nil); err != nil {
			return err
		}
	}
	var records []rowRecord[K]
	for places := range slices.Chunk(slices.Collect(w.rows.all()), writtenAtOnce) {
		records = t.frozenRows(lock, places, records[:0])
		for _, r := range records {
			key = t.form.key(key[:1], r.key)
			if err := emit(key, r.value); err != nil {
				return err
			}
		}
	}
	return nil
}

// frozenRows appends some rows as they were when the checkpoint was begun.
func (t *table[K, V]) frozenRows(lock sync.Locker, places []uint32, records []rowRecord[K]) []rowRecord[K] {
	lock.Lock()
	defer lock.Unlock()
	for _, place := range places {
		record, changed := t.writing.old[place]
		if !changed {
			r := t.at(place)
			record = rowRecord[K]{r.key, t.form.value(&r.value)}
		}
		records = append(records, record)
	}
	return records
}

func (t *table[K, V]) kind() byte { return t.form.kind }

// restore takes a record that write emitted.
func (t *table[K, V]) restore(key, value []byte) error {
	k, v, err := t.form.parse(key, value)
	if err == nil {
		t.insert(k, v)
	}
	return err
}

// restored is for tables that keep more than rows.
func (t *table[K, V]) restored() {}

func (t *table[K, V]) explain(key, value []byte) (Description, error) {
	k, v, err := t.form.parse(key, value)
	if err != nil {
		return Description{}, err
	}
	return t.form.describe(k, &v), nil
}

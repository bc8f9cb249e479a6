package state

import (
	"maps"
	"slices"
	"sync"
)

// changedRows is the part of a table that a checkpoint must write. Rows are tracked by ID, so a change needs no lookup
// and a checkpoint reads the rows in memory order.
type changedRows[K comparable] struct {
	rows placeSet       // existing rows that were changed or added
	came placeSet       // subset of rows whose keys are in no checkpoint
	gone map[K]struct{} // removed keys that a checkpoint may contain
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
	if c.came.has(place) { // never checkpointed, so no deletion is needed; leases are very short-lived
		c.came.remove(place)
		return
	}
	if c.gone == nil {
		c.gone = map[K]struct{}{}
	}
	c.gone[k] = struct{}{}
}

// frozenChanges is the set of changes at the time a checkpoint began.
type writing[K comparable] struct {
	changedRows[K]
	old map[uint32]rowRecord[K] // by row ID: frozen values of rows that have since changed or been removed
}

// rowRecord is a row's key and its encoded value.
type rowRecord[K comparable] struct {
	key   K
	value []byte
}

// freeze begins a checkpoint of the current rows. The previous checkpoint must have been released.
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
	// This blocks apply, so visit only the rows that changed since freeze, not all rows of the checkpoint.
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

// writtenAtOnce is the number of rows encoded per lock acquisition.
const writtenAtOnce = 128

// write emits the rows that had changed when the checkpoint began, with their values at that time, or nil if they were
// removed.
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

// frozenRows appends some rows with their values at the time the checkpoint began.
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

// restore loads a record that write emitted.
func (t *table[K, V]) restore(key, value []byte) error {
	k, v, err := t.form.parse(key, value)
	if err == nil {
		t.insert(k, v)
	}
	return err
}

// restored is a hook for tables with derived data.
func (t *table[K, V]) restored() {}

func (t *table[K, V]) explain(key, value []byte) (Description, error) {
	k, v, err := t.form.parse(key, value)
	if err != nil {
		return Description{}, err
	}
	return t.form.describe(k, &v), nil
}

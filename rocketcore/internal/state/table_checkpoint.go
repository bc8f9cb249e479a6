package state

import (
	"maps"
	"slices"
	"sync"
)

// changedRows is the part of a table that a checkpoint must write. Rows are tracked by ID, so a change needs no lookup
// and a checkpoint reads the rows in memory order.
type changedRows[K comparable] struct {
	rows    rowSet         // existing rows that were changed or added
	added   rowSet         // subset of rows whose keys are in no checkpoint
	removed map[K]struct{} // removed keys that a checkpoint may contain
}

func (c *changedRows[K]) add(k K, rowID uint32) {
	c.rows.add(rowID)
	if _, known := c.removed[k]; known {
		delete(c.removed, k)
	} else {
		c.added.add(rowID)
	}
}

func (c *changedRows[K]) remove(k K, rowID uint32) {
	c.rows.remove(rowID)
	if c.added.has(rowID) { // never checkpointed, so no deletion is needed; leases are very short-lived
		c.added.remove(rowID)
		return
	}
	if c.removed == nil {
		c.removed = map[K]struct{}{}
	}
	c.removed[k] = struct{}{}
}

// frozenChanges is the set of changes at the time a checkpoint began.
type frozenChanges[K comparable] struct {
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
	t.writing, t.changed = &frozenChanges[K]{t.changed, map[uint32]rowRecord[K]{}}, changedRows[K]{}
}

// release ends a checkpoint. If it was not published, its changes belong to the next one.
func (t *table[K, V]) release(published bool) {
	w, c := t.writing, &t.changed
	t.writing = nil
	if published || w == nil {
		return
	}
	// This blocks apply, so visit only the rows that changed since freeze, not all rows of the checkpoint.
	if len(w.removed) > 0 {
		for rowID := range c.added.all() {
			k := t.at(rowID).key
			if _, known := w.removed[k]; known {
				delete(w.removed, k)
				c.added.remove(rowID)
			}
		}
		maps.Copy(w.removed, c.removed)
		c.removed = w.removed
	}
	for rowID := range w.old {
		w.rows.remove(rowID)
	}
	c.rows.addAll(w.rows)
}

// writtenAtOnce is the number of rows encoded per lock acquisition.
const writtenAtOnce = 128

// write emits the rows that had changed when the checkpoint began, with their values at that time, or nil if they were
// removed.
func (t *table[K, V]) write(lock sync.Locker, emit func(key, value []byte) error) error {
	w, key := t.writing, []byte{t.form.kind}
	for k := range w.removed {
		key = t.form.key(key[:1], k)
		if err := emit(key, nil); err != nil {
			return err
		}
	}
	var records []rowRecord[K]
	for rowIDs := range slices.Chunk(slices.Collect(w.rows.all()), writtenAtOnce) {
		records = t.frozenRows(lock, rowIDs, records[:0])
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
func (t *table[K, V]) frozenRows(lock sync.Locker, rowIDs []uint32, records []rowRecord[K]) []rowRecord[K] {
	lock.Lock()
	defer lock.Unlock()
	for _, rowID := range rowIDs {
		record, changed := t.writing.old[rowID]
		if !changed {
			r := t.at(rowID)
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

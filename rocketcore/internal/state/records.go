package state

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/duolog/duolog/rocketcore/records"
)

// Records is the table of coordinator records: opaque values by key, which the shard replicates. Values are replaced,
// never modified in place.
type Records struct {
	table[string, []byte]
	// byKind links the rows of each of records.Kinds, and in its last chain those of no kind. Every row has the links
	// anyway, so this index costs no memory per record. It is not checkpointed, and its order has no meaning.
	byKind [records.Undeclared + 1]chain
}

func newRecords() Records {
	return Records{table: newTable(rowCodec[string, []byte]{
		kind:  's',
		key:   func(b []byte, k string) []byte { return append(b, k...) },
		value: func(v *[]byte) []byte { return *v },
		parse: func(key, value []byte) (string, []byte, error) { return string(key), bytes.Clone(value), nil },
		describe: func(k string, v *[]byte) Description {
			return Description{Name: "state", Fields: []Field{{"key", k}, {"value", bytesOrNull(*v)}}}
		},
	})}
}

func (t *Records) chainOf(key string) *chain { return &t.byKind[records.KindOf(key)] }

// put stores a copy of a value, which is not empty, and returns it.
func (t *Records) put(key string, value []byte) []byte {
	value = bytes.Clone(value)
	if v := t.change(key); v != nil {
		*v = value
	} else {
		t.link(t.chainOf(key), t.add(strings.Clone(key), value))
	}
	return value
}

// remove removes a record and reports whether it existed.
func (t *Records) remove(key string) bool {
	if r := t.row(key); r != nil {
		t.unlink(t.chainOf(key), r)
	}
	return t.table.remove(key)
}

func (t *Records) restore(key, value []byte) error {
	k, v, err := t.form.parse(key, value)
	if err == nil {
		t.link(t.chainOf(k), t.insert(k, v))
	}
	return err
}

// Get returns a record's value, which must not be changed.
func (t *Records) Get(key string) ([]byte, bool) {
	if v := t.get(key); v != nil {
		return *v, true
	}
	return nil, false
}

// Keys lists the keys that begin with prefix, in order. Its cost does not depend on the records of other kinds.
func (t *Records) Keys(prefix string) (keys []string) {
	for key := range t.candidates(prefix) {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// candidates yields the keys of all kinds in which a key can begin with prefix.
func (t *Records) candidates(prefix string) iter.Seq[string] {
	if strings.Contains(prefix, "/") {
		only := records.KindOf(prefix)
		return t.keysOfKinds(func(kind int) bool { return kind == only })
	}
	return t.keysOfKinds(func(kind int) bool {
		return kind == records.Undeclared || strings.HasPrefix(records.Kinds[kind].Prefix, prefix)
	})
}

// inScope yields the keys of all kinds with a scope.
func (t *Records) inScope(scope records.Scope) iter.Seq[string] {
	return t.keysOfKinds(func(kind int) bool {
		return kind != records.Undeclared && records.Kinds[kind].Scope == scope
	})
}

// keysOfKinds yields the keys of the selected kinds, in no order. The table must not change meanwhile.
func (t *Records) keysOfKinds(selected func(kind int) bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		for kind := range t.byKind {
			if !selected(kind) {
				continue
			}
			for r := t.first(&t.byKind[kind]); r != nil; r = t.next(r) {
				if !yield(r.key) {
					return
				}
			}
		}
	}
}

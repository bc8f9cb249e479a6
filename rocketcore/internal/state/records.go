package state

import (
	"bytes"
	"slices"
	"strings"
)

// Records is the table of coordinator records: opaque values by key, which the shard replicates. Values are replaced,
// never modified in place.
type Records struct{ table[string, []byte] }

func newRecords() Records {
	return Records{newTable(rowCodec[string, []byte]{
		kind:  's',
		key:   func(b []byte, k string) []byte { return append(b, k...) },
		value: func(v *[]byte) []byte { return *v },
		parse: func(key, value []byte) (string, []byte, error) { return string(key), bytes.Clone(value), nil },
		describe: func(k string, v *[]byte) Description {
			return Description{Name: "state", Fields: []Field{{"key", k}, {"value", bytesOrNull(*v)}}}
		},
	})}
}

// put stores a copy of a value, which is not empty, and returns it.
func (t *Records) put(key string, value []byte) []byte {
	value = bytes.Clone(value)
	if v := t.change(key); v != nil {
		*v = value
	} else {
		t.add(strings.Clone(key), value)
	}
	return value
}

// Get returns a record's value, which must not be changed.
func (t *Records) Get(key string) ([]byte, bool) {
	if v := t.get(key); v != nil {
		return *v, true
	}
	return nil, false
}

// Keys lists the keys that begin with prefix, in order.
func (t *Records) Keys(prefix string) (keys []string) {
	for key := range t.all() {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

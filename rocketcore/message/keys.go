package message

import "bytes"

// MaxKeys is the maximum number of indexed keys per record, in addition to its unique ID. Further keys are stored and
// returned, but not indexed. It exceeds the capacity of RocketMQ's properties: 32,767 bytes, of which a key and its
// separator take at least two. A trace message has hundreds of keys, because clients report many messages in one, under
// all their IDs and keys.
const MaxKeys = 1 << 14

// EachKey calls do with every indexable key of the batch's records: the record key, its space-separated parts, the
// parts of its KEYS headers, and its UNIQ_KEY header. A record is therefore found by the same key regardless of the
// protocol that wrote it. nth numbers the keys of one record from 0. Keys may repeat; each is valid only during do.
// Errors: ErrExpansion and ErrInvalidRecord, after the keys that could be read.
func (b Batch) EachKey(l Limits, do func(key []byte, nth int)) error {
	if err := b.needHeader(); err != nil {
		return err
	}
	if b.IsControl() {
		return nil
	}
	l = l.orDefaults()
	body := []byte(b[BatchHeaderBytes:])
	if b.Codec() != CodecNone { // without expandingMuch, because a shard's log must not wait for readers
		buf := takeBuffer()
		leave := b.admit()
		defer giveBuffer(buf)
		plain, err := expand(*buf, body, b.Codec(), l.MaxExpandedBytes)
		leave()
		if err != nil {
			return expansionError(err, l.MaxExpandedBytes)
		}
		body, *buf = plain, plain
	}
	var raw rawRecord
	for w := newWalk(b, body, l); ; {
		more, err := w.next(&raw)
		if err != nil || !more {
			return err
		}
		if err := raw.eachKey(do); err != nil {
			return err
		}
	}
}

func (r *rawRecord) eachKey(do func(key []byte, nth int)) error {
	k := keyWalk{do: func(key []byte, nth int, _ bool) { do(key, nth) }}
	k.ofRecord(r.key)
	if r.headerCount == 0 {
		return nil
	}
	h := r.headerWalk()
	for h.next() {
		switch string(h.name) {
		case PropertyKeys:
			k.parts(h.value)
		case PropertyUniqKey:
			k.one(h.value, true)
		}
	}
	return h.err
}

// HasKey reports whether the record has an indexable key. If unique is set, only the RocketMQ client's message ID
// matches.
func (r *Record) HasKey(key string, unique bool) bool {
	found := false
	k := keyWalk{do: func(one []byte, _ int, isUnique bool) {
		found = found || string(one) == key && (isUnique || !unique)
	}}
	k.ofRecord(r.Key)
	for i := range r.Headers {
		switch r.Headers[i].Key {
		case PropertyKeys:
			k.parts(r.Headers[i].Value)
		case PropertyUniqKey:
			k.one(r.Headers[i].Value, true)
		}
	}
	return found
}

// keyWalk visits the keys of one record: the first MaxKeys, and all unique IDs.
type keyWalk struct {
	seen int
	do   func(key []byte, nth int, unique bool)
}

func (k *keyWalk) one(key []byte, unique bool) {
	if len(key) > 0 && (unique || k.seen < MaxKeys) {
		k.do(key, k.seen, unique)
		k.seen++
	}
}

// ofRecord visits a record's key both whole, as a Kafka client intends, and in parts, since it may be a KEYS property.
func (k *keyWalk) ofRecord(key []byte) {
	k.one(key, false)
	if bytes.IndexByte(key, keySeparator) >= 0 {
		k.parts(key)
	}
}

func (k *keyWalk) parts(keys []byte) {
	for len(keys) > 0 && k.seen < MaxKeys {
		part := keys
		if at := bytes.IndexByte(keys, keySeparator); at >= 0 {
			part, keys = keys[:at], keys[at+1:]
		} else {
			keys = nil
		}
		k.one(part, false)
	}
}

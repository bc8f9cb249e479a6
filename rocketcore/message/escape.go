package message

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Marked property names carry data that properties cannot represent, or must not expose under the plain name. Clients
// see stored data through them, so they must never change; docs/format/batch.md has the grammar.
const (
	markPrefix = "__kafka."
	// keyMark holds the record's key when KEYS cannot: keyNull, or keyBytes followed by base64.
	keyMark  = markPrefix + "key"
	keyNull  = "-"
	keyBytes = ":"
	// nullMark indicates that the empty body is a null value.
	nullMark  = markPrefix + "null"
	nullValue = "1"
	// headerMark is the prefix of "__kafka.h.<occurrence>.<value form>[x].<name>", where x means that the name is
	// base64.
	headerMark = markPrefix + "h."

	formText   = 't' // the value unchanged
	formBytes  = 'b' // base64
	formNull   = 'n' // a null value; the property holds noValue
	formEmpty  = 'e' // an empty value; the property holds noValue
	formName64 = 'x'
	noValue    = "-"
)

// separators end a property's name and its value on the wire (MessageDecoder.NAME_VALUE_SEPARATOR, PROPERTY_SEPARATOR).
const separators = "\x01\x02"

func hasSeparator[T string | []byte](s T) bool {
	const lowBits, highBits = 0x0101010101010101, 0x8080808080808080
	for ; len(s) >= 8; s = s[8:] { // skip eight bytes at a time while none is as low as a separator
		w := uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 | uint64(s[4])<<32 |
			uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
		if (w-3*lowBits)&^w&highBits != 0 {
			break
		}
	}
	for i := range len(s) {
		if c := s[i]; c == separators[0] || c == separators[1] {
			return true
		}
	}
	return false
}

// base64Mark is the encoding of marked names and values: no padding, and no characters that need quoting.
var base64Mark = base64.RawURLEncoding

// isCleanValue reports whether a header value can be a property: not null, not empty (Java's parser drops empty
// values), valid UTF-8, and free of separators.
func isCleanValue(b []byte) bool {
	return len(b) > 0 && utf8.Valid(b) && !hasSeparator(b)
}

func isCleanName(s string) bool {
	return s != "" && utf8.ValidString(s) && !hasSeparator(s)
}

// escape builds the properties of a record: key and tombstone first, then the headers in order. Property names are
// unique unless the form is FormPlain.
func escape(r *Record, form Form) []Property {
	table := make([]Property, 0, len(r.Headers)+2)
	eachProperty(r, form, func(name string, value []byte) { table = append(table, Property{name, string(value)}) })
	return table
}

// AppendProperties appends the properties that FromRecord would return, in wire format: name, \x01, value, \x02.
func AppendProperties(dst []byte, r *Record, form Form) []byte {
	eachProperty(r, form, func(name string, value []byte) {
		dst = append(append(dst, name...), separators[0])
		dst = append(append(dst, value...), separators[1])
	})
	return dst
}

// eachProperty calls do for each property that escape would return, in order. A value is valid only during do.
func eachProperty(r *Record, form Form, do func(name string, value []byte)) {
	var ranks []headerRank
	rankAt := func(i int) headerRank {
		if ranks == nil {
			ranks = ranksOf(r.Headers)
		}
		return ranks[i]
	}
	isPlain := func(i int) bool {
		if form == FormPlain {
			return isPlainProperty(&r.Headers[i])
		}
		return showsPlain(&r.Headers[i], rankAt(i), form)
	}
	keysTaken := false
	for i := range r.Headers {
		keysTaken = keysTaken || r.Headers[i].Key == PropertyKeys && isPlain(i)
	}
	if name, value, ok := escapeKey(r.Key, keysTaken, form); ok {
		do(name, value)
	}
	if r.Value == nil && form != FormPlain { // a RocketMQ message's empty body is a tombstone and is returned unchanged
		do(nullMark, []byte(nullValue))
	}
	for i := range r.Headers {
		h := &r.Headers[i]
		if isPlain(i) {
			do(h.Key, h.Value)
		} else {
			marked := markHeader(h, rankAt(i).occurrence)
			do(marked.Name, []byte(marked.Value))
		}
	}
}

// escapeKey returns the property that carries the key. taken means that a header appears as KEYS, so even a null key
// must be marked.
func escapeKey(key []byte, taken bool, form Form) (name string, value []byte, ok bool) {
	switch {
	case key == nil && (!taken || form == FormPlain):
		return "", nil, false
	case key == nil:
		return keyMark, []byte(keyNull), true
	case form == FormPlain && len(key) > 0 && !hasSeparator(key),
		!taken && isCleanValue(key):
		return PropertyKeys, key, true
	}
	return keyMark, markKey(key), true
}

func markKey(key []byte) []byte { return base64Mark.AppendEncode([]byte(keyBytes), key) }

// isPlainProperty reports whether a header maps to the property of the same name in FormPlain.
func isPlainProperty(h *Header) bool {
	return h.Value != nil && !hasSeparator(h.Key) && !hasSeparator(h.Value)
}

// showsPlain is isPlainProperty for the other forms. Among headers of the same name only the last one qualifies, as
// with Kafka's Headers.lastHeader and a property map.
func showsPlain(h *Header, p headerRank, form Form) bool {
	return p.last && isCleanName(h.Key) && isCleanValue(h.Value) && !strings.HasPrefix(h.Key, markPrefix) &&
		(form != FormKafka || !IsInternalName(h.Key))
}

func markHeader(h *Header, occurrence int) Property {
	form, value := formText, string(h.Value)
	switch {
	case h.Value == nil:
		form, value = formNull, noValue
	case len(h.Value) == 0:
		form, value = formEmpty, noValue
	case !isCleanValue(h.Value):
		form, value = formBytes, base64Mark.EncodeToString(h.Value)
	}
	mark := append(make([]byte, 0, len(headerMark)+8+len(h.Key)), headerMark...)
	mark = strconv.AppendInt(mark, int64(occurrence), 10)
	mark = append(mark, '.', byte(form))
	if isCleanName(h.Key) {
		mark = append(append(mark, '.'), h.Key...)
	} else {
		mark = base64Mark.AppendEncode(append(mark, formName64, '.'), []byte(h.Key))
	}
	return Property{string(mark), value}
}

// headerRank is the position of a header among the headers of the same name.
type headerRank struct {
	occurrence int // from 0
	last       bool
}

// ranksOf returns the rank of each header, by pairwise comparison for few headers and with a map for many.
func ranksOf(headers []Header) []headerRank {
	if len(headers) == 0 {
		return nil
	}
	ranks := make([]headerRank, len(headers))
	if len(headers) > 16 {
		seen := make(map[string]int, len(headers)) // name → index of its latest header
		for i := range headers {
			if before, ok := seen[headers[i].Key]; ok {
				ranks[before].last = false
				ranks[i].occurrence = ranks[before].occurrence + 1
			}
			ranks[i].last = true
			seen[headers[i].Key] = i
		}
		return ranks
	}
	for i := range headers {
		ranks[i].last = true
		for j := range i {
			if headers[j].Key == headers[i].Key {
				ranks[j].last = false
				ranks[i].occurrence++
			}
		}
	}
	return ranks
}

// restore reconstructs the record whose properties, in the returned form, are those of the message. It returns false if
// there is none, because the marked properties differ from any output of escape.
func restore(m Message) (Record, Form, bool) {
	r := Record{Timestamp: m.BornTime, Value: notNil(m.Body)}
	found := make([]foundHeader, 0, len(m.Properties))
	keyMarked := false
	for i := range m.Properties {
		p := &m.Properties[i]
		ok := true
		switch {
		case p.Name == keyMark:
			ok = !keyMarked
			keyMarked = true
			r.Key, ok = restoreKey(p.Value, ok)
		case p.Name == nullMark:
			ok = p.Value == nullValue && len(m.Body) == 0
			r.Value = nil
		case strings.HasPrefix(p.Name, markPrefix):
			var h foundHeader
			h, ok = restoreHeader(p)
			found = append(found, h)
		default:
			found = append(found, foundHeader{Header{p.Name, []byte(p.Value)}, math.MaxInt})
		}
		if !ok {
			return Record{}, 0, false
		}
	}
	if !keyMarked {
		r.Key, found = takeKey(found)
	}
	r.Headers = inOrder(found)
	for _, form := range []Form{FormKafka, FormReturned} {
		want := escape(&r, form)
		if keyMarked && bytes.IndexByte(r.Key, keySeparator) >= 0 && want[0].Name == PropertyKeys {
			// the earliest pre-release build marked such keys, and clients may still hold them
			want[0] = Property{keyMark, string(markKey(r.Key))}
		}
		if sameTable(want, m.Properties) {
			return r, form, true
		}
	}
	return Record{}, 0, false
}

// foundHeader is a header and its number among the headers of the same name. An unmarked one comes last.
type foundHeader struct {
	Header
	occurrence int
}

func restoreKey(value string, ok bool) ([]byte, bool) {
	if value == keyNull {
		return nil, ok
	}
	encoded, isBytes := strings.CutPrefix(value, keyBytes)
	key, err := base64Mark.DecodeString(encoded)
	return notNil(key), ok && isBytes && err == nil
}

// restoreHeader is the inverse of markHeader. It accepts non-canonical marks, which sameTable rejects later.
func restoreHeader(p *Property) (foundHeader, bool) {
	rest, ok := strings.CutPrefix(p.Name, headerMark)
	number, rest, ok1 := strings.Cut(rest, ".")
	forms, name, ok2 := strings.Cut(rest, ".")
	occurrence, err := strconv.Atoi(number)
	if !ok || !ok1 || !ok2 || err != nil || forms == "" {
		return foundHeader{}, false
	}
	h := foundHeader{Header{Key: name}, occurrence}
	if strings.HasSuffix(forms, string(formName64)) {
		raw, err := base64Mark.DecodeString(name)
		if err != nil {
			return foundHeader{}, false
		}
		h.Key = string(raw)
	}
	switch forms[0] {
	case formText:
		h.Value = []byte(p.Value)
	case formEmpty:
		h.Value = []byte{}
	case formNull:
	case formBytes:
		raw, err := base64Mark.DecodeString(p.Value)
		if err != nil {
			return foundHeader{}, false
		}
		h.Value = raw
	default:
		return foundHeader{}, false
	}
	return h, true
}

// takeKey removes the unmarked KEYS property from the headers and returns it as the key.
func takeKey(found []foundHeader) ([]byte, []foundHeader) {
	i := slices.IndexFunc(found, func(h foundHeader) bool {
		return h.Key == PropertyKeys && h.occurrence == math.MaxInt
	})
	if i < 0 {
		return nil, found
	}
	key := found[i].Value
	return key, slices.Delete(found, i, i+1)
}

// inOrder sorts the headers of each name by occurrence, within the positions that the name has in the properties. A
// client that keeps properties in a hash map reorders them.
func inOrder(found []foundHeader) []Header {
	if len(found) == 0 {
		return nil
	}
	positions := make(map[string][]int, len(found))
	for i := range found {
		positions[found[i].Key] = append(positions[found[i].Key], i)
	}
	headers := make([]Header, len(found))
	for _, at := range positions {
		sorted := slices.Clone(at)
		slices.SortStableFunc(sorted, func(a, b int) int {
			return cmp.Compare(found[a].occurrence, found[b].occurrence)
		})
		for i := range at {
			headers[at[i]] = found[sorted[i]].Header
		}
	}
	return headers
}

// sameTable compares properties regardless of order. The names in want are unique.
func sameTable(want, got []Property) bool {
	if len(want) != len(got) {
		return false
	}
	left := make(map[Property]bool, len(want))
	for _, p := range want {
		left[p] = true
	}
	for _, p := range got {
		if !left[p] {
			return false
		}
		delete(left, p)
	}
	return true
}

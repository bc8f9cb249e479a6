package kafka

import (
	"bytes"
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// layout is the wire format of a struct in one request version, in enough detail to skip it. It lets the server count a
// request's entries before kmsg allocates memory for them.
type layout []field

type field struct {
	kind    fieldKind
	size    int    // of a fixedField
	element layout // of an arrayField or optionalField
}

type fieldKind uint8

const (
	fixedField fieldKind = iota
	textField
	bytesField
	arrayField
	optionalField // a nullable struct
	tagsField
)

// tagBytesPerEntry counts a tagged field by its size, because it may be a struct with tagged fields of its own.
const tagBytesPerEntry = 8

// The partitions of a topic with a long name count several times, because the error message of each may quote the name.
const (
	nameBytesPerEntry = 64
	maxWeight         = 4 // messages truncate longer names
)

// countEntries returns the number of array elements and tagged fields in a request body, at any depth.
func countEntries(h Header, body []byte, flexible bool) (int, error) {
	r := reader{rest: body, compact: flexible}
	entries := layoutOf(h.Key, h.Version).skip(&r, 0)
	if r.failed {
		return 0, fmt.Errorf("%w: %s version %d is truncated", ErrMalformed, kmsg.NameForKey(h.Key), h.Version)
	}
	return entries, nil
}

// skip skips a struct and returns its entries, each of which counts weight times. The request itself has weight 0:
// its entries count once, whatever its strings.
func (l layout) skip(r *reader, weight int) (entries int) {
	for i := range l {
		switch f := &l[i]; f.kind {
		case fixedField:
			r.take(f.size)
		case textField:
			left := len(r.rest)
			r.skipString()
			if weight > 0 {
				weight = max(weight, min(1+(left-len(r.rest))/nameBytesPerEntry, maxWeight))
			}
		case bytesField:
			r.skipBytes()
		case arrayField:
			n := r.arrayLen()
			if n > len(r.rest) {
				r.take(n)
			}
			for ; n > 0 && !r.failed; n-- {
				entries += max(weight, 1) + f.element.skip(r, max(weight, 1))
			}
		case optionalField:
			if marker := r.take(1); marker != nil && int8(marker[0]) != -1 {
				entries += f.element.skip(r, weight)
			}
		case tagsField:
			for n := r.uvarint(); n > 0 && !r.failed; n-- {
				r.uvarint() // tag
				entries += 1 + len(r.take(int(r.uvarint())))/tagBytesPerEntry
			}
		}
	}
	return entries
}

// hasLayout reports whether a request's layout can be derived. The exceptions have tagged arrays or untagged nested
// structs.
func hasLayout(key kmsg.Key) bool {
	return key != kmsg.FetchSnapshot && key != kmsg.BrokerHeartbeat && key != kmsg.UpdateRaftVoter &&
		key != kmsg.StreamsGroupTopologyDescriptionUpdate
}

// layouts caches layouts by key and version.
var layouts [kmsg.MaxKey + 1][32]atomic.Pointer[layout]

// layoutOf derives a layout from kmsg's encoder, so that it cannot differ from the codec.
func layoutOf(key, version int16) layout {
	if known := layouts[key][version].Load(); known != nil {
		return *known
	}
	request := kmsg.RequestForKey(key)
	request.SetVersion(version)
	l := prober{request}.structure(reflect.ValueOf(request).Elem())
	layouts[key][version].Store(&l)
	return l
}

// prober finds the fields that a request version encodes, by changing one at a time and comparing the encodings.
type prober struct{ request kmsg.Request }

// structure returns the layout of v, a struct in the request that has its default values.
func (p prober) structure(v reflect.Value) (l layout) {
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name == "Version" || name == "UnknownTags" {
			continue
		}
		if f, ok := p.field(v.Field(i)); ok {
			l = append(l, f)
		}
	}
	if p.request.IsFlexible() {
		l = append(l, field{kind: tagsField})
	}
	return l
}

// field returns the format of v, or false if this version omits it or encodes it as a tagged field.
func (p prober) field(v reflect.Value) (field, bool) {
	original := reflect.New(v.Type()).Elem()
	original.Set(v)
	defer v.Set(original)
	before := p.request.AppendTo(nil)
	f, growth := change(v)
	after := p.request.AppendTo(nil)
	// A tagged field is encoded only if it differs from its default, so it grows by more than its value.
	if bytes.Equal(before, after) || growth >= 0 && len(after)-len(before) != growth {
		return f, false
	}
	switch {
	case f.kind == optionalField:
		f.element = p.structure(v.Elem())
	case f.kind == arrayField && v.Index(0).Kind() == reflect.Struct:
		f.element = p.structure(v.Index(0))
	case f.kind == arrayField:
		element, _ := change(v.Index(0))
		f.element = layout{element}
	}
	return f, true
}

// change gives v another value. It returns v's format and the resulting growth of an untagged field, or -1 if that is
// unknown. An array of single bytes counts as a byte string, not as entries.
func change(v reflect.Value) (f field, growth int) {
	switch t := v.Type(); {
	case t.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(v.Int() ^ 1)
	case v.CanUint():
		v.SetUint(v.Uint() ^ 1)
	case v.CanFloat():
		v.SetFloat(v.Float() + 1)
	case t.Kind() == reflect.Array: // a UUID
		v.Index(0).SetUint(1)
	case t.Kind() == reflect.String:
		v.SetString(v.String() + "x")
		return field{kind: textField}, 1
	case t == reflect.TypeFor[*string]():
		v.Set(reflect.ValueOf(new("x")))
		return field{kind: textField}, 1
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		setDefaults(v.Elem())
		return field{kind: optionalField}, -1
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		if t.Elem().Size() == 1 {
			return field{kind: bytesField}, 1
		}
		setDefaults(v.Index(0))
		return field{kind: arrayField}, -1
	} // a nested struct is a tagged field, and stays unchanged; see hasLayout
	return field{kind: fixedField, size: int(v.Type().Size())}, 0
}

func setDefaults(v reflect.Value) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
}

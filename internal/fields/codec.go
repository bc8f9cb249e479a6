package fields

import (
	"encoding/binary"
	"slices"
	"time"
)

// Codec is an encoding or a decoding in progress. One function lists a record's fields for both directions, so the
// encoder and the decoder cannot disagree. Encoding only reads the fields; decoding fills in a zero value.
type Codec struct {
	in       Reader
	out      []byte
	decoding bool
}

// Encode appends the listed fields to b.
func Encode(b []byte, list func(*Codec)) []byte {
	c := Codec{out: b}
	list(&c)
	return c.out
}

// Decode fills in the listed fields, and reports whether they are valid and make up the whole record.
func Decode(record []byte, list func(*Codec)) bool {
	c := Codec{in: Reader{Rest: record}, decoding: true}
	list(&c)
	return c.in.Done()
}

// Decoding reports whether the fields are being filled in.
func (c *Codec) Decoding() bool { return c.decoding }

// Require fails a decoding unless valid is true.
func (c *Codec) Require(valid bool) { c.in.Failed = c.in.Failed || !valid }

// More reports whether optional trailing fields follow: present when encoding, and whether bytes remain when decoding.
func (c *Codec) More(present bool) bool {
	if c.decoding {
		return len(c.in.Rest) > 0 && !c.in.Failed
	}
	return present
}

// Int8 is a one-byte integer.
func Int8[T ~uint8 | ~int](c *Codec, v *T) {
	if c.decoding {
		*v = T(c.in.U8())
	} else {
		c.out = append(c.out, uint8(*v))
	}
}

// Int16 is a two-byte integer.
func Int16[T ~int16 | ~int](c *Codec, v *T) {
	if c.decoding {
		*v = T(c.in.U16())
	} else {
		c.out = binary.LittleEndian.AppendUint16(c.out, uint16(*v))
	}
}

// Int32 is a four-byte integer for each value.
func Int32[T ~int32 | ~uint32 | ~int | ~int64](c *Codec, values ...*T) {
	for _, v := range values {
		if c.decoding {
			*v = T(c.in.U32())
		} else {
			c.out = binary.LittleEndian.AppendUint32(c.out, uint32(*v))
		}
	}
}

// Int64 is an eight-byte integer for each value.
func Int64[T ~int64 | ~uint64](c *Codec, values ...*T) {
	for _, v := range values {
		if c.decoding {
			*v = T(c.in.U64())
		} else {
			c.out = binary.LittleEndian.AppendUint64(c.out, uint64(*v))
		}
	}
}

// Millis is a duration in four bytes, in milliseconds.
func (c *Codec) Millis(d *time.Duration) {
	ms := d.Milliseconds()
	Int32(c, &ms)
	if c.decoding {
		*d = time.Duration(ms) * time.Millisecond
	}
}

// Version is one byte that must be v.
func (c *Codec) Version(v uint8) {
	found := v
	Int8(c, &found)
	c.Require(found == v)
}

// Flags is an integer of size bytes, with a bit for each of up to eight flags, lowest first. Other bits must be zero.
func (c *Codec) Flags(size int, flags ...*bool) {
	var b [8]byte
	for i, set := range flags {
		if *set {
			b[0] |= 1 << i
		}
	}
	c.Raw(b[:size])
	if c.decoding {
		for i, set := range flags {
			*set = b[0]&(1<<i) != 0
		}
		c.Require(binary.LittleEndian.Uint64(b[:])>>len(flags) == 0)
	}
}

// Bool is one byte. Any value but zero is true.
func (c *Codec) Bool(v *bool) {
	if c.decoding {
		*v = c.in.U8() != 0
	} else {
		c.Flags(1, v)
	}
}

// Raw is the bytes of an array.
func (c *Codec) Raw(b []byte) {
	if c.decoding {
		copy(b, c.in.Bytes(len(b)))
	} else {
		c.out = append(c.out, b...)
	}
}

// Text is a string as AppendText writes it, for each value.
func (c *Codec) Text(values ...*string) {
	for _, v := range values {
		if c.decoding {
			*v = c.in.Text()
		} else {
			c.out = AppendText(c.out, *v)
		}
	}
}

// Tail is a string that extends to the end of the record.
func (c *Codec) Tail(v *string) {
	if c.decoding {
		*v = string(c.in.Bytes(len(c.in.Rest)))
	} else {
		c.out = append(c.out, *v...)
	}
}

// Bytes is a four-byte length and the bytes. Decoded bytes alias the record.
func (c *Codec) Bytes(v *[]byte) {
	n := len(*v)
	Int32(c, &n)
	if c.decoding {
		*v = c.in.Bytes(n)
	} else {
		c.out = append(c.out, *v...)
	}
}

// List is a four-byte count and the Items.
func List[T any](c *Codec, v *[]T, size int, each func(*T)) {
	n := len(*v)
	Int32(c, &n)
	Items(c, v, n, size, each)
}

// Items is n elements of at least size bytes each. Decoding fails if they cannot fit, which bounds allocations.
func Items[T any](c *Codec, v *[]T, n, size int, each func(*T)) {
	if !c.decoding {
		c.out = slices.Grow(c.out, n*size)
	} else {
		c.Require(n >= 0 && n <= len(c.in.Rest)/size)
		if n > 0 && !c.in.Failed {
			*v = make([]T, n)
		}
	}
	for i := range *v {
		each(&(*v)[i])
	}
}

// Rest is a list without a count, which extends to the end of the record.
func Rest[T any](c *Codec, v *[]T, each func(*T)) {
	for i := 0; c.More(i < len(*v)); i++ {
		if c.decoding {
			*v = append(*v, *new(T))
		}
		each(&(*v)[i])
	}
}

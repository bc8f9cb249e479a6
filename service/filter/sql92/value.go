package sql92

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"
)

// kind is the type of a value. The numeric kinds are Java's Integer, Long and Double, in widening order.
type kind uint8

const (
	null kind = iota
	boolean
	text
	integer
	long
	double
	failed // a comparison that throws an exception in Apache RocketMQ
)

// value is the result of evaluating a subexpression for one message.
type value struct {
	kind     kind
	field    bool  // the text of a field; see ParseFields
	unsigned bool  // whole is a uint64 above math.MaxInt64, which only ParseFields allows
	whole    int64 // of an integer or a long; 1 for true
	decimal  float64
	text     []byte
}

func truth(is bool) value {
	if is {
		return value{kind: boolean, whole: 1}
	}
	return value{kind: boolean}
}

func (v *value) isTrue() bool { return v.kind == boolean && v.whole != 0 }

func (v *value) isNumber() bool { return v.kind == integer || v.kind == long || v.kind == double }

// inverted negates a boolean value if invert is set.
func (v value) inverted(invert bool) value {
	if invert && v.kind == boolean {
		v.whole = 1 - v.whole
	}
	return v
}

// compare returns a negative number if l is less than r, and false if the comparison fails. With mixed types, a string
// is converted to the other type and numbers are widened. Incomparable values, such as a number and a boolean, compare
// as less.
func compare(l, r value) (order int, ok bool) {
	if l.kind == boolean && r.kind == text {
		return 0, false // as in Apache RocketMQ, although the reverse order works
	}
	if l.kind == text && r.kind != text {
		l = l.as(r.kind)
	} else if r.kind == text && l.kind != text {
		r = r.as(l.kind)
	}
	switch {
	case l.kind == failed || r.kind == failed:
		return 0, false
	case l.kind == text:
		return bytes.Compare(l.text, r.text), true
	case l.kind == boolean != (r.kind == boolean):
		return -1, true
	case l.kind == double || r.kind == double:
		return compareDoubles(l.float(), r.float()), true
	case l.unsigned && !r.unsigned:
		return 1, true
	case r.unsigned && !l.unsigned:
		return -1, true
	}
	return cmp.Compare(l.whole, r.whole), true
}

// float returns a number as a double.
func (v *value) float() float64 {
	if v.kind == double {
		return v.decimal
	}
	if v.unsigned {
		return float64(uint64(v.whole))
	}
	return float64(v.whole)
}

// compareDoubles is Double.compare: NaN is greater than all others, and equal to itself; -0 is less than 0.
func compareDoubles(a, b float64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	case a == b && a != 0:
		return 0
	case math.IsNaN(a) || math.IsNaN(b):
		return -cmp.Compare(a, b) // cmp.Compare orders NaN first
	}
	return cmp.Compare(math.Copysign(1, a), math.Copysign(1, b))
}

// as converts a string to another type, using Java's syntax.
func (v value) as(wanted kind) value {
	if v.field && wanted != boolean {
		return v.asNumber()
	}
	became := value{kind: wanted}
	var err error
	switch wanted {
	case boolean:
		became = truth(strings.EqualFold(string(v.text), "true"))
	case integer:
		became.whole, err = strconv.ParseInt(string(v.text), 10, 32)
	case long:
		became.whole, err = strconv.ParseInt(string(v.text), 10, 64)
	case double:
		var ok bool
		if became.decimal, ok = parseDouble(string(v.text)); !ok {
			became.kind = failed
		}
	}
	if err != nil {
		became.kind = failed
	}
	return became
}

// parseDouble accepts the same input as Double.valueOf: surrounding white space, a type suffix (1.5d), and the
// case-sensitive names NaN and Infinity.
func parseDouble(s string) (f float64, ok bool) {
	s = strings.TrimFunc(s, func(r rune) bool { return r <= ' ' })
	unsigned := strings.TrimLeft(s, "+-")
	if len(s)-len(unsigned) > 1 || unsigned == "" {
		return 0, false
	}
	if c := unsigned[0]; !isDigit(c) && c != '.' { // strconv accepts more names and ignores case
		if unsigned != "NaN" && unsigned != "Infinity" {
			return 0, false
		}
	} else if strings.IndexByte("fFdD", s[len(s)-1]) >= 0 {
		s = s[:len(s)-1]
	}
	if strings.IndexByte(s, '_') >= 0 {
		return 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil || errors.Is(err, strconv.ErrRange) // then f is infinite
}

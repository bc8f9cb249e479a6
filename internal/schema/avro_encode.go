package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// avroEncoder converts a JSON document to binary data.
type avroEncoder struct {
	out       []byte
	steps     int  // that are left
	inDefault bool // a decimal's default is a string of bytes
}

// fieldError is an error in a part of a value.
type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string { return "field " + e.path + ": " + e.err.Error() }

func inField(name string, err error) error {
	if e, ok := err.(*fieldError); ok {
		return &fieldError{joinPath(name, e.path), e.err}
	} else if err == nil || err == errTooComplex {
		return err
	}
	return &fieldError{shorten(name), err}
}

func encodeAvro(to []byte, t *avroType, text []byte) ([]byte, error) {
	document, err := parseData(text)
	if err != nil {
		return nil, err
	}
	e := avroEncoder{out: to, steps: encodingSteps(text)}
	if t.kind == "bytes" { // Confluent's serializers write no length
		data, err := e.bytes(t, document)
		return append(to, data...), err
	}
	err = e.value(t, document, 0)
	return e.out, err
}

func mismatch(expected string, value any) error {
	got := "an object"
	switch value := value.(type) {
	case *object:
	case []any:
		got = "an array"
	case string:
		got = strconv.Quote(shorten(value))
	default:
		got = printDocument(value)
	}
	return fmt.Errorf("expected %s, got %s", expected, got)
}

func (e *avroEncoder) long(n int) { e.out = binary.AppendVarint(e.out, int64(n)) }

func (e *avroEncoder) text(s string) {
	e.long(len(s))
	e.out, e.steps = append(e.out, s...), e.steps-len(s)/16
}

func (e *avroEncoder) value(t *avroType, value any, depth int) error {
	e.steps--
	if e.steps < 0 || depth > maxDepth { // a default can refer to itself
		return errTooComplex
	}
	if !e.inDefault {
		if err := checkLogicalType(t, value); err != nil {
			return err
		}
	}
	switch t.kind {
	case "union":
		return e.union(t, value, depth)
	case "int", "long", "float", "double":
		return e.number(t, value)
	case "bytes", "fixed":
		data, err := e.bytes(t, value)
		if t.kind == "bytes" {
			e.long(len(data))
		}
		e.out, e.steps = append(e.out, data...), e.steps-len(data)/16
		return err
	}
	switch value := value.(type) {
	case nil:
		if t.kind == "null" {
			return nil
		}
	case bool:
		if t.kind == "boolean" {
			e.out = append(e.out, map[bool]byte{true: 1}[value])
			return nil
		}
	case string:
		if t.kind == "string" {
			e.text(value)
			return nil
		} else if i := slices.Index(t.symbols, value); i >= 0 {
			e.long(i)
			return nil
		} else if t.kind == "enum" {
			return mismatch("one of the symbols "+shorten(strings.Join(t.symbols, ", ")), value)
		}
	case []any:
		if t.kind == "array" {
			return e.block(len(value), func(i int) error {
				return inField(strconv.Itoa(i), e.value(t.element, value[i], depth+1))
			})
		}
	case *object:
		if t.kind == "record" {
			return e.record(t, value, depth)
		} else if t.kind == "map" {
			return e.block(len(value.keys), func(i int) error {
				e.text(value.keys[i])
				return inField(value.keys[i], e.value(t.element, value.values[value.keys[i]], depth+1))
			})
		}
	}
	return mismatch(t.String(), value)
}

var uuidText = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// checkLogicalType rejects a value that fits the underlying type, but that deserializers fail to convert.
func checkLogicalType(t *avroType, value any) error {
	if t.source == nil {
		return nil
	}
	switch logical, _ := t.source.text("logicalType"); {
	case logical == "uuid" && t.kind == "string":
		if text, _ := value.(string); !uuidText.MatchString(text) {
			return mismatch("a UUID such as "+zeroUUID, value)
		}
	case logical == "time-millis" && t.kind == "int":
		return checkTimeOfDay(value, "milliseconds", time.Millisecond)
	case logical == "time-micros" && t.kind == "long":
		return checkTimeOfDay(value, "microseconds", time.Microsecond)
	}
	return nil
}

func checkTimeOfDay(value any, unitName string, unit time.Duration) error {
	text, _ := value.(json.Number)
	last := int64(24*time.Hour/unit) - 1
	if n, err := text.Int64(); err != nil || n < 0 || n > last {
		return mismatch(fmt.Sprintf("0 to %d %s after midnight", last, unitName), value)
	}
	return nil
}

func (e *avroEncoder) block(n int, item func(int) error) error {
	if n > 0 {
		e.long(n)
	}
	for i := range n {
		if err := item(i); err != nil {
			return err
		}
	}
	e.long(0)
	return nil
}

// record rejects unknown members, because a misspelled name would otherwise get its default.
func (e *avroEncoder) record(t *avroType, o *object, depth int) error {
	known := make(map[string]bool, len(t.fields))
	for _, f := range t.fields {
		known[f.name] = true
	}
	e.steps -= len(t.fields) / 4
	if i := slices.IndexFunc(o.keys, func(key string) bool { return !known[key] }); i >= 0 {
		return fmt.Errorf("record %s has no field %q", t, shorten(o.keys[i]))
	}
	for _, f := range t.fields {
		value, given := o.values[f.name]
		outer := e.inDefault
		if !given {
			value, e.inDefault = f.source.values["default"]
			if !e.inDefault {
				e.inDefault = outer
				return inField(f.name, errors.New("the field is missing and has no default"))
			}
		}
		err := e.value(f.of, value, depth+1)
		e.inDefault = outer
		if err != nil {
			return inField(f.name, err)
		}
	}
	return nil
}

// union accepts a value with or without the wrapper {"BRANCH": value}. Without one, it takes the first branch that fits.
func (e *avroEncoder) union(t *avroType, value any, depth int) error {
	type attempt struct {
		branch  int
		value   any
		wrapped bool
	}
	var plain, wrapped []attempt
	o, _ := value.(*object)
	for i, b := range t.branches {
		if (b.kind == "null") == (value == nil) {
			plain = append(plain, attempt{i, value, false})
		}
		if o != nil && len(o.keys) == 1 && o.keys[0] == b.String() && !e.inDefault {
			wrapped = append(wrapped, attempt{i, o.values[o.keys[0]], true})
		}
	}
	e.steps -= len(t.branches) / 4
	attempts := slices.Concat(wrapped, plain)
	if t.plainBranch() != nil { // the form that Decode writes comes first
		attempts = slices.Concat(plain, wrapped)
	}
	start, cause := len(e.out), error(nil)
	for _, a := range attempts {
		e.out = binary.AppendVarint(e.out[:start], int64(a.branch))
		switch err := e.value(t.branches[a.branch], a.value, depth); {
		case err == nil, err == errTooComplex:
			return err
		case len(attempts) == 1, a.wrapped:
			cause = err
		}
	}
	if cause != nil {
		return cause
	}
	return mismatch("a value of one of the types "+shorten(fmt.Sprint(t.branches)), value)
}

func (e *avroEncoder) number(t *avroType, value any) error {
	text, _ := value.(json.Number)
	bits := 64
	if t.kind == "int" || t.kind == "float" {
		bits = 32
	}
	if t.kind == "int" || t.kind == "long" {
		n, err := strconv.ParseInt(string(text), 10, bits)
		e.out = binary.AppendVarint(e.out, n)
		if err != nil {
			return mismatch(t.kind, value)
		}
		return nil
	}
	if value == "NaN" || value == "Infinity" || value == "-Infinity" {
		text = json.Number(value.(string))
	}
	switch f, err := strconv.ParseFloat(string(text), bits); {
	case err != nil:
		return mismatch(t.kind, value)
	case bits == 32:
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	default:
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
	return nil
}

func (e *avroEncoder) bytes(t *avroType, value any) (data []byte, err error) {
	text, isText := value.(string)
	if scale, ok := t.decimalScale(); ok && !(isText && e.inDefault) {
		return decimalBytes(t, scale, value)
	}
	for _, r := range text {
		data, isText = append(data, byte(r)), isText && r <= 0xff
	}
	switch {
	case !isText:
		return nil, mismatch(`a string with a character from \u0000 to \u00ff for each byte`, value)
	case t.kind == "fixed" && int64(len(data)) != t.size:
		return nil, fmt.Errorf("expected %d bytes, got %d", t.size, len(data))
	}
	return data, nil
}

// decimalBytes returns the unscaled value in two's complement. It never rounds.
func decimalBytes(t *avroType, scale int, value any) ([]byte, error) {
	text, _ := value.(json.Number)
	exact, ok := new(big.Rat).SetString(string(text))
	if !ok || !exact.Mul(exact, new(big.Rat).SetInt(powerOfTen(scale))).IsInt() {
		return nil, mismatch(fmt.Sprintf("a number with at most %d decimal places", scale), value)
	}
	n := exact.Num()
	size := n.BitLen()/8 + 1
	if n.Sign() < 0 {
		size = new(big.Int).Not(n).BitLen()/8 + 1
	}
	precision, _ := t.source.values["precision"].(json.Number).Int64() // decimalScale has checked it
	digits := len(new(big.Int).Abs(n).String())
	if int64(digits) > precision || size > maxDecimalBytes || t.kind == "fixed" && int64(size) > t.size {
		return nil, mismatch(fmt.Sprintf("a number with at most %d digits", precision), value)
	}
	size = max(size, int(t.size))
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return n.FillBytes(make([]byte, size)), nil
}

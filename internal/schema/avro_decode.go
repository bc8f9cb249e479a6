package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"unicode/utf8"
)

// The JSON form of Avro data is that of the specification, with two differences that suit tools such as jq: a union of
// null and one other type has no wrapper that names the branch, and a decimal is a number.

// plainBranch returns the only branch of a union that is not null, or nil if there are several.
func (t *avroType) plainBranch() *avroType {
	switch b := t.branches; {
	case len(b) == 1, len(b) == 2 && b[1].kind == "null":
		return b[0]
	case len(b) == 2 && b[0].kind == "null":
		return b[1]
	}
	return nil
}

// Limits of a decimal, whose conversion takes more than linear time. They fit maxNumberBytes.
const (
	maxDecimalBytes = 80
	maxDecimalScale = 190
)

// decimalScale returns false for other types, and for an invalid decimal, which Avro treats as its underlying type.
func (t *avroType) decimalScale() (int, bool) {
	if t.source == nil || t.source.values["logicalType"] != "decimal" {
		return 0, false
	}
	attribute := func(name string) int {
		text, _ := t.source.values[name].(json.Number)
		n, _ := strconv.Atoi(string(text))
		return n
	}
	precision := attribute("precision")
	scale := attribute("scale")
	return scale, precision > 0 && 0 <= scale && scale <= min(precision, maxDecimalScale) && t.size <= maxDecimalBytes
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// avroDecoder reads binary data and writes JSON. Every value adds to out, so limit also bounds the time for values that
// take no input, such as an array of nulls. After an error, reads return zero values.
type avroDecoder struct {
	in, out []byte
	limit   int
	err     error
}

var errTruncated = errors.New("the data ends too early")

func decodeAvro(t *avroType, data []byte, limit int) ([]byte, error) {
	d := avroDecoder{in: data, limit: limit}
	if t.kind == "bytes" { // Confluent's serializers write no length
		d.bytes(t, d.take(int64(len(data))))
	} else {
		d.value(t, 0)
	}
	if len(d.in) > 0 {
		d.fail(fmt.Errorf("%d bytes follow the value", len(d.in)))
	}
	if d.err != nil {
		return nil, d.err
	}
	return d.out, nil
}

func (d *avroDecoder) fail(err error) {
	d.in = nil
	if d.err == nil {
		d.err = err
	}
}

func (d *avroDecoder) long() int64 {
	v, n := binary.Varint(d.in)
	if n <= 0 {
		d.fail(errTruncated)
		return 0
	}
	d.in = d.in[n:]
	return v
}

func (d *avroDecoder) take(n int64) (data []byte) {
	if n < 0 || n > int64(len(d.in)) {
		d.fail(errTruncated)
		return nil
	}
	data, d.in = d.in[:n], d.in[n:]
	return data
}

// index reads the position of an enum's symbol or of a union's branch.
func (d *avroDecoder) index(t *avroType, count int) (int64, bool) {
	i := d.long()
	if i < 0 || i >= int64(count) {
		d.fail(fmt.Errorf("index %d is out of range for %s", i, t))
	}
	return i, d.err == nil
}

func (d *avroDecoder) value(t *avroType, depth int) {
	switch {
	case len(d.out) > d.limit:
		d.fail(ErrTooLarge)
	case depth > maxDepth:
		d.fail(errDataDepth)
	}
	if d.err != nil {
		return
	}
	switch t.kind {
	case "null":
		d.out = append(d.out, "null"...)
	case "boolean":
		if b := d.take(1); d.err == nil && b[0] <= 1 {
			d.out = strconv.AppendBool(d.out, b[0] == 1)
		} else {
			d.fail(errors.New("a boolean is neither 0 nor 1"))
		}
	case "int", "long":
		n := d.long()
		d.out = strconv.AppendInt(d.out, n, 10)
		if t.kind == "int" && n != int64(int32(n)) {
			d.fail(fmt.Errorf("%d is out of range for int", n))
		}
	case "float":
		if b := d.take(4); d.err == nil {
			d.out = appendFloat(d.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(b))), 32)
		}
	case "double":
		if b := d.take(8); d.err == nil {
			d.out = appendFloat(d.out, math.Float64frombits(binary.LittleEndian.Uint64(b)), 64)
		}
	case "string":
		d.text()
	case "bytes":
		d.bytes(t, d.take(d.long()))
	case "fixed":
		d.bytes(t, d.take(t.size))
	case "enum":
		if i, ok := d.index(t, len(t.symbols)); ok {
			d.out = appendValue(d.out, t.symbols[i])
		}
	case "union":
		d.union(t, depth)
	case "record":
		d.out = append(d.out, '{')
		for i := 0; i < len(t.fields) && d.err == nil; i++ {
			d.separate(i == 0)
			d.out = append(appendValue(d.out, t.fields[i].name), ':')
			d.value(t.fields[i].of, depth+1)
		}
		d.out = append(d.out, '}')
	default:
		d.blocks(t, depth)
	}
}

func (d *avroDecoder) separate(first bool) {
	if !first {
		d.out = append(d.out, ',')
	}
}

func (d *avroDecoder) union(t *avroType, depth int) {
	switch i, ok := d.index(t, len(t.branches)); {
	case !ok:
	case t.branches[i].kind == "null" || t.plainBranch() != nil:
		d.value(t.branches[i], depth)
	default:
		d.out = append(appendValue(append(d.out, '{'), t.branches[i].String()), ':')
		d.value(t.branches[i], depth+1)
		d.out = append(d.out, '}')
	}
}

// blocks reads an array or a map.
func (d *avroDecoder) blocks(t *avroType, depth int) {
	brackets, first := "[]", true
	if t.kind == "map" {
		brackets = "{}"
	}
	d.out = append(d.out, brackets[0])
	for count := d.long(); count != 0; count = d.long() {
		if count < 0 { // the size of the block follows
			count, _ = -count, d.long()
		}
		for ; count != 0 && d.err == nil; count, first = count-1, false {
			d.separate(first)
			if t.kind == "map" {
				d.text()
				d.out = append(d.out, ':')
			}
			d.value(t.element, depth+1)
		}
	}
	d.out = append(d.out, brackets[1])
}

func (d *avroDecoder) text() {
	data := d.take(d.long())
	d.out = appendValue(d.out, string(data))
	if !utf8.Valid(data) {
		d.fail(errors.New("a string is not valid UTF-8"))
	}
}

// bytes writes a decimal, or else one code point for each byte.
func (d *avroDecoder) bytes(t *avroType, data []byte) {
	scale, isDecimal := t.decimalScale()
	switch {
	case !isDecimal:
		var text []byte
		for _, b := range data {
			text = utf8.AppendRune(text, rune(b))
		}
		d.out = appendValue(d.out, string(text))
	case len(data) > maxDecimalBytes:
		d.fail(fmt.Errorf("a decimal has more than %d bytes", maxDecimalBytes))
	default:
		n := new(big.Int).SetBytes(data)
		if len(data) > 0 && data[0] >= 0x80 { // two's complement
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
		}
		d.out = append(d.out, new(big.Rat).SetFrac(n, powerOfTen(scale)).FloatString(scale)...)
	}
}

// appendFloat writes the values that JSON lacks as strings, as Java does.
func appendFloat(to []byte, f float64, bits int) []byte {
	switch abs := math.Abs(f); {
	case math.IsNaN(f):
		return append(to, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(to, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(to, `"-Infinity"`...)
	case f != 0 && (abs < 1e-6 || abs >= 1e21):
		return strconv.AppendFloat(to, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(to, f, 'f', -1, bits)
}

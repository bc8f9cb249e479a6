package message

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"strings"
	"testing"

	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// oldSet writes consecutive messages with franz-go's codec. Offsets start at 0.
func oldSet(magic int8, attributes int8, records ...Record) []byte {
	var set []byte
	for i, r := range records {
		set = append(set, oneOld(magic, attributes, int64(i), r)...)
	}
	return set
}

func oneOld(magic, attributes int8, offset int64, r Record) []byte {
	var b []byte
	if magic == 0 {
		b = (&kmsg.MessageV0{Offset: offset, Magic: 0, Attributes: attributes, Key: r.Key, Value: r.Value}).AppendTo(
			nil)
	} else {
		b = (&kmsg.MessageV1{Offset: offset, Magic: 1, Attributes: attributes, Timestamp: r.Timestamp, Key: r.Key,
			Value: r.Value}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	return sealOld(b)
}

func sealOld(b []byte) []byte {
	binary.BigEndian.PutUint32(b[12:], crc32.ChecksumIEEE(b[16:]))
	return b
}

// wrapOld compresses messages into one.
func wrapOld(magic int8, codec Codec, records ...Record) []byte {
	inner := compress(nil, oldSet(magic, 0, records...), codec, 0)
	if codec == CodecLZ4 && magic == 0 {
		breakLZ4(inner)
	}
	return oneOld(magic, int8(codec), int64(len(records)-1), Record{Timestamp: goldenTime, Value: inner})
}

func oldRecords() []Record {
	return []Record{
		{Timestamp: goldenTime + 5, Key: []byte("key"), Value: []byte("value")},
		{Timestamp: goldenTime, Value: []byte{}},
		{Timestamp: goldenTime + 9, Key: []byte{}},
		{Timestamp: -1, Key: []byte("k"), Value: bytes.Repeat([]byte("long "), 100)},
	}
}

func TestConvertMessageSet(t *testing.T) {
	for magic := int8(0); magic <= 1; magic++ {
		want := oldRecords()
		latest := goldenTime + int64(9)
		for i := range want {
			want[i].OffsetDelta = int32(i)
			if magic == 0 {
				want[i].Timestamp, latest = -1, -1
			}
		}
		for codec := CodecNone; codec <= CodecLZ4; codec++ {
			t.Run(fmt.Sprintf("format %d %v", magic, codec), func(t *testing.T) {
				set := oldSet(magic, 0, oldRecords()...)
				if codec != CodecNone {
					set = wrapOld(magic, codec, oldRecords()...)
				}
				b, err := ConvertMessageSet(set, Limits{})
				if err != nil {
					t.Fatal(err)
				}
				if _, err := CheckBatch(b, Limits{}); err != nil {
					t.Fatal(err)
				}
				if err := b.CheckProduced(); err != nil {
					t.Error(err)
				}
				got, err := b.Records(Limits{})
				if err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%v, records %+v", err, got)
				}
				if b.Codec() != codec || b.MaxTimestamp() != latest || b.ProducerID() != -1 || b.BaseSequence() != -1 {
					t.Errorf("codec %v, greatest time %d", b.Codec(), b.MaxTimestamp())
				}
			})
		}
	}
}

func TestConvertMessageSetRejections(t *testing.T) {
	r := oldRecords()
	edited := func(b []byte, at int, v byte) []byte {
		b = bytes.Clone(b)
		b[at] = v
		return sealOld(b)
	}
	plain := oldSet(1, 0, r[0])
	for name, tc := range map[string]struct {
		set []byte
		err error
	}{
		"nothing":             {nil, ErrCorrupt},
		"cut short":           {plain[:len(plain)-1], ErrCorrupt},
		"bytes behind":        {append(bytes.Clone(plain), 0, 1, 2), ErrCorrupt},
		"wrong CRC":           {bytes.Replace(plain, []byte("value"), []byte("valve"), 1), ErrCorrupt},
		"size 0":              {make([]byte, 40), ErrCorrupt},
		"size -1":             {bytes.Repeat([]byte{0xff}, 40), ErrCorrupt},
		"format 2 among them": {append(bytes.Clone(plain), edited(plain, 16, 2)...), ErrInvalidRecord},
		"key too long":        {edited(plain, 29, 99), ErrInvalidRecord},
		"negative key":        {edited(plain, 26, 0xfe), ErrInvalidRecord},
		"log-append flag":     {oldSet(1, attrLogAppendTime, r[0]), ErrTimestamp},
		"log-append wrapper":  {edited(wrapOld(1, CodecGzip, r...), 17, attrLogAppendTime|1), ErrTimestamp},
		"zstd":                {edited(wrapOld(1, CodecGzip, r...), 17, 4), ErrCodec},
		"no codec":            {edited(wrapOld(1, CodecGzip, r...), 17, 7), ErrCodec},
		"two wrappers": {
			append(wrapOld(1, CodecGzip, r...), wrapOld(1, CodecGzip, r...)...), ErrInvalidRecord,
		},
		"a wrapper behind": {append(bytes.Clone(plain), wrapOld(1, CodecGzip, r...)...), ErrInvalidRecord},
		"an empty wrapper": {wrapOld(1, CodecSnappy), ErrInvalidRecord},
		"a null wrapper":   {oldSet(1, 1, Record{}), ErrInvalidRecord},
		"nested": {
			oneOld(1, 1, 0, Record{Value: compress(nil, wrapOld(1, CodecGzip, r...), CodecGzip, 0)}), ErrInvalidRecord,
		},
		"formats mixed": {
			oneOld(1, 1, 0, Record{Value: compress(nil, oldSet(0, 0, r...), CodecGzip, 0)}), ErrInvalidRecord,
		},
		"inner CRC": {
			oneOld(1, 1, 0, Record{Value: compress(nil,
				bytes.Replace(oldSet(1, 0, r...), []byte("long"), []byte("lond"), 1), CodecGzip, 0)}), ErrCorrupt,
		},
		"broken compression":  {oneOld(1, 3, 0, Record{Value: []byte("not lz4 at all")}), ErrInvalidRecord},
		"a bomb":              {wrapOld(1, CodecGzip, Record{Value: make([]byte, 2<<20)}), ErrExpansion},
		"a message too large": {oldSet(1, 0, Record{Value: make([]byte, 600<<10)}), ErrTooLarge},
		"messages too large": {
			oldSet(0, 0, Record{Value: make([]byte, 300<<10)}, Record{Value: make([]byte, 300<<10)}), ErrTooLarge,
		},
		"too many":              {wrapOld(0, CodecGzip, make([]Record, 3000)...), ErrExpansion},
		"wrong checksum of lz4": {edited(wrapOld(1, CodecLZ4, r...), 26+8+6, 0xaa), ErrInvalidRecord},
	} {
		t.Run(name, func(t *testing.T) {
			b, err := ConvertMessageSet(tc.set,
				Limits{MaxBatchBytes: 512 << 10, MaxExpandedBytes: 1 << 20, MaxRecords: 2000})
			if !errors.Is(err, tc.err) {
				t.Errorf("%d bytes, %v, want %v", len(b), err, tc.err)
			}
		})
	}
}

// readOld reads message sets as an old client does, with franz-go's codec.
func readOld(t *testing.T, set []byte) (offsets []int64, records []Record) {
	t.Helper()
	for len(set) > 0 {
		size := 12 + int(binary.BigEndian.Uint32(set[8:]))
		one := set[:size]
		set = set[size:]
		if crc := crc32.ChecksumIEEE(one[16:]); crc != binary.BigEndian.Uint32(one[12:]) {
			t.Fatalf("CRC %08x", crc)
		}
		var m kmsg.MessageV1
		if one[16] == 0 {
			var v0 kmsg.MessageV0
			if err := v0.ReadFrom(one); err != nil {
				t.Fatal(err)
			}
			m = kmsg.MessageV1{
				Offset: v0.Offset, Magic: 0, Attributes: v0.Attributes, Timestamp: -1, Key: v0.Key, Value: v0.Value,
			}
		} else if err := m.ReadFrom(one); err != nil {
			t.Fatal(err)
		}
		codec := Codec(m.Attributes & 7)
		if codec == CodecNone {
			offsets = append(offsets, m.Offset)
			records = append(records, Record{Timestamp: m.Timestamp, Key: m.Key, Value: m.Value})
			continue
		}
		if codec == CodecLZ4 && m.Magic == 0 {
			m.Value = mendLZ4(m.Value)
		}
		inner, err := expand(nil, m.Value, codec, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		in, rs := readOld(t, inner)
		if m.Magic == 1 {
			for i, last := 0, in[len(in)-1]; i < len(in); i++ {
				in[i] += m.Offset - last
			}
		}
		if in[len(in)-1] != m.Offset {
			t.Errorf("the outer offset is %d, the last inner one %d", m.Offset, in[len(in)-1])
		}
		offsets, records = append(offsets, in...), append(records, rs...)
	}
	return offsets, records
}

func TestOldWriter(t *testing.T) {
	for magic := int8(0); magic <= 1; magic++ {
		w := NewOldWriter(magic)
		var offsets []int64
		var want []Record
		for i, codec := range []Codec{CodecNone, CodecGzip, CodecSnappy, CodecLZ4, CodecNone} {
			base := Offset(100 * i)
			b := Build(oldRecords(), BuildOptions{Codec: codec})
			if err := w.Begin(b, base); err != nil {
				t.Fatal(err)
			}
			for j, r := range oldRecords() {
				r.Headers = []Header{{"dropped", nil}}
				w.Add(base+Offset(j), &r)
				r.Headers = nil
				if magic == 0 {
					r.Timestamp = -1
				}
				offsets, want = append(offsets, int64(base)+int64(j)), append(want, r)
			}
			w.End()
		}
		if err := w.Begin(Build(oldRecords(), BuildOptions{Codec: CodecGzip}), 900); err != nil {
			t.Fatal(err)
		}
		w.End() // an empty batch writes nothing
		if err := w.Begin(Build(oldRecords(), BuildOptions{Codec: CodecZstd}), 0); !errors.Is(err, ErrCodec) {
			t.Errorf("zstd: %v", err)
		}
		gotOffsets, got := readOld(t, w.Bytes())
		if !reflect.DeepEqual(gotOffsets, offsets) || !reflect.DeepEqual(got, want) {
			t.Errorf("format %d: offsets %v, records %+v", magic, gotOffsets, got)
		}
	}
}

// The broker's time is flagged in format 1.
func TestOldWriterLogAppendTime(t *testing.T) {
	b := Build(oldRecords(), BuildOptions{Codec: CodecGzip}).WithLogAppendTime(goldenTime + 77)
	w := NewOldWriter(1)
	if err := w.Begin(b, 0); err != nil {
		t.Fatal(err)
	}
	w.Add(0, &Record{Timestamp: goldenTime + 77, Value: []byte("v")})
	w.End()
	var m kmsg.MessageV1
	if err := m.ReadFrom(w.Bytes()); err != nil || m.Attributes != attrLogAppendTime|1 || m.Timestamp != goldenTime+77 {
		t.Errorf("%+v, %v", m, err)
	}
}

func TestXXH32(t *testing.T) {
	for text, want := range map[string]uint32{"": 0x02cc5d05, "a": 0x550d7456, "abc": 0x32d153ff} {
		if got := xxh32([]byte(text)); got != want {
			t.Errorf("%q: %08x", text, got)
		}
	}
	var out bytes.Buffer
	w := lz4.NewWriter(&out)
	if err := w.Apply(lz4.SizeOption(11)); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write([]byte("hello there")); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	frame := out.Bytes()
	broken := bytes.Clone(frame)
	broken[14]++
	if !bytes.Equal(mendLZ4(broken), frame) {
		t.Error("a frame with a content size was not mended")
	}
	for _, short := range []string{"", "\x04\x22\x4d\x18\x68\x40"} {
		if got := mendLZ4([]byte(short)); string(got) != short {
			t.Errorf("%x became %x", short, got)
		}
	}
}

// FuzzMessageSet uses the input as a produced message set. An accepted set must give a valid batch that converts back
// to the same records.
func FuzzMessageSet(f *testing.F) {
	for magic := int8(0); magic <= 1; magic++ {
		f.Add(oldSet(magic, 0, oldRecords()...))
		for codec := CodecGzip; codec <= CodecLZ4; codec++ {
			f.Add(wrapOld(magic, codec, oldRecords()...))
		}
	}
	f.Add([]byte(strings.Repeat("\xff", 50)))
	f.Fuzz(func(t *testing.T, set []byte) {
		convertAndBack(t, set)
		if len(set) > oldHeaderBytes { // also with a corrected size and CRC
			set = bytes.Clone(set)
			binary.BigEndian.PutUint32(set[8:], uint32(len(set)-12))
			convertAndBack(t, sealOld(set))
		}
	})
}

func convertAndBack(t *testing.T, set []byte) {
	b, err := ConvertMessageSet(set, fuzzLimits)
	if err != nil {
		return
	}
	if _, err := CheckBatch(b, fuzzLimits); err != nil {
		t.Fatalf("the batch is rejected: %v", err)
	}
	records, err := b.Records(fuzzLimits)
	if err != nil {
		t.Fatalf("the batch cannot be decoded: %v", err)
	}
	if _, err := b.CheckRecords(RecordRules{Limits: fuzzLimits}); err != nil {
		t.Fatalf("the records are rejected: %v", err)
	}
	w := NewOldWriter(1)
	if err := w.Begin(b, 0); err != nil {
		t.Fatal(err)
	}
	for i := range records {
		w.Add(Offset(i), &records[i])
	}
	w.End()
	roomy := fuzzLimits
	roomy.MaxBatchBytes, roomy.MaxExpandedBytes = 16<<20, 16<<20
	again, err := ConvertMessageSet(w.Bytes(), roomy)
	if err != nil {
		t.Fatalf("written in format 1 and rejected: %v", err)
	}
	if got, err := again.Records(roomy); err != nil || !reflect.DeepEqual(got, records) {
		t.Fatalf("%v: %+v became %+v", err, records, got)
	}
}

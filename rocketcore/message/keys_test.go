package message

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestKeysOfRecords(t *testing.T) {
	many := strings.TrimSpace(strings.Repeat("k ", MaxKeys+5))
	for _, c := range []struct {
		name   string
		record Record
		want   []string
	}{
		{"none", Record{}, nil},
		{"empty key", Record{Key: []byte{}}, nil},
		{"a Kafka key", Record{Key: []byte("order-42")}, []string{"order-42"}},
		{"bytes", Record{Key: []byte{0, 1, 0xff}}, []string{"\x00\x01\xff"}},
		{"with blanks", Record{Key: []byte(" a  b ")}, []string{" a  b ", "a", "b"}},
		{"KEYS", Record{Headers: []Header{{"KEYS", []byte("x y")}, {"keys", []byte("z")}}}, []string{"x", "y"}},
		{
			"key and KEYS", Record{Key: []byte("k"), Headers: []Header{{"KEYS", []byte("x")}, {"KEYS", nil}}},
			[]string{"k", "x"},
		},
		{"UNIQ_KEY", Record{Headers: []Header{{"UNIQ_KEY", []byte("7F 01")}}}, []string{"7F 01"}},
		{"too many", Record{Headers: []Header{{"KEYS", []byte(many)}}}, slices.Repeat([]string{"k"}, MaxKeys)},
		{"an id behind too many", Record{Headers: []Header{{"KEYS", []byte(many)}, {"UNIQ_KEY", []byte("7F01")}}},
			append(slices.Repeat([]string{"k"}, MaxKeys), "7F01")},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, codec := range []Codec{CodecNone, CodecZstd} {
				var got []string
				batch := Build([]Record{{Value: []byte("before")}, at(1, c.record)}, BuildOptions{Codec: codec})
				if err := batch.EachKey(Limits{}, func(k []byte, nth int) {
					if nth != len(got) {
						t.Errorf("key %d is number %d", len(got), nth)
					}
					got = append(got, string(k))
				}); err != nil {
					t.Fatal(err)
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("%v: keys %q, want %q", codec, got, c.want)
				}
			}
			for _, key := range slices.Compact(c.want) {
				if !c.record.HasKey(key, false) {
					t.Errorf("not found by %q", key)
				}
				if unique := c.record.HasKey(key, true); unique != strings.HasPrefix(key, "7F") {
					t.Errorf("%q is its unique id: %v", key, unique)
				}
			}
			if c.record.HasKey("", false) || c.record.HasKey("nobody", false) {
				t.Error("found by a key that it does not have")
			}
		})
	}
}

func at(delta int32, r Record) Record {
	r.OffsetDelta = delta
	return r
}

func TestKeysOfBrokenBatches(t *testing.T) {
	var records []Record
	for i := range 3 {
		records = append(records, at(int32(i), Record{Key: []byte("k" + strconv.Itoa(i)), Value: []byte("v")}))
	}
	batch := Build(records, BuildOptions{})
	for n := range batch {
		if n >= BatchHeaderBytes {
			err := batch[:n].EachKey(Limits{}, func([]byte, int) {})
			if err == nil {
				t.Fatalf("%d of %d bytes have no error", n, len(batch))
			}
			if !errors.Is(err, ErrInvalidRecord) {
				t.Fatal(err)
			}
		} else if err := batch[:n].EachKey(Limits{}, func([]byte, int) {}); !errors.Is(err, ErrCorrupt) {
			t.Fatal(err)
		}
	}
}

package message

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// keepOf returns a filter for the records with these offset deltas.
func keepOf(deltas ...int32) func(Keyed) bool {
	return func(k Keyed) bool { return slices.Contains(deltas, k.OffsetDelta) }
}

// each picks every record.
func each(int) bool { return true }

func TestKeep(t *testing.T) {
	producer := &Producer{ID: 7, Epoch: 2, Sequence: 30}
	all := goldenRecords()
	for _, codec := range codecs {
		b := Build(all, BuildOptions{Codec: codec, Producer: producer})
		b.SetBaseOffset(4711)
		for _, c := range []struct {
			name  string
			stay  []int32
			times [2]int64
		}{
			{"all", []int32{0, 1, 2, 3}, [2]int64{goldenTime, goldenTime + 3}},
			{"none", nil, [2]int64{}},
			{"the first", []int32{0}, [2]int64{goldenTime, goldenTime}},
			{"the last", []int32{3}, [2]int64{goldenTime, goldenTime + 3}},
			{"some in the middle", []int32{1, 2}, [2]int64{goldenTime, goldenTime + 2}},
		} {
			t.Run(fmt.Sprintf("%v %s", codec, c.name), func(t *testing.T) {
				got, err := b.Keep(Limits{}, nil, each, keepOf(c.stay...))
				if err != nil || (got == nil) != (len(c.stay) == 0) {
					t.Fatalf("%d bytes, %v", len(got), err)
				}
				if got == nil {
					return
				}
				if len(c.stay) == len(all) && &got[0] != &b[0] {
					t.Error("the batch was rebuilt although no record was removed")
				}
				var want []Record
				for _, delta := range c.stay {
					want = append(want, all[delta])
				}
				if records, err := got.Records(Limits{}); err != nil || !reflect.DeepEqual(records, want) {
					t.Errorf("%+v, %v", records, err)
				}
				header := []int64{
					int64(got.Count()), got.BaseTimestamp(), got.MaxTimestamp(), int64(got.BaseOffset()),
					int64(got.LastOffsetDelta()),
					got.ProducerID(), int64(got.ProducerEpoch()), int64(got.BaseSequence()), int64(got.Codec()),
				}
				if want := []int64{int64(len(want)), c.times[0], c.times[1], 4711, 3, 7, 2, 30,
					int64(codec)}; !slices.Equal(header, want) {
					t.Errorf("header %d, want %d", header, want)
				}
				if int(got.Length())+batchPrefixBytes != len(got) || got.CRC() != sealed(got) {
					t.Error("length or CRC is not that of the bytes")
				}
				again, err := got.Keep(Limits{}, nil, each, keepOf(c.stay[len(c.stay)-1]))
				if err != nil || again.Count() != 1 || again.LastOffsetDelta() != 3 {
					t.Errorf("once more: %v", err)
				}
			})
		}
	}
}

// sealed returns the correct CRC of a batch.
func sealed(b Batch) uint32 {
	b = bytes.Clone(b)
	b.seal()
	return b.CRC()
}

// With log append time, the batch's timestamp does not depend on which records are kept.
func TestKeepLogAppendTime(t *testing.T) {
	b := Build(goldenRecords(), BuildOptions{}).WithLogAppendTime(goldenTime + 99)
	got, err := b.Keep(Limits{}, nil, each, keepOf(0))
	if err != nil || !got.IsLogAppendTime() || got.MaxTimestamp() != goldenTime+99 {
		t.Errorf("time %d, %v", got.MaxTimestamp(), err)
	}
}

func TestKeyed(t *testing.T) {
	plain := []Attributes{{Form: FormPlain}}
	returned := []Attributes{{Form: FormReturned}}
	kafka := []Attributes{{Form: FormKafka}}
	keys := func(values ...string) (all []Header) {
		for _, v := range values {
			all = append(all, Header{PropertyKeys, []byte(v)})
		}
		return append(all, Header{"a", []byte("b")})
	}
	for _, c := range []struct {
		name       string
		record     Record
		attributes []Attributes
		key        []byte
		tombstone  bool
	}{
		{"a Kafka record", Record{Key: []byte("k"), Value: []byte("v")}, nil, []byte("k"), false},
		{"an empty key is a key, an empty value a value", Record{Key: []byte{}, Value: []byte{}}, nil, []byte{}, false},
		{"a null value", Record{Key: []byte("k")}, nil, []byte("k"), true},
		{"no key", Record{Value: []byte("v"), Headers: keys("k")}, nil, nil, false},
		{"a message", Record{Key: []byte("k 2"), Value: []byte("v")}, plain, []byte("k 2"), false},
		{"an empty body", Record{Key: []byte("k"), Value: []byte{}}, plain, []byte("k"), true},
		{
			"a message with several KEYS has the last", Record{Value: []byte("v"), Headers: keys("k", "l")}, plain,
			[]byte("l"), false,
		},
		{
			"a message whose last KEYS are empty", Record{Value: []byte("v"), Headers: keys("k", "")}, returned, nil,
			false,
		},
		{
			"a Kafka record that a RocketMQ client returned", Record{Value: []byte("v"), Headers: keys("k")}, kafka,
			nil, false,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := 0
			err := Build([]Record{c.record}, BuildOptions{}).EachKeyed(Limits{}, c.attributes, func(k Keyed) {
				n++
				if !bytes.Equal(k.Key, c.key) || (k.Key == nil) != (c.key == nil) || k.Tombstone != c.tombstone {
					t.Errorf("%+v", k)
				}
			})
			if err != nil || n != 1 {
				t.Errorf("%d records, %v", n, err)
			}
		})
	}
}

// The same message has the same key, whichever protocol wrote it.
func TestKeyedOfBothProtocols(t *testing.T) {
	for _, keys := range []string{"k", "a b", "größe"} {
		record, attributes, err := ToRecord(Message{
			Body: []byte("v"), Properties: []Property{{PropertyKeys, keys}, {PropertyTags, "t"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if err := Build([]Record{record}, BuildOptions{}).EachKeyed(Limits{}, []Attributes{attributes}, func(k Keyed) {
			got = string(k.Key)
		}); err != nil || got != keys {
			t.Errorf("%q is %q, %v", keys, got, err)
		}
	}
}

func TestKeepRejectsMalformedBatches(t *testing.T) {
	whole := Build(goldenRecords(), BuildOptions{})
	broken := slices.Clone(whole[:len(whole)-1])
	for name, c := range map[string]struct {
		b    Batch
		l    Limits
		want error
	}{
		"too short": {whole[:20], Limits{}, ErrCorrupt},
		"cut":       {broken, Limits{}, ErrInvalidRecord},
		"too large": {
			Build(goldenRecords(), BuildOptions{Codec: CodecZstd}), Limits{MaxExpandedBytes: 100}, ErrExpansion,
		},
		"not a codec": {
			append(slices.Clone(whole[:atAttributes]), append([]byte{0, 1}, whole[atAttributes+2:]...)...), Limits{},
			ErrInvalidRecord,
		},
	} {
		for description, pick := range map[string]func(int) bool{"all": each, "none": func(int) bool { return false }} {
			if left, err := c.b.Keep(c.l, nil, pick, func(Keyed) bool { return true }); !errors.Is(err, c.want) ||
				left != nil {
				t.Errorf("%s: %s: %v", name, description, err)
			}
		}
		if err := c.b.EachKeyed(c.l, nil, func(Keyed) {}); !errors.Is(err, c.want) {
			t.Errorf("%s: keys: %v", name, err)
		}
	}
}

func TestKeepAttributes(t *testing.T) {
	attributes := make([]Attributes, 6)
	for i := range attributes {
		attributes[i] = sampleAttributes()[0]
		attributes[i].BornTime += int64(i)
	}
	whole := len(EncodeAttributes(attributes))
	for _, stay := range [][]int32{{0}, {5}, {1, 4}, {0, 1, 2, 3, 4, 5}} {
		b := KeepAttributes(attributes, func(delta int32) bool { return slices.Contains(stay, delta) })
		got, err := DecodeAttributes(b)
		if err != nil {
			t.Fatal(err)
		}
		for _, delta := range stay {
			r := Record{OffsetDelta: delta}
			if f := r.Attributes(got); f == nil || *f != attributes[delta] {
				t.Errorf("%d stay: beside record %d is %+v", stay, delta, f)
			}
		}
		if len(stay) < len(attributes) && len(b) >= whole {
			t.Errorf("%d stay: %d bytes of %d", stay, len(b), whole)
		}
	}
}

// For any batch, the result of Keep has exactly the wanted records.
func TestKeepRandom(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 7))
		records := randomRecords(rng, 1+rng.IntN(40))
		checkKeep(t, Build(records, BuildOptions{Codec: codecs[rng.IntN(len(codecs))]}), records, rng.Uint64())
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// checkKeep keeps the records whose bits are set, repeating the 64-bit pattern.
func checkKeep(t *testing.T, b Batch, records []Record, bits uint64) {
	wants := func(delta int32) bool { return bits>>(delta%64)&1 != 0 }
	var want []Record
	for _, r := range records {
		if wants(r.OffsetDelta) {
			want = append(want, r)
		}
	}
	index := -1 // index in the batch
	got, err := b.Keep(fuzzLimits, nil, func(i int) bool {
		index++
		if i != index {
			t.Errorf("record %d is picked in place of %d", i, index)
		}
		return wants(records[i].OffsetDelta) || i%3 == 0
	}, func(k Keyed) bool {
		if k.OffsetDelta != records[index].OffsetDelta {
			t.Errorf("record %d has offset delta %d", index, k.OffsetDelta)
		}
		return wants(k.OffsetDelta)
	})
	if err != nil || (got == nil) != (len(want) == 0) {
		t.Fatalf("keep %d of %d: %v", len(want), len(records), err)
	}
	if got == nil {
		return
	}
	after, err := got.Records(fuzzLimits)
	if err != nil || !reflect.DeepEqual(after, want) || got.LastOffsetDelta() != b.LastOffsetDelta() ||
		got.CRC() != sealed(got) {
		t.Fatalf("keep %d of %d: %d, %v", len(want), len(records), len(after), err)
	}
}

package message

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
)

func TestRecompress(t *testing.T) {
	producer := &Producer{ID: 7, Epoch: 2, Sequence: 30}
	for _, from := range codecs {
		for _, to := range codecs {
			b := Build(goldenRecords(), BuildOptions{Codec: from, Producer: producer, Transactional: true})
			got, err := b.Recompress(to, 0, Limits{})
			if err != nil {
				t.Fatalf("%v to %v: %v", from, to, err)
			}
			if _, err := CheckBatch(got, Limits{}); err != nil || got.Codec() != to {
				t.Errorf("%v to %v: %v, codec %v", from, to, err, got.Codec())
			}
			if got.ProducerID() != 7 || got.ProducerEpoch() != 2 || got.BaseSequence() != 30 ||
				!got.IsTransactional() ||
				got.BaseTimestamp() != b.BaseTimestamp() || got.MaxTimestamp() != b.MaxTimestamp() ||
				got.LeaderEpoch() != -1 {
				t.Errorf("%v to %v: the header changed", from, to)
			}
			before, _ := b.Records(Limits{})
			after, err := got.Records(Limits{})
			if err != nil || !reflect.DeepEqual(before, after) {
				t.Errorf("%v to %v: %v", from, to, err)
			}
		}
	}
}

// A higher level gives smaller output, and the output of every level can be read.
func TestCompressionLevels(t *testing.T) {
	records := make([]Record, 400)
	for i := range records { // similar lines that are far apart
		records[i].Value = fmt.Appendf(nil, "order %d of customer %d: %d pieces at %d cents, %x", i, i*i%97, i%7,
			i*31%1000, i*i*i)
	}
	plain := Build(records, BuildOptions{})
	for _, c := range []struct {
		codec        Codec
		quick, hard  int
		alsoPossible []int
	}{
		{CodecGzip, 1, 9, []int{-1, 0, 5}},
		{CodecLZ4, 9, 17, []int{0, 1, 3, 8, 10}},
		{CodecZstd, -131072, 22, []int{0, 1, 3, 7}},
	} {
		size := map[int]int{}
		for _, level := range append(c.alsoPossible, c.quick, c.hard) {
			b, err := plain.Recompress(c.codec, level, Limits{})
			if err != nil {
				t.Fatal(err)
			}
			if got, err := b.Records(Limits{}); err != nil || len(got) != len(records) {
				t.Errorf("%v at %d: %d records, %v", c.codec, level, len(got), err)
			}
			size[level] = len(b)
		}
		if size[c.hard] >= size[c.quick] {
			t.Errorf("%v: %d bytes at level %d, %d at level %d", c.codec, size[c.quick], c.quick, size[c.hard], c.hard)
		}
	}
}

func TestRecompressLimits(t *testing.T) {
	zeros := Build([]Record{{Value: make([]byte, 100<<10)}}, BuildOptions{Codec: CodecZstd})
	for to, want := range map[Codec]error{CodecNone: ErrTooLarge, CodecGzip: nil} {
		if _, err := zeros.Recompress(to, 0, Limits{MaxBatchBytes: 10 << 10}); !errors.Is(err, want) {
			t.Errorf("%v: %v", to, err)
		}
	}
	if _, err := zeros.Recompress(CodecGzip, 0, Limits{MaxExpandedBytes: 10 << 10}); !errors.Is(err, ErrExpansion) {
		t.Error(err)
	}
	noise := Build(benchRecords(100, 100), BuildOptions{Codec: CodecZstd})
	if _, err := noise.Recompress(CodecSnappy, 0, Limits{MaxBatchBytes: len(noise)}); !errors.Is(err, ErrTooLarge) {
		t.Error(err)
	}
	if _, err := Batch("short").Recompress(CodecGzip, 0, Limits{}); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

func TestCodecNamed(t *testing.T) {
	for name, want := range map[string]Codec{"uncompressed": CodecNone, "gzip": CodecGzip, "snappy": CodecSnappy,
		"lz4": CodecLZ4, "zstd": CodecZstd} {
		if got, ok := CodecNamed(name); !ok || got != want {
			t.Errorf("%q is %v", name, got)
		}
	}
	for _, name := range []string{"", "none", "producer", "lzo"} {
		if got, ok := CodecNamed(name); ok {
			t.Errorf("%q is %v", name, got)
		}
	}
}

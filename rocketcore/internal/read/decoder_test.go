package read

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/rocketcore/message"
)

func TestDecodeCacheIsBounded(t *testing.T) {
	c := newDecodeCache(10 << 10)
	for i := range message.Position(1000) {
		c.put(&decodedBatch{position: i, bytes: 400})
	}
	kept := 0
	for i := range message.Position(1000) {
		if b, _ := c.get(i); b != nil {
			kept++
		}
	}
	if want := 10 << 10 / 400; kept != want {
		t.Errorf("%d batches are kept, want %d", kept, want)
	}
	c.put(&decodedBatch{position: 5000, bytes: 6000})
	if b, _ := c.get(5000); b != nil {
		t.Error("a batch of more than half of the cache was kept")
	}
}

func testDecoder(r *metrics.Registry) *Decoder {
	return NewDecoder(16<<20, 64<<20, r, slog.New(slog.DiscardHandler))
}

var testQueue = message.Queue{Topic: message.TopicID{1}}

// batchOf builds a batch of records with the given values and timestamps starting at time.
func batchOf(time int64, values ...string) message.Batch {
	var records []message.Record
	for i, v := range values {
		records = append(records, message.Record{Timestamp: time + int64(i), Value: []byte(v)})
	}
	return message.Build(records, message.BuildOptions{})
}

// found returns a batch as a read would, at the given position.
func found(p message.Position, b message.Batch) *Found {
	return &Found{Queue: testQueue, BaseOffset: 100, Count: b.Count(), Batch: b, Position: p}
}

// eachValue collects the records of EachRecord: "value" for a lasting record and "value*" otherwise.
func eachValue(t *testing.T, d *Decoder, f *Found, from message.Offset, limit int) ([]string, error) {
	t.Helper()
	var got []string
	err := d.EachRecord(t.Context(), f, from, func(r *message.Record, lasting bool) bool {
		v := string(r.Value[:min(len(r.Value), 2)])
		if !lasting {
			v += "*"
		}
		got = append(got, v)
		return len(got) < limit
	})
	return got, err
}

func TestEachRecord(t *testing.T) {
	d := testDecoder(nil)
	build := func(codec message.Codec, value string) message.Batch {
		var records []message.Record
		for i := range 5 {
			records = append(records, message.Record{Value: fmt.Appendf(nil, "%d-%s", i, value), Key: []byte("k")})
		}
		return message.Build(records, message.BuildOptions{Codec: codec})
	}
	next := message.Position(0)
	for name, tc := range map[string]struct {
		batch message.Batch
		want  string
	}{
		"small":             {build(message.CodecZstd, "x"), "2- 3- 4-"},
		"plain":             {build(message.CodecNone, "x"), "2- 3- 4-"},
		"kept, not lasting": {build(message.CodecGzip, strings.Repeat("x", 100<<10)), "2-* 3-* 4-*"},
		"large":             {build(message.CodecGzip, strings.Repeat("x", 2<<20)), "2-* 3-* 4-*"},
		"large and plain":   {build(message.CodecNone, strings.Repeat("x", 2<<20)), "2-* 3-* 4-*"},
	} {
		t.Run(name, func(t *testing.T) {
			next++
			f := found(next, tc.batch)
			for range 2 {
				if got, err := eachValue(t, d, f, 102, 9); err != nil || strings.Join(got, " ") != tc.want {
					t.Errorf("%v, %v", got, err)
				}
				if got, err := eachValue(t, d, f, 100, 2); err != nil || len(got) != 2 {
					t.Errorf("the first two: %v, %v", got, err)
				}
			}
			records, err := d.Records(f)
			if err != nil || len(records) != 5 || string(records[4].Key) != "k" {
				t.Errorf("%d records, %v", len(records), err)
			}
		})
	}
}

// EachMessage yields the same records as EachRecord, with their RocketMQ attributes, whether or not the batch is
// cached.
func TestEachMessage(t *testing.T) {
	d := testDecoder(nil)
	next := message.Position(0)
	for _, codec := range []message.Codec{message.CodecNone, message.CodecZstd} {
		for _, size := range []int{1, inPlaceBytes, 2 << 20} {
			var records []message.Record
			var attributes []message.Attributes
			for i := range 3 {
				records = append(records, message.Record{
					Value:   append([]byte{byte('a' + i)}, make([]byte, size)...),
					Headers: []message.Header{{Key: "n", Value: []byte{byte('0' + i)}}},
				})
				attributes = append(attributes, message.Attributes{Flag: int32(i)})
			}
			for _, encoded := range [][]byte{nil, message.EncodeAttributes(attributes)} {
				next++
				f := found(next, message.Build(records, message.BuildOptions{Codec: codec}))
				f.Attributes = encoded
				got := ""
				err := d.EachMessage(t.Context(), f, 101,
					func(r *message.Record, encoded *message.Attributes) bool {
						got += string(r.Value[:1]) + string(r.Headers[0].Value)
						if encoded != nil {
							got += fmt.Sprint(encoded.Flag)
						}
						return true
					})
				want := "b1c2"
				if encoded != nil {
					want = "b11c22"
				}
				if err != nil || got != want {
					t.Errorf("%v, values of %d bytes: %s, %v, want %s", codec, size, got, err, want)
				}
			}
		}
	}
	broken := found(next+1, seal(append(batchOf(1, "a", "b"), 0)))
	if err := d.EachMessage(t.Context(), broken, 0, func(*message.Record, *message.Attributes) bool {
		return true
	}); !errors.Is(err, ErrUndecodableBatch) {
		t.Errorf("a broken batch: %v", err)
	}
}

// seal recomputes the CRC of an edited batch.
func seal(b message.Batch) message.Batch {
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// An undecodable batch is decompressed once, and the error is cached.
func TestUndecodableBatches(t *testing.T) {
	d := testDecoder(metrics.New())
	broken := batchOf(1, "a", "b")
	broken[len(broken)-1] ^= 0x7f
	bomb := message.Build([]message.Record{{Value: make([]byte, 65<<20)}},
		message.BuildOptions{Codec: message.CodecZstd})
	for i, tc := range []struct {
		batch message.Batch
		cause error
	}{{seal(broken), message.ErrInvalidRecord}, {bomb, message.ErrExpansion}} {
		f := found(message.Position(i+1), tc.batch)
		for range 3 {
			_, err := eachValue(t, d, f, 0, 9)
			if !errors.Is(err, ErrUndecodableBatch) || !errors.Is(err, tc.cause) ||
				!strings.Contains(err.Error(), "offsets 100 to ") {
				t.Errorf("%v", err)
			}
			f.Batch = nil // the batch must not be read again
		}
		if _, err := d.Records(f); !errors.Is(err, ErrUndecodableBatch) {
			t.Errorf("Records: %v", err)
		}
	}
	c := newDecodeCache(1)
	for p := range message.Position(3 * maxUndecodable) {
		c.markUndecodable(p, ErrUndecodableBatch)
	}
	if _, err := c.get(3*maxUndecodable - 1); err == nil || len(c.undecodable) != maxUndecodable ||
		len(c.oldest) != maxUndecodable {
		t.Errorf("%d broken batches are remembered, the newest: %v", len(c.undecodable), err)
	}
}

// Concurrent readers of a highly compressed batch decompress it one at a time.
func TestDecodingIsBounded(t *testing.T) {
	d := testDecoder(nil)
	const size = 32 << 20
	f := found(1, message.Build([]message.Record{{Value: make([]byte, size)}, {Value: []byte("x")}},
		message.BuildOptions{Codec: message.CodecZstd}))
	var before, during runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	var most uint64
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			err := d.EachRecord(context.Background(), f, 0, func(*message.Record, bool) bool {
				runtime.GC() // leaves only the memory that readers hold; one reader runs at a time
				runtime.ReadMemStats(&during)
				most = max(most, during.HeapAlloc-min(during.HeapAlloc, before.HeapAlloc))
				return true
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	readers.Wait()
	if most > 2*size {
		t.Errorf("eight readers held %d MiB at a time", most>>20)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	d.decodingLarge <- struct{}{}
	if err := d.EachRecord(ctx, f, 0, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("a reader that is gone: %v", err)
	}
	<-d.decodingLarge
}

package message

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec is the compression of a batch's records, by Kafka's numbers.
type Codec uint8

// The five codecs of record batch v2; 5 to 7 do not exist.
const (
	CodecNone Codec = iota
	CodecGzip
	CodecSnappy
	CodecLZ4
	CodecZstd
)

// Known reports whether the codec exists.
func (c Codec) Known() bool { return c <= CodecZstd }

// String is the name that Kafka's compression.type uses.
func (c Codec) String() string {
	switch c {
	case CodecNone:
		return "none"
	case CodecGzip:
		return "gzip"
	case CodecSnappy:
		return "snappy"
	case CodecLZ4:
		return "lz4"
	case CodecZstd:
		return "zstd"
	}
	return "codec " + strconv.Itoa(int(c))
}

// writers pools the compressors of one codec, by level.
type writers[T any] struct {
	make  func(level int) (T, error)
	pools sync.Map // of *sync.Pool, by level; the levels are few
}

// take returns a compressor and the function that returns it to the pool.
func (w *writers[T]) take(level int) (T, func()) {
	pool, ok := w.pools.Load(level)
	if !ok {
		pool, _ = w.pools.LoadOrStore(level, &sync.Pool{New: func() any {
			c, err := w.make(level)
			if err != nil {
				panic(fmt.Sprintf("a compressor of level %d: %v", level, err))
			}
			return c
		}})
	}
	c := pool.(*sync.Pool).Get().(T)
	return c, func() { pool.(*sync.Pool).Put(c) }
}

var (
	gzipWriters = writers[*gzip.Writer]{make: func(level int) (*gzip.Writer, error) {
		return gzip.NewWriterLevel(nil, level)
	}}

	// Blocks of 64 KiB, independent, without checksums, as Kafka's Java client writes them.
	lz4Writers = writers[*lz4.Writer]{make: func(level int) (*lz4.Writer, error) {
		w := lz4.NewWriter(nil)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.ConcurrencyOption(1),
			lz4.CompressionLevelOption(lz4.CompressionLevel(level)))
	}}

	zstdWriters = writers[*zstd.Encoder]{make: func(level int) (*zstd.Encoder, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false),
			zstd.WithWindowSize(1<<20),
			zstd.WithLowerEncoderMem(true), zstd.WithEncoderLevel(zstd.EncoderLevel(level)))
	}}
)

// gzipLevel, lz4Level and zstdLevel convert Kafka's compression levels (KIP-390) to those of the libraries. 0 is a
// codec's default.

func gzipLevel(kafka int) int {
	if kafka < gzip.BestSpeed || kafka > gzip.BestCompression {
		return gzip.DefaultCompression
	}
	return kafka
}

// lz4Level maps 9, Kafka's default, to the fast mode, and any other level to a high-compression mode.
func lz4Level(kafka int) int {
	if kafka <= 0 || kafka == 9 {
		return int(lz4.Fast)
	}
	return int(lz4.Level1) << (min(kafka, 9) - 1)
}

func zstdLevel(kafka int) int {
	if kafka == 0 {
		return int(zstd.SpeedDefault)
	}
	return int(zstd.EncoderLevelFromZstd(kafka))
}

// compress appends the compressed form of src to dst. Writing to memory cannot fail, so an error causes a panic.
func compress(dst, src []byte, codec Codec, level int) []byte {
	switch codec {
	case CodecNone:
		return append(dst, src...)
	case CodecGzip:
		w, done := gzipWriters.take(gzipLevel(level))
		defer done()
		return compressStream(dst, src, w)
	case CodecSnappy:
		return compressXerial(dst, src)
	case CodecLZ4:
		w, done := lz4Writers.take(lz4Level(level))
		defer done()
		return compressStream(dst, src, w)
	case CodecZstd:
		e, done := zstdWriters.take(zstdLevel(level))
		defer done()
		return e.EncodeAll(src, dst)
	}
	panic(fmt.Sprintf("compress with %v", codec))
}

// resettable is the common interface of the gzip and lz4 writers.
type resettable interface {
	io.WriteCloser
	Reset(io.Writer)
}

func compressStream(dst, src []byte, w resettable) []byte {
	out := bytes.NewBuffer(dst)
	w.Reset(out)
	_, err := w.Write(src)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		panic(fmt.Sprintf("compress into memory: %v", err))
	}
	return out.Bytes()
}

const (
	xerialHeaderBytes = 16
	xerialBlockBytes  = 32 << 10
)

// xerialHeader opens a stream of org.xerial.snappy.SnappyOutputStream: magic, version 1, readable by version 1.
var xerialHeader = [xerialHeaderBytes]byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1}

func isXerial(b []byte) bool {
	return len(b) >= xerialHeaderBytes && bytes.Equal(b[:8], xerialHeader[:8])
}

// compressXerial writes the Java client's framing: raw blocks of 32 KiB, each preceded by its length.
func compressXerial(dst, src []byte) []byte {
	dst = append(dst, xerialHeader[:]...)
	block := make([]byte, snappy.MaxEncodedLen(min(len(src), xerialBlockBytes)))
	for len(src) > 0 {
		n := min(len(src), xerialBlockBytes)
		packed := snappy.Encode(block, src[:n])
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(packed)))
		dst = append(dst, packed...)
		src = src[n:]
	}
	return dst
}

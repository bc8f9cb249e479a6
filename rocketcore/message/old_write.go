package message

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/snappy"
)

// OldWriter writes batches as messages of format 0 or 1, for old consumers. As in Kafka, it drops headers and, in
// format 0, timestamps; a batch keeps its codec. For each batch, call Begin, Add for each record in order, and End.
// Compression is streamed, so only the output is buffered. The zero value is not valid.
type OldWriter struct {
	magic int8

	codec   Codec
	logTime bool // the batch has the broker's time
	out     bytes.Buffer
	start   int // offset in out of the batch's wrapper message
	packed  io.WriteCloser
	base    Offset // of the batch's first record
	last    Offset // of the record that was added last
	latest  int64
	added   int
	scratch [oldHeaderBytesV1 + 4]byte
}

// NewOldWriter returns a writer of format 0 or 1.
func NewOldWriter(magic int8) *OldWriter { return &OldWriter{magic: magic} }

// Begin starts a batch whose first record has offset base. It returns ErrCodec for zstd, which the old formats do not
// support (KIP-110).
func (w *OldWriter) Begin(b Batch, base Offset) error {
	if b.Codec() > CodecLZ4 {
		return fmt.Errorf("%w: %v is not supported in message sets of format %d", ErrCodec, b.Codec(), w.magic)
	}
	w.codec = b.Codec()
	w.logTime = b.IsLogAppendTime()
	w.base = base
	w.added = 0
	w.latest = noTimestamp
	w.start = w.out.Len()
	if w.codec != CodecNone {
		var header [oldHeaderBytesV1 + 8]byte
		w.out.Write(header[:w.headerBytes()+8])
		w.packed = w.openPacker()
	}
	return nil
}

// Add writes a record.
func (w *OldWriter) Add(offset Offset, r *Record) {
	w.added++
	w.last, w.latest = offset, max(w.latest, r.Timestamp)
	if w.codec == CodecNone {
		w.message(&w.out, offset, r)
		return
	}
	if w.magic == 1 {
		offset -= w.base
	}
	w.message(w.packed, offset, r)
}

// End finishes the batch.
func (w *OldWriter) End() {
	if w.codec == CodecNone {
		return
	}
	if err := w.packed.Close(); err != nil {
		panic(fmt.Sprintf("compress into memory: %v", err))
	}
	w.packed = nil
	if w.added == 0 {
		w.out.Truncate(w.start)
		return
	}
	whole := w.out.Bytes()[w.start:]
	head := w.header(len(whole)-w.headerBytes()-8, 0, w.last, w.latest, w.codec)
	copy(whole, head)
	at := w.headerBytes()
	binary.BigEndian.PutUint32(whole[at:], 0xffffffff) // no key
	binary.BigEndian.PutUint32(whole[at+4:], uint32(len(whole)-at-8))
	if w.codec == CodecLZ4 && w.magic == 0 {
		breakLZ4(whole[at+8:])
	}
	binary.BigEndian.PutUint32(whole[oldPrefixBytes:], crc32.ChecksumIEEE(whole[oldAtMagic:]))
}

// Len returns the number of bytes written so far, excluding those that the compressor still buffers.
func (w *OldWriter) Len() int { return w.out.Len() }

// Bytes are the message sets that were written. They are valid until the next Begin.
func (w *OldWriter) Bytes() []byte { return w.out.Bytes() }

// Truncate discards everything after the first n bytes. It must be called between batches.
func (w *OldWriter) Truncate(n int) { w.out.Truncate(n) }

func (w *OldWriter) headerBytes() int {
	if w.magic == 1 {
		return oldHeaderBytesV1
	}
	return oldHeaderBytes
}

// header encodes the fields before the key and value, except the CRC, into the writer's scratch buffer.
func (w *OldWriter) header(value, key int, offset Offset, timestamp int64, codec Codec) []byte {
	h := w.scratch[:w.headerBytes()]
	binary.BigEndian.PutUint64(h, uint64(offset))
	binary.BigEndian.PutUint32(h[oldAtSize:], uint32(len(h)-oldPrefixBytes+8+key+value))
	h[oldAtMagic], h[oldAtAttributes] = byte(w.magic), byte(codec)
	if w.magic == 1 {
		if w.logTime {
			h[oldAtAttributes] |= attrLogAppendTime
		}
		binary.BigEndian.PutUint64(h[oldAtTimestamp:], uint64(timestamp))
	}
	return h
}

// message writes one message, in pieces. Writing to memory cannot fail.
func (w *OldWriter) message(to io.Writer, offset Offset, r *Record) {
	h := w.header(len(r.Value), len(r.Key), offset, r.Timestamp, CodecNone)
	keySize := oldLength(r.Key)
	valueSize := oldLength(r.Value)
	crc := crc32.ChecksumIEEE(h[oldAtMagic:])
	for _, piece := range [][]byte{keySize[:], r.Key, valueSize[:], r.Value} {
		crc = crc32.Update(crc, crc32.IEEETable, piece)
	}
	binary.BigEndian.PutUint32(h[oldPrefixBytes:], crc)
	for _, piece := range [][]byte{h, keySize[:], r.Key, valueSize[:], r.Value} {
		if _, err := to.Write(piece); err != nil {
			panic(fmt.Sprintf("write into memory: %v", err))
		}
	}
}

func oldLength(b []byte) (size [4]byte) {
	n := int32(-1)
	if b != nil {
		n = int32(len(b))
	}
	binary.BigEndian.PutUint32(size[:], uint32(n))
	return size
}

// openPacker starts the compression of a batch's messages.
func (w *OldWriter) openPacker() io.WriteCloser {
	switch w.codec {
	case CodecGzip:
		z, done := gzipWriters.take(gzipLevel(0))
		z.Reset(&w.out)
		return pooledWriter{z, done}
	case CodecLZ4:
		z, done := lz4Writers.take(lz4Level(0))
		z.Reset(&w.out)
		return pooledWriter{z, done}
	default:
		w.out.Write(xerialHeader[:])
		return &xerialWriter{out: &w.out}
	}
}

type pooledWriter struct {
	io.WriteCloser
	give func()
}

func (p pooledWriter) Close() error {
	defer p.give()
	return p.WriteCloser.Close()
}

// xerialWriter writes the blocks of compressXerial as they fill up.
type xerialWriter struct {
	out   *bytes.Buffer
	plain []byte
	block []byte
}

func (x *xerialWriter) Write(p []byte) (int, error) {
	n := len(p)
	for len(p) > 0 {
		taken := min(len(p), xerialBlockBytes-len(x.plain))
		x.plain = append(x.plain, p[:taken]...)
		p = p[taken:]
		if len(x.plain) == xerialBlockBytes {
			x.flush()
		}
	}
	return n, nil
}

func (x *xerialWriter) flush() {
	if x.block == nil {
		x.block = make([]byte, snappy.MaxEncodedLen(xerialBlockBytes))
	}
	packed := snappy.Encode(x.block, x.plain)
	var size [4]byte
	binary.BigEndian.PutUint32(size[:], uint32(len(packed)))
	x.out.Write(size[:])
	x.out.Write(packed)
	x.plain = x.plain[:0]
}

func (x *xerialWriter) Close() error {
	if len(x.plain) > 0 {
		x.flush()
	}
	return nil
}

package message

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

const (
	// windowBytes is the size of a stream's buffer.
	windowBytes = 32 << 10
	// wholeBytes is the size up to which zstd is decompressed in one call, which is faster than streaming.
	wholeBytes = 1 << 20
	// streamedZstdWindow is the largest zstd window that is streamed. Data with a larger window is decompressed in one
	// call, because a stream would allocate the whole window regardless of the content.
	streamedZstdWindow = 8 << 20
)

var (
	windows           = sync.Pool{New: func() any { return new([windowBytes]byte) }}
	streamZstdReaders sync.Pool
)

// stream reads the decompressed records of a batch through a fixed window. It holds only the window and the
// decompressor's state, so a batch of any decompressed size can be scanned.
type stream struct {
	src    io.Reader // nil if all data is in seen
	window *[windowBytes]byte
	give   func() // returns the source to its pool

	seen []byte // buffered and not consumed
	pos  int64  // bytes consumed
	left int    // bytes that may still be read from src
	err  error  // error from src, or nil
}

// openStream returns a stream at the first record. The caller must have called Batch.admit, and must close the stream.
func (b Batch) openStream(l Limits, whole int) (*stream, error) {
	body := b[BatchHeaderBytes:]
	s := &stream{left: l.MaxExpandedBytes}
	var err error
	switch codec := b.Codec(); codec {
	case CodecNone:
		s.seen = body
		return s, nil
	case CodecGzip:
		err = s.openGzip(body)
	case CodecLZ4:
		err = s.openLZ4(body)
	case CodecZstd:
		if !streamable(body, min(whole, l.MaxExpandedBytes)) {
			return s, s.expand(b, l)
		}
		err = s.openZstd(body)
	default:
		return s, s.expand(b, l)
	}
	if err != nil {
		return s, fmt.Errorf("%w: %v", ErrInvalidRecord, err)
	}
	s.window = windows.Get().(*[windowBytes]byte)
	return s, nil
}

// expand decompresses the whole batch in one call.
func (s *stream) expand(b Batch, l Limits) (err error) {
	s.seen, s.give, err = expandGated(b[BatchHeaderBytes:], b.Codec(), l.MaxExpandedBytes)
	return err
}

func (s *stream) openGzip(body []byte) error {
	r := gzipReaders.Get().(*gzip.Reader)
	s.src, s.give = r, func() { gzipReaders.Put(r) }
	return r.Reset(bytes.NewReader(body))
}

func (s *stream) openLZ4(body []byte) error {
	if err := checkLZ4(body); err != nil {
		return err
	}
	r := lz4Readers.Get().(*lz4.Reader)
	r.Reset(bytes.NewReader(body))
	s.src, s.give = r, func() {
		r.Reset(nil)
		lz4Readers.Put(r)
	}
	return nil
}

func (s *stream) openZstd(body []byte) error {
	r, ok := streamZstdReaders.Get().(*zstd.Decoder)
	var err error
	if ok {
		err = r.Reset(bytes.NewReader(body))
	} else {
		r, err = zstd.NewReader(bytes.NewReader(body), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(streamedZstdWindow))
	}
	if err != nil {
		return err
	}
	s.src, s.give = r, func() {
		_ = r.Reset(nil) // releases the batch; cannot fail
		streamZstdReaders.Put(r)
	}
	return nil
}

// streamable reports whether a zstd body should be streamed: it may exceed whole bytes, and all its windows are small.
// Malformed input is left to the non-streaming decoder.
func streamable(body []byte, whole int) bool {
	if bound, err := zstdBound(body, whole); errors.Is(err, errBroken) || err == nil && bound <= whole {
		return false
	}
	for len(body) > 0 {
		var h zstd.Header
		if h.Decode(body) != nil || h.WindowSize > streamedZstdWindow {
			return false
		}
		body = body[min(h.HeaderSize, len(body)):]
		if h.Skippable {
			body = body[min(uint64(h.SkippableSize), uint64(len(body))):]
			continue
		}
		_, used := zstdBlocks(body)
		body = body[used:]
		if h.HasCheckSum {
			body = body[min(4, len(body)):]
		}
	}
	return true
}

// close returns all buffers to their pools.
func (s *stream) close() {
	if s.give != nil {
		s.give()
	}
	if s.window != nil {
		windows.Put(s.window)
	}
	*s = stream{}
}

// fill moves the buffered bytes to the front of the window and reads more. It sets err at the end of the data.
func (s *stream) fill() {
	if s.src == nil {
		s.err = io.EOF
		return
	}
	n := copy(s.window[:], s.seen)
	for s.err == nil && n < len(s.window) {
		var got int
		got, s.err = s.src.Read(s.window[n:min(len(s.window), n+s.left+1)])
		if got > s.left {
			s.err = errExpandsTooFar
			break
		}
		s.left -= got
		n += got
		if got > 0 && n >= binary.MaxVarintLen64 {
			break
		}
	}
	s.seen = s.window[:n]
}

// peek buffers at least n bytes, where n is small, and returns all buffered bytes. It returns fewer only at the end of
// the data.
func (s *stream) peek(n int) []byte {
	for len(s.seen) < n && s.err == nil {
		s.fill()
	}
	return s.seen
}

func (s *stream) take(n int) {
	s.seen = s.seen[n:]
	s.pos += int64(n)
}

// skip consumes n bytes, which may exceed the buffer. It returns false if the data is shorter.
func (s *stream) skip(n int64) bool {
	for n > int64(len(s.seen)) {
		n -= int64(len(s.seen))
		s.take(len(s.seen))
		if s.err != nil {
			return false
		}
		s.fill()
	}
	s.take(int(n))
	return true
}

// varint reads a zigzag number of 32 bits in at most five bytes.
func (s *stream) varint() (int32, bool) {
	// Nearly all have one byte, or two.
	if len(s.seen) > 0 && s.seen[0] < 0x80 {
		v := uint32(s.seen[0])
		s.take(1)
		return int32(v>>1) ^ -int32(v&1), true
	}
	if len(s.seen) > 1 && s.seen[1] < 0x80 {
		v := uint32(s.seen[0]&0x7f) | uint32(s.seen[1])<<7
		s.take(2)
		return int32(v>>1) ^ -int32(v&1), true
	}
	seen := s.peek(binary.MaxVarintLen32)
	v, n := binary.Uvarint(seen[:min(len(seen), binary.MaxVarintLen32)])
	if n <= 0 || v > math.MaxUint32 {
		return 0, false
	}
	s.take(n)
	return int32(uint32(v)>>1) ^ -int32(v&1), true
}

// varlong reads a zigzag number of 64 bits in at most ten bytes.
func (s *stream) varlong() (int64, bool) {
	seen := s.peek(binary.MaxVarintLen64)
	v, n := binary.Varint(seen)
	if n <= 0 {
		return 0, false
	}
	s.take(n)
	return v, true
}

// failure returns the reason for a failed read: the size limit, corrupt compressed data, or nil for the end of the
// data.
func (s *stream) failure(l Limits) error {
	switch {
	case errors.Is(s.err, errExpandsTooFar):
		return fmt.Errorf("%w: more than %d bytes", ErrExpansion, l.MaxExpandedBytes)
	case s.err != nil && s.err != io.EOF:
		return fmt.Errorf("%w: %v: %v", ErrInvalidRecord, errBroken, s.err)
	}
	return nil
}

package segment

import (
	"bytes"
	"fmt"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

// scanner reads the frames of one segment in order, following the links.
type scanner struct {
	file vfs.File
	size int64 // no frame extends beyond this
	seed uint32
	off  int64  // offset of the next frame
	link uint32 // link that the next frame must carry

	window []byte // file contents from offset at
	at     int64
}

const scanWindowBytes = 1 << 20

// newScanner returns a scanner positioned after the segment's header.
func newScanner(file vfs.File, size int64, h *header) *scanner {
	return &scanner{file: file, size: size, seed: frameSeed(h.uid, h.sequence), off: headerBytes, link: h.crc}
}

// stopReason is the reason why there is no valid frame at an offset.
type stopReason string

const (
	badEnd     stopReason = "end of file"
	badHeader  stopReason = "frame header checksum mismatch"
	badLink    stopReason = "frame does not link to the previous frame"
	badLength  stopReason = "frame extends beyond the end of the file"
	badPayload stopReason = "payload checksum mismatch"
)

// next returns the next frame and its payload, which is valid until the following call. A non-empty stopReason means
// that there is no valid frame at s.off; the frame then holds its header, if that is intact. An error is an I/O
// failure.
func (s *scanner) next() (frame, []byte, stopReason, error) {
	head, err := s.bytes(s.off, frameBytes)
	if err != nil || head == nil {
		return frame{}, nil, badEnd, err
	}
	f, whole := decodeFrame(head, s.seed)
	if !whole {
		return frame{}, nil, badHeader, nil
	}
	if f.link != s.link {
		return f, nil, badLink, nil
	}
	if s.off+frameSpan(int(f.length)) > s.size {
		return f, nil, badLength, nil
	}
	payload, err := s.bytes(s.off+frameBytes, int(f.length))
	if err != nil {
		return f, nil, "", err
	}
	if crc32c.Sum(payload) != f.check {
		return f, nil, badPayload, nil
	}
	if !f.knownType() {
		return f, nil, "", fmt.Errorf("%w: frame type %#x with %d bytes at byte %d", errNewer, f.typ, f.length, s.off)
	}
	s.off += frameSpan(int(f.length))
	s.link = f.crc
	return f, payload, "", nil
}

// bytes returns n bytes of the file at off, or nil if the file is shorter.
func (s *scanner) bytes(off int64, n int) ([]byte, error) {
	if off+int64(n) > s.size {
		return nil, nil
	}
	if from := off - s.at; from >= 0 && from+int64(n) <= int64(len(s.window)) {
		return s.window[from : from+int64(n)], nil
	}
	want := int(min(max(scanWindowBytes, int64(n)), s.size-off))
	if cap(s.window) < want {
		s.window = make([]byte, want)
	}
	s.window = s.window[:want]
	s.at = off
	got, err := s.file.ReadAt(s.window, off)
	s.window = s.window[:got]
	if err = ignoreEOF(err); err != nil {
		return nil, err
	}
	if got < n { // the file is shorter than its reported size
		return nil, nil
	}
	return s.window[:n], nil
}

// lookahead describes the intact frames after an invalid frame.
type lookahead struct {
	first   int64  // offset of the first intact frame header; 0 if none
	end     int64  // end of the last such frame, or the start of the search
	durable bool   // a frame shows that bytes at or after the invalid frame's offset were durable
	by      int64  // offset of that frame
	synced  uint32 // its synced field
}

var zeroBlock [64 << 10]byte

// scanAhead searches [from, size) in 8-byte steps for intact frame headers of this segment. It starts at the invalid
// frame itself, whose header may be intact. Blocks that were never written hold no frame and are not read.
func (s *scanner) scanAhead(from int64) (lookahead, error) {
	found := lookahead{end: from}
	ranges, err := s.file.DataRanges(from, s.size)
	if err != nil {
		return found, err
	}
	for _, r := range ranges {
		// A header that starts or ends with zeros may overlap a hole.
		off, end := max(from, (r.From-frameBytes)&^(frameAlign-1)), min(s.size, r.To+frameBytes)
		for off+frameBytes <= end {
			block, err := s.bytes(off, int(min(scanWindowBytes, end-off)))
			if err != nil || block == nil {
				return found, err
			}
			s.probe(block, off, from, &found)
			off += int64(len(block))&^(frameAlign-1) - frameBytes + frameAlign
		}
	}
	return found, nil
}

// probe checks every 8-byte step of block, which starts at file offset off, where a whole header fits.
func (s *scanner) probe(block []byte, off, from int64, found *lookahead) {
	for i := 0; i+frameBytes <= len(block); i += frameAlign {
		if i%len(zeroBlock) == 0 && i+len(zeroBlock)+frameBytes <= len(block) &&
			bytes.Equal(block[i:i+len(zeroBlock)], zeroBlock[:]) {
			// A header could start only in the last bytes of the zeros, and it would then begin with zeros.
			i += len(zeroBlock) - frameAlign
			continue
		}
		b := block[i : i+frameBytes]
		if b[13] != 0 || le.Uint64(b[16:]) == 0 {
			continue
		}
		f, whole := decodeFrame(b, s.seed)
		at := off + int64(i)
		if !whole || at+frameSpan(int(f.length)) > s.size || int64(f.synced) > at {
			continue
		}
		if found.first == 0 {
			found.first = at
		}
		found.end = max(found.end, at+frameSpan(int(f.length)))
		if int64(f.synced) > from && !found.durable {
			found.durable = true
			found.by = at
			found.synced = f.synced
		}
	}
}

package segment

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

// Salvage rewrites a corrupt segment so that every intact frame keeps its offset and the segment keeps its end.
// Locations in the index stay valid, and no other segment changes: links are computed backwards from the last frame,
// and four reserved header bytes are set so that the header gets the checksum that the first frame needs.

const (
	// flagSalvaged marks a segment in which entries were replaced. They must not be applied again.
	flagSalvaged = 2
	// fillerAt is the offset of the four header bytes that adjust its checksum.
	fillerAt = headerBytes - 8
)

// Hole is an entry whose payload is corrupt. A RepairFunc may change Type, Term and Time.
type Hole struct {
	File     []byte // the unrepaired segment
	Sequence uint64
	Index    uint64
	Type     uint8
	Term     uint64
	Time     int64
	Offset   int64 // file offset of the payload

	// Payload and its checksum Check are set if the frame's header is intact. Otherwise Payload is nil, and Term and
	// Time are those of the previous entry.
	Payload []byte
	Check   uint32

	// The new payload has at least Min and at most Max bytes.
	Min, Max int
	// Superseded means that a later frame replaces the entry.
	Superseded bool
}

// RepairFunc returns the payload that replaces a corrupt one.
type RepairFunc func(*Hole) ([]byte, error)

// ErrTruncate is returned by a RepairFunc to discard the entry and all later ones.
var ErrTruncate = errors.New("log truncated")

// salvager rewrites one segment.
type salvager struct {
	file string
	data []byte
	head header
	seed uint32
	next *header // header of the next segment; nil if missing or corrupt
	// floor is the last entry that the segment is known to have. Without it and next, invalid frames may be a torn
	// tail.
	floor     uint64
	floorTerm uint64 // its term, 0 if unknown
	end       int64  // end of the frames; 0 if unknown
	nextFirst uint64 // first entry of the next segment, 0 if there is none
	repair    RepairFunc

	frames    []locatedFrame
	last      uint64 // last entry so far
	term      uint64
	time      int64
	commit    uint64
	changed   bool
	truncated bool
}

type locatedFrame struct {
	frame
	off     int64
	payload []byte // nil if unchanged from the file
}

// Salvage stages a replacement for each corrupt segment in dir, and the removal of corrupt offsets tables. floor is the
// checkpoint. dropped is called for the intact entries that a truncation discards. One whole segment is in memory at a
// time.
func Salvage(fs *vfs.Staged, uid [16]byte, dir string, floor Floor, repair RepairFunc, dropped func(Frame)) error {
	l, err := list(fs, dir)
	if err != nil {
		return err
	}
	if len(l.segments) == 0 {
		return fmt.Errorf("%w: %s", ErrNoLog, dir)
	}
	var prev *salvager
	for i, n := range l.segments {
		s := &salvager{file: path.Join(dir, n.name+logSuffix), seed: frameSeed(uid, n.sequence), repair: repair}
		s.floor, s.floorTerm = floor.Index, floor.Term
		if i+1 < len(l.segments) {
			after := l.segments[i+1]
			if after.sequence != n.sequence+1 {
				return &CorruptError{File: dir, Index: after.first,
					Reason: fmt.Sprintf("segment %d is missing", n.sequence+1)}
			}
			s.nextFirst = after.first
			s.floor = after.first - 1
			s.floorTerm = 0
			if next, err := openHeader(&Options{FS: fs, Dir: dir, UID: uid}, after); err == nil &&
				next.head.sequence != 0 {
				s.next = &next.head
				s.end = next.head.prevEnd
				s.floor = next.head.prevLast
				if s.floor == after.first-1 {
					s.floorTerm = next.head.termBefore
				}
			}
		}
		if s.data, err = vfs.ReadLenient(fs, s.file); err != nil {
			return err
		}
		if err := s.readHeader(uid, n, prev, floor); err != nil {
			return err
		}
		if err := s.scan(); err != nil {
			return err
		}
		if s.truncated {
			return s.truncate(fs, dir, l.segments[i:], floor, dropped)
		}
		if err := s.stage(fs, path.Join(dir, n.name), floor); err != nil {
			return err
		}
		prev = s
	}
	return nil
}

// RepairCopied is Salvage for the bytes of one copied segment, whose header must be intact and whose last entry is
// given. It modifies data.
func RepairCopied(file string, data []byte, last uint64, repair RepairFunc) error {
	head, err := decodeHeader(data)
	if err != nil {
		return &CorruptError{File: file, Reason: err.Error()}
	}
	s := &salvager{
		file: file, data: data, head: head, seed: frameSeed(head.uid,
			head.sequence), floor: last, end: int64(len(data)),
		repair: repair,
	}
	if err := s.scan(); err != nil {
		return err
	}
	s.write()
	return nil
}

func (s *salvager) stage(fs *vfs.Staged, base string, floor Floor) error {
	if s.nextFirst == 0 && s.changed {
		s.raiseTerm(floor.Term)
	}
	t, err := readTable(fs, base, s.head.uid, s.head.sequence, s.head.first)
	if s.changed || err != nil || t.end != s.end || t.link != s.lastLink() {
		fs.StageRemove(base + tableSuffix)
	}
	if !s.changed {
		return nil
	}
	s.write()
	return fs.StageReplace(s.file, s.file, s.data)
}

// readHeader reads the header. If it is corrupt, it is rebuilt from the file name and the previous segment.
func (s *salvager) readHeader(uid [16]byte, n segmentName, prev *salvager, floor Floor) (err error) {
	if short := max(s.end, headerBytes) - int64(len(s.data)); short > 0 {
		s.data, s.changed = append(s.data, make([]byte, short)...), true
	}
	if s.head, err = decodeHeader(s.data); err == nil {
		if s.head.uid != uid || s.head.sequence != n.sequence {
			return fmt.Errorf("%w: %s", ErrWrongLog, s.file)
		}
		return nil
	}
	if !isHeaderCorrupt(err) {
		return fmt.Errorf("%s: %w", s.file, err)
	}
	s.head, s.changed = header{uid: uid, sequence: n.sequence, first: n.first, flags: flagSalvaged}, true
	h := &s.head
	first, found := s.probe(headerBytes)
	h.created = first.time
	h.firstTime = first.time
	h.termBefore = first.term
	h.hard = HardState{Term: first.term}
	switch {
	case prev != nil:
		h.prevSequence = prev.head.sequence
		h.prevEnd = prev.end
		h.prevLast = prev.last
		h.prevLink = prev.lastLink()
		h.prevTime = prev.time
		h.hard = prev.hard()
		h.termBefore, h.hard.Commit = prev.termOf(n.first-1), min(prev.commit, n.first-1)
		if !found {
			h.created, h.firstTime = prev.time, prev.time
		}
	case floor.Index == n.first-1:
		h.termBefore = floor.Term
	case n.first == 2: // the first entry of a log follows term 1
		h.termBefore = 1
	case !found:
		return &CorruptError{File: s.file, Index: n.first, Reason: "neither the header nor any frame is intact"}
	}
	return nil
}

// probe finds the first intact frame header at or after an offset.
func (s *salvager) probe(from int64) (locatedFrame, bool) {
	for off := from; off+frameBytes <= s.limit(); off += frameAlign {
		if le.Uint64(s.data[off+16:]) == 0 { // no frame has index 0, and unused space is mostly zeros
			continue
		}
		if f, ok := s.headerAt(off); ok {
			return locatedFrame{frame: f, off: off}, true
		}
	}
	return locatedFrame{}, false
}

func (s *salvager) limit() int64 {
	if s.end > 0 {
		return s.end
	}
	return int64(len(s.data))
}

func (s *salvager) headerAt(off int64) (frame, bool) {
	if off+frameBytes > s.limit() {
		return frame{}, false
	}
	f, whole := decodeFrame(s.data[off:], s.seed)
	return f, whole && off+frameSpan(int(f.length)) <= s.limit()
}

func (s *salvager) payloadOf(f *locatedFrame) []byte {
	if f.payload != nil {
		return f.payload
	}
	return s.data[f.off+frameBytes:][:f.length]
}

// correctHeader looks for a header that differs in one byte from the one at off, and whose payload matches it.
func (s *salvager) correctHeader(off int64) (frame, bool) {
	for at := off; at < off+frameBytes && off+frameBytes <= s.limit(); at++ {
		found := s.data[at]
		for value := range 256 {
			s.data[at] = byte(value)
			if f, ok := s.headerAt(off); ok && crc32c.Sum(s.data[off+frameBytes:][:f.length]) == f.check {
				s.data[at] = found
				return f, true
			}
		}
		s.data[at] = found
	}
	return frame{}, false
}

// durable reports whether an invalid frame at off is corruption rather than a torn tail.
func (s *salvager) durable(off int64) bool {
	if s.end > 0 || s.last < s.floor {
		return true
	}
	for f, ok := s.probe(off); ok; f, ok = s.probe(f.off + frameSpan(int(f.length))) {
		if int64(f.synced) > off || s.nextFirst > 0 {
			return true
		}
	}
	return false
}

// scan lists the frames, with replacements for corrupt ones.
func (s *salvager) scan() error {
	s.last = s.head.first - 1
	s.term = s.head.termBefore
	s.time = s.head.firstTime
	s.commit = s.head.hard.Commit
	off := int64(headerBytes)
	for s.end == 0 || off < s.end {
		f, intact := s.headerAt(off)
		p := locatedFrame{frame: f, off: off}
		var err error
		switch {
		case intact && s.follows(&f) && crc32c.Sum(s.payloadOf(&p)) == f.check:
			s.add(p)
		case !s.durable(off):
			s.end = off
			return nil
		case intact && !s.follows(&f):
			err = errors.New(string(badLink))
		case intact:
			err = s.repairPayload(p)
		default:
			p.frame, intact = s.correctHeader(off)
			if intact {
				s.add(p)
			} else {
				err = s.fillGap(off)
			}
		}
		s.truncated = errors.Is(err, ErrTruncate)
		if s.truncated {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s at byte %d (entry %d): %w", s.file, off, s.last+1, err)
		}
		s.changed = s.changed || !intact || s.frames[len(s.frames)-1].frame != f
		last := &s.frames[len(s.frames)-1]
		off = last.off + frameSpan(int(last.length))
	}
	return nil
}

// follows checks the link of an intact header. Once an earlier frame has changed, the original link is unknown.
func (s *salvager) follows(f *frame) bool {
	if s.changed {
		return f.index <= s.last+1
	}
	return f.link == s.lastLink()
}

func (s *salvager) add(f locatedFrame) {
	s.frames, s.commit = append(s.frames, f), max(s.commit, f.commit)
	if f.isEntry() {
		s.last = f.index
		s.term = f.term
		s.time = f.time
	}
}

func (s *salvager) lastLink() uint32 {
	if len(s.frames) == 0 {
		return s.head.crc
	}
	return s.frames[len(s.frames)-1].crc
}

func (s *salvager) termOf(index uint64) uint64 {
	term := s.head.termBefore
	for _, f := range s.frames {
		if f.isEntry() && f.index <= index {
			term = f.term
		}
	}
	return term
}

// lastHard returns the last hard state frame, or nil if the header has the newest hard state.
func (s *salvager) lastHard() *locatedFrame {
	for i := len(s.frames) - 1; i >= 0; i-- {
		if s.frames[i].typ == typeHard {
			return &s.frames[i]
		}
	}
	return nil
}

func (s *salvager) hard() HardState {
	if f := s.lastHard(); f != nil {
		return decodeHard(s.payloadOf(f))
	}
	return s.head.hard
}

// raiseTerm compensates for a lost hard state frame: the replica's term must not be below that of any entry.
func (s *salvager) raiseTerm(minTerm uint64) {
	hard := s.hard()
	if hard.Term >= max(minTerm, s.term) {
		return
	}
	hard.Term = max(minTerm, s.term)
	if f := s.lastHard(); f != nil {
		f.term = hard.Term
		f.setPayload(encodeHard(hard))
	} else {
		s.head.hard = hard
	}
}

func (f *locatedFrame) setPayload(payload []byte) {
	f.payload = append([]byte{}, payload...)
	f.length = uint32(len(payload))
	f.check = crc32c.Sum(payload)
}

// write encodes the frames and the header into data, from the last frame backwards.
func (s *salvager) write() {
	link := s.lastLink()
	if s.next != nil {
		link = s.next.prevLink
	}
	for i := len(s.frames) - 1; i >= 0; i-- {
		f := &s.frames[i]
		b := s.data[f.off:][:frameSpan(int(f.length))]
		if f.payload != nil {
			clear(b)
			copy(b[frameBytes:], f.payload)
		}
		f.encode(b, s.seed)
		crc32c.Force(s.seed, b[4:frameBytes], 4, link)
		le.PutUint32(b, link)
		f.crc, link = link, le.Uint32(b[8:])
	}
	b := s.head.encode()
	crc32c.Force(0, b[:headerBytes-4], fillerAt, link)
	le.PutUint32(b[headerBytes-4:], link)
	s.head.crc = link
	copy(s.data, b)
}

// Salvaged reports whether entries of a segment in dir were replaced by Salvage, or may have been.
func Salvaged(fs vfs.FS, dir string) (bool, error) {
	names, err := Files(fs, dir)
	for _, name := range names {
		file, err := fs.Open(path.Join(dir, name))
		if err != nil {
			return false, err
		}
		h, err := readHeader(file)
		file.Close()
		if err == nil && h.flags&flagSalvaged != 0 {
			return true, nil
		}
	}
	return false, err
}

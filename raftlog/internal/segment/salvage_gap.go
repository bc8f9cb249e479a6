package segment

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

// repairPayload replaces the payload of a frame whose header is intact.
func (s *salvager) repairPayload(f locatedFrame) error {
	s.changed = true
	if !f.isEntry() {
		s.add(s.internalFrame(f.off, f.typ, max(f.term, s.term)))
		return nil
	}
	h := s.hole(f.off, f.index, f.off+frameSpan(int(f.length)))
	h.Type = f.typ
	h.Term = f.term
	h.Time = f.time
	h.Payload = s.payloadOf(&f)
	h.Check = f.check
	h.Min, h.Max = len(h.Payload), len(h.Payload)
	return s.addEntry(f, h)
}

// hole describes the entry whose frame begins at off. Intact frames continue at resume.
func (s *salvager) hole(off int64, index uint64, resume int64) *Hole {
	h := &Hole{File: s.data, Sequence: s.head.sequence, Index: index, Term: s.term, Time: s.time,
		Offset: off + frameBytes}
	h.Superseded = s.nextFirst > 0 && s.nextFirst <= index
	for f, ok := s.probe(resume); ok && !h.Superseded; f, ok = s.probe(f.off + frameSpan(int(f.length))) {
		h.Superseded = f.isEntry() && f.index <= index
		if !h.Superseded && f.commit >= index {
			break
		}
	}
	return h
}

func (s *salvager) addEntry(f locatedFrame, h *Hole) error {
	payload, err := s.repair(h)
	if err != nil {
		return err
	}
	if len(payload) < h.Min || len(payload) > h.Max {
		return fmt.Errorf("replacement entry has %d bytes, must have %d to %d", len(payload), h.Min,
			h.Max)
	}
	if h.Payload == nil || crc32c.Sum(payload) != h.Check {
		s.head.flags |= flagSalvaged
	}
	f.typ = h.Type
	f.index = h.Index
	f.term = h.Term
	f.time = h.Time
	f.setPayload(payload)
	s.add(f)
	return nil
}

// fillGap replaces the bytes from off to the next intact frame header with frames for the entries that were stored
// there. Each begins no later than the original did, and the last one fills the rest.
func (s *salvager) fillGap(off int64) error {
	s.changed = true
	last := s.floor
	end := s.end
	term := s.floorTerm
	if next, ok := s.probe(off); ok {
		last = next.index
		end = next.off
		term = 0
		if next.isEntry() {
			last--
		}
	}
	if last <= s.last {
		return s.fillInternal(off, end)
	}
	open := end == 0 // the gap is the end of the log
	if open {
		end = s.limit()
	}
	for index := s.last + 1; index <= last; index++ {
		h := s.hole(off, index, end)
		if index == s.floor || index == last {
			h.Term = max(h.Term, term)
		}
		h.Max = int(end-h.Offset) - int(last-index)*frameBytes
		if h.Max < 0 {
			return fmt.Errorf("entries %d to %d do not fit before byte %d", index, last, end)
		}
		if index == last && !open {
			h.Min = max(h.Max-frameAlign+1, 0)
		}
		if err := s.addEntry(locatedFrame{frame: frame{commit: s.commit}, off: off}, h); err != nil {
			return err
		}
		off += frameSpan(int(s.frames[len(s.frames)-1].length))
	}
	if open {
		clear(s.data[off:]) // remnants of the last frames; the repair functions have read them
		s.end = off
	}
	return nil
}

// fillInternal fills a gap that had no entries with internal frames.
func (s *salvager) fillInternal(off, end int64) error {
	hard := frameSpan(hardPayloadBytes)
	boot := frameSpan(bootPayloadBytes)
	clean := frameSpan(cleanPayloadBytes)
	for boots := int64(0); boots < 4; boots++ {
		for cleans := int64(0); cleans < 5; cleans++ {
			rest := end - off - boots*boot - cleans*clean
			if end <= off || rest < 0 || rest%hard != 0 {
				continue
			}
			for _, run := range []struct {
				typ      uint8
				n, bytes int64
			}{{typeClean, cleans, clean}, {typeBoot, boots, boot}, {typeHard, rest / hard, hard}} {
				for range run.n {
					s.add(s.internalFrame(off, run.typ, s.term))
					off += run.bytes
				}
			}
			return nil
		}
	}
	return errors.New("corrupt bytes belong to no known entry")
}

func (s *salvager) internalFrame(off int64, typ uint8, term uint64) locatedFrame {
	hard := s.hard()
	hard.Term = max(hard.Term, term)
	f := locatedFrame{frame: frame{typ: typ, index: s.last, term: hard.Term, time: s.time, commit: s.commit}, off: off}
	switch typ {
	case typeHard:
		f.setPayload(encodeHard(hard))
	case typeBoot:
		f.setPayload(boot{opened: s.time, id: s.head.bootID}.encode())
	default:
		f.setPayload(le.AppendUint64(nil, uint64(s.time)))
	}
	return f
}

// truncate ends the log after the scanned frames. segments are this segment and all later ones. The replica keeps the
// highest term that it had.
func (s *salvager) truncate(
	fs *vfs.Staged, dir string, segments []segmentName, floor Floor, dropped func(Frame),
) error {
	end := int64(headerBytes)
	if n := len(s.frames); n > 0 {
		end = s.frames[n-1].off + frameSpan(int(s.frames[n-1].length))
	}
	for i, n := range segments {
		rest, from := &salvager{data: s.data, seed: frameSeed(s.head.uid, n.sequence)}, end
		if i > 0 {
			var err error
			if rest.data, err = vfs.ReadLenient(fs, path.Join(dir, n.name+logSuffix)); err != nil {
				return err
			}
			from = headerBytes
		}
		for f, ok := rest.probe(from); ok; f, ok = rest.probe(f.off + frameSpan(int(f.length))) {
			floor.Term = max(floor.Term, f.term)
			if payload := rest.payloadOf(&f); f.isEntry() && crc32c.Sum(payload) == f.check {
				dropped(f.export(f.off, payload))
			}
		}
	}
	clear(s.data[end:])
	s.next = nil
	s.nextFirst = 0
	s.end = end
	if err := s.stage(fs, path.Join(dir, segments[0].name), floor); err != nil {
		return err
	}
	for _, n := range slices.Backward(segments[1:]) {
		fs.StageRemove(path.Join(dir, n.name+tableSuffix))
		fs.StageRemove(path.Join(dir, n.name+logSuffix))
	}
	return nil
}

// FindEntry returns the last frame of an entry in the bytes of a segment that may be corrupt elsewhere. The caller must
// rule out that a frame with a corrupt header has superseded it.
func FindEntry(uid [16]byte, name string, data []byte, index uint64) (found Frame, ok bool) {
	_, sequence, _ := parseName(path.Base(name))
	s := &salvager{data: data, seed: frameSeed(uid, sequence)}
	for f, more := s.probe(headerBytes); more; f, more = s.probe(f.off + frameSpan(int(f.length))) {
		if f.isEntry() && f.index == index {
			payload := s.payloadOf(&f)
			found = f.export(f.off, payload)
			ok = crc32c.Sum(payload) == f.check
		}
	}
	return found, ok
}

// FirstEntry returns the index of a segment's first entry, from its file name.
func FirstEntry(name string) (index uint64, ok bool) {
	index, _, ok = parseName(path.Base(name))
	return index, ok
}

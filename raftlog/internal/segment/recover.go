package segment

import (
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/vfs"
)

// recovery is the state read from a directory. Reading it modifies nothing, so a crash during recovery is harmless.
type recovery struct {
	state
	dir     listing
	end     tailEnd
	orphan  string              // a last segment whose header was never written; empty if none
	tables  map[*segment]*table // tables of the closed segments that were scanned
	bootID  string
	clean   bool
	topType uint8
}

// tailEnd describes the end of the frames in the last segment.
type tailEnd struct {
	off    int64 // offset of the next frame
	synced int64 // frames up to here are known to be durable
	erase  int64 // end of the torn frames; equals off if there are none
}

// recoverDir reads the log. For segments that the checkpoint covers completely, it reads only the header.
func recoverDir(o *Options, l listing, floor Floor) (*recovery, error) {
	segs, err := openHeaders(o, l)
	if err != nil {
		return nil, err
	}
	if len(segs) == 0 {
		return nil, fmt.Errorf("%w: %s", ErrNoLog, o.Dir)
	}
	f := &recovery{tables: map[*segment]*table{}}
	if f.segs, err = f.dropUninitialized(o, segs, l); err != nil {
		return nil, err
	}
	if err := chain(o.Dir, f.segs); err != nil {
		return nil, err
	}
	return f, f.scan(o, firstToScan(f.segs, floor), floor.Index)
}

// dropUninitialized removes a last segment whose header is all zeros. A header is durable before any frame is written,
// so such a segment has no frames. If it has, or if it is not the last segment, the header was lost.
func (f *recovery) dropUninitialized(o *Options, segs []*segment, l listing) ([]*segment, error) {
	for i, s := range segs {
		if s.head.sequence != 0 {
			continue
		}
		if i < len(segs)-1 || i == 0 {
			return nil, s.corrupt(o.Dir, 0, s.head.first, errZeroHeader.Error())
		}
		off, err := firstFrame(o, s, l.segments[i].sequence)
		if err != nil {
			return nil, err
		}
		if off > 0 {
			return nil, s.corrupt(o.Dir, 0, s.head.first,
				fmt.Sprintf("%v, but there is a frame at byte %d", errZeroHeader, off))
		}
		f.orphan = s.name
		return segs[:i], nil
	}
	return segs, nil
}

// firstFrame returns the offset of the first intact frame header in a segment without a header, or 0 if there is none.
func firstFrame(o *Options, s *segment, sequence uint64) (int64, error) {
	file, err := o.FS.Open(path.Join(o.Dir, s.name+logSuffix))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	scan := scanner{file: file, size: s.size, seed: frameSeed(o.UID, sequence)}
	later, err := scan.scanAhead(headerBytes)
	return later.first, err
}

// chain checks that no segment is missing between the first and the last, and applies each header's information about
// the previous segment.
func chain(dir string, segs []*segment) error {
	for i, s := range segs {
		s.last = s.head.first - 1
		if i == 0 {
			continue
		}
		if err := follow(dir, segs[i-1], s); err != nil {
			return err
		}
		if prev := segs[i-1]; !prev.empty() {
			supersedeAll(segs[:i-1], prev.head.first)
		}
	}
	return nil
}

// follow is chain for two adjacent segments.
func follow(dir string, prev, s *segment) error {
	h := &s.head
	if h.prevSequence != prev.head.sequence {
		return &CorruptError{File: dir, Index: h.first, Reason: fmt.Sprintf(
			"segment %d is missing: segment %d follows it, but the previous segment is %d", h.prevSequence, h.sequence,
			prev.head.sequence)}
	}
	if h.prevEnd < headerBytes || h.prevEnd > prev.size || h.prevLast+1 < prev.head.first {
		return prev.corrupt(dir, prev.size, prev.head.first, fmt.Sprintf(
			"the next segment's header gives an invalid end for this segment: byte %d, entry %d", h.prevEnd,
			h.prevLast))
	}
	prev.end = h.prevEnd
	prev.link = h.prevLink
	prev.last = h.prevLast
	prev.lastTime = h.prevTime
	return nil
}

func supersedeAll(segs []*segment, i uint64) {
	for _, s := range segs {
		s.supersede(i)
	}
}

// firstToScan returns the first segment with an entry after the checkpoint, or the last segment.
func firstToScan(segs []*segment, floor Floor) int {
	for i, s := range segs {
		if floor.Index == 0 || !s.empty() && s.last > floor.Index {
			return i
		}
	}
	return len(segs) - 1
}

// scan replays the segments from position from on.
func (f *recovery) scan(o *Options, from int, floor uint64) error {
	r := replay{floor: floor}
	o.Progress.begin(f.segs[from:])
	for i, s := range f.segs[:from] { // only the headers of these are known
		if i == 0 {
			r.table = &table{first: s.head.first}
		}
		r.last, r.lastTime = max(r.last, s.last), s.lastTime
	}
	for i := from; i < len(f.segs); i++ {
		if err := f.scanSegment(o, &r, i); err != nil {
			return err
		}
	}
	last := f.segs[len(f.segs)-1]
	last.end = f.end.off
	last.link = r.table.link
	last.lastTime = r.lastTime
	f.tail = newTail(last, nil)
	f.tail.table = r.table
	last.last = r.table.last()
	if !last.empty() {
		supersedeAll(f.segs[:len(f.segs)-1], last.head.first)
	}
	f.last = r.last
	f.lastTime = r.lastTime
	f.hard = r.hard
	f.commit = r.commit
	f.bootID = r.bootID
	f.clean = r.clean
	f.topType = r.topType
	f.relist()
	return nil
}

func (f *recovery) scanSegment(o *Options, r *replay, i int) error {
	s := f.segs[i]
	file, err := o.FS.Open(path.Join(o.Dir, s.name+logSuffix))
	if err != nil {
		return err
	}
	defer file.Close()
	read := o.Progress.watch(file)
	if i == len(f.segs)-1 {
		return f.scanTail(o, r, s, read)
	}
	if err := r.scanClosed(o.Dir, s, read, f.segs[i+1].head); err != nil {
		return err
	}
	f.tables[s], s.runs = r.table, r.table.runs
	return nil
}

// scanTail replays the last segment and decides whether its frames end in a torn tail or in corruption.
func (f *recovery) scanTail(o *Options, r *replay, s *segment, file vfs.File) error {
	scan := newScanner(file, s.size, &s.head)
	reason, err := r.tail(o.Dir, s, scan)
	if err != nil {
		return err
	}
	later, err := scan.scanAhead(scan.off)
	if err != nil {
		return err
	}
	if later.durable {
		return s.corrupt(o.Dir, scan.off, r.table.last()+1, fmt.Sprintf(
			"%s; the frame at byte %d shows that bytes up to %d were durable", reason, later.by, later.synced))
	}
	f.end = tailEnd{off: scan.off, synced: r.synced, erase: later.end}
	return nil
}

package raftlog

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// ErrPinned means that packs cannot be changed while they are being copied to another replica.
var ErrPinned = packs.ErrPinned

// openPacks opens a generation's packs. A pack whose segment still exists was left by a replica that stopped before
// deleting the segment. It is dropped, because more of the segment may be live by now. Merged packs stay until their
// segments are packed again; until then, reads of those segments do not use them.
func (l *Log) openPacks(generation int, seg *segment.Log, merged *sealed.Dir) (*packs.Set, error) {
	set, err := packs.Open(l.opt.Space.Workspace(l.cfg.FS), path.Join(l.generationDir(generation), "packs"),
		[16]byte(l.cfg.UID), merged)
	if errors.Is(err, packs.ErrCorrupt) || errors.Is(err, sealed.ErrCorrupt) {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if err != nil {
		return nil, err
	}
	first := seg.Segments()[0].Sequence
	for _, p := range set.Packs() {
		if p.Sequence >= first {
			if err := set.Drop(p.Sequence); err != nil {
				return nil, err
			}
		}
	}
	return set, nil
}

// PackOverhead is the per-command overhead in a pack, in bytes.
const PackOverhead = packs.Overhead

// CompactionLimit returns the last entry of the older of the two checkpoints. Segments up to it can be compacted and
// packed.
func (l *Log) CompactionLimit() Index { return Index(l.seg().Limit()) }

// HoldGeneration delays the installation of snapshots until release is called, and excludes other holders. A snapshot
// brings its sender's segment numbers and starts a new generation, so a caller that decides by segment numbers must
// hold the generation until it has acted, and must discard what it knows of other generations.
func (l *Log) HoldGeneration() (generation int, release func()) {
	l.switching.lock()
	return l.files.Load().generation, l.switching.unlock
}

// Pack copies the live commands of a segment into a pack, so that Compact can delete the segment, or shrinks the
// segment's existing pack. Reads find packed commands at their original locations.
//
// The entries on which choose bases its decisions must be applied; the log is synced before the pack takes effect. done
// is called just before that, and can abort the pack.
func (l *Log) Pack(sequence uint64, choose Chooser, done func() error) error {
	f := l.files.Load()
	var info *SegmentInfo
	for _, s := range l.Segments() {
		if s.Sequence == sequence {
			info = &s
		}
	}
	if info == nil || info.Last > l.CompactionLimit() {
		return fmt.Errorf("cannot pack segment %d: checkpoints cover only entries up to %d", sequence,
			l.CompactionLimit())
	}
	fill := func(add func(*packs.Command) error) error { return l.fillPack(info, choose, add) }
	return f.packs.Write(packInfo(info), fill, func() error { return errors.Join(done(), f.seg.Sync()) })
}

func packInfo(s *SegmentInfo) packs.Info {
	return packs.Info{
		Sequence: s.Sequence, First: uint64(s.First), Last: uint64(s.Last), FirstTime: s.FirstTime,
		LastTime: s.LastTime,
	}
}

// Chooser is called for every entry. It calls keep, in order, with the position of each command to retain, a note that
// is returned with the command on reads, and a sort key by which merged packs are ordered.
type Chooser func(e *Entry, keep func(command int, note uint32, order uint64))

func (l *Log) fillPack(s *SegmentInfo, choose Chooser, add func(*packs.Command) error) error {
	return l.ScanTo(s.First, s.Last, func(e *Entry) error {
		var failed error
		choose(e, func(i int, note uint32, order uint64) {
			c := &e.Commands[i]
			failed = errors.Join(failed, add(&packs.Command{
				Segment: s.Sequence, Index: uint64(e.Index), Term: uint64(e.Term), Time: e.Time,
				Offset: c.Location.Offset, Note: note, Order: order,
				Kind: c.Kind, Version: c.Version, Head: len(c.Head),
				Bytes: append(c.Head[:len(c.Head):len(c.Head)], c.Body...),
			}))
		})
		return failed
	})
}

// MergePacks is like Pack for several adjacent segments: their live commands go into one file that replaces their
// packs. choose is called for each segment in order. Builds without merged packs reject a snapshot that contains them.
func (l *Log) MergePacks(segments []SegmentInfo, choose func(s SegmentInfo) Chooser, done func() error) error {
	f := l.files.Load()
	var infos []packs.Info
	for i := range segments {
		if segments[i].Last > l.CompactionLimit() {
			return fmt.Errorf("cannot pack segment %d: checkpoints cover only entries up to %d", segments[i].Sequence,
				l.CompactionLimit())
		}
		infos = append(infos, packInfo(&segments[i]))
	}
	return f.packs.Merge(infos, func(add func(*packs.Command) error) error {
		for i := range segments {
			if err := l.fillPack(&segments[i], choose(segments[i]), add); err != nil {
				return err
			}
		}
		return nil
	}, func() error { return errors.Join(done(), f.seg.Sync()) })
}

// DropPacks removes the packs of segments that have no live data.
func (l *Log) DropPacks(sequences ...uint64) error {
	f := l.files.Load()
	if err := f.seg.Sync(); err != nil { // the entries that made the packs obsolete must be durable
		return err
	}
	return f.packs.Drop(sequences...)
}

// Compact drops the segments that lie entirely below keep and below the older of the two checkpoints. Dropped files are
// recycled. It also deletes sealed files that the state machine removed while they were being copied.
func (l *Log) Compact(keep Index) error {
	f := l.files.Load()
	return errors.Join(f.seg.Compact(uint64(keep)), f.machine.Sweep(), f.merged.Sweep())
}

// offerPacks pins the packs that precede the segments pinned by an offer.
func (l *Log) offerPacks(o *offer) (files []snapshotFile) {
	set := l.packs()
	first := l.seg().Segments()[0].Sequence
	all, release := set.Pin()
	o.release = append(o.release, release)
	for _, p := range all {
		if p.Sequence >= first {
			break
		}
		name := layout.PackPrefix + packs.Name(p.Sequence)
		file := set.File(p.Sequence)
		o.files[name] = func(buf []byte, off int64) (int, error) { return readFileAt(l.cfg.FS, file, buf, off) }
		files = append(files, snapshotFile{Name: name, Bytes: p.Bytes})
	}
	return files
}

package raftlog

import (
	"errors"
	"fmt"
	"path"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// ErrPinned says that packs can't change now, because they are being copied to another replica.
var ErrPinned = packs.ErrPinned

// openPacks opens a generation's packs. Those of segments that the log still has were made by a replica that was stopped
// before it dropped them: they are of no use, because more may be needed of the segment by now. Merged ones stay until the segments are packed
// again; until then nobody looks for these segments there.
func (l *Log) openPacks(generation int, seg *segment.Log, merged *sealed.Dir) (*packs.Set, error) {
	set, err := packs.Open(l.opt.Space.Workspace(l.cfg.FS), path.Join(l.generationDir(generation), "packs"), [16]byte(l.cfg.UID), merged)
	if errors.Is(err, packs.ErrDamaged) || errors.Is(err, sealed.ErrDamaged) {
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

// PackOverhead is how many bytes a command takes in a pack in addition to its own.
const PackOverhead = packs.Overhead

// Settled is the last entry that the older of the two checkpoints has: segments up to there can be compacted and packed.
func (l *Log) Settled() Index { return Index(l.seg().Limit()) }

// HoldGeneration delays the installation of snapshots until release is called, and excludes other holders. A snapshot
// brings its sender's segment numbers and starts a new generation, so a caller that decides by segment numbers must
// hold the generation until it has acted, and must discard what it knows of other generations.
func (l *Log) HoldGeneration() (generation int, release func()) {
	l.switching.lock()
	return l.files.Load().generation, l.switching.unlock
}

// Pack puts those commands of a segment into a pack that are still needed, so that Compact may drop the segment, or makes a
// segment's pack smaller. Reads find in the pack what it has, at the places where it lay.
//
// What it was chosen by must be applied: the log is synced before the pack counts. Done is asked once more before that.
func (l *Log) Pack(sequence uint64, choose Chooser, done func() error) error {
	f := l.files.Load()
	var info *SegmentInfo
	for _, s := range l.Segments() {
		if s.Sequence == sequence {
			info = &s
		}
	}
	if info == nil || info.Last > l.Settled() {
		return fmt.Errorf("segment %d can't be packed: checkpoints reach entry %d", sequence, l.Settled())
	}
	fill := func(add func(*packs.Command) error) error { return l.fillPack(info, choose, add) }
	return f.packs.Write(packInfo(info), fill, func() error { return errors.Join(done(), f.seg.Sync()) })
}

func packInfo(s *SegmentInfo) packs.Info {
	return packs.Info{Sequence: s.Sequence, First: uint64(s.First), Last: uint64(s.Last), FirstTime: s.FirstTime, LastTime: s.LastTime}
}

// Chooser is shown every entry. It calls keep with the number of each command that has to stay, in order, a note that comes back with it, and an
// order: packs of several segments are sorted by that.
type Chooser func(e *Entry, keep func(command int, note uint32, order uint64))

func (l *Log) fillPack(s *SegmentInfo, choose Chooser, add func(*packs.Command) error) error {
	return l.ScanTo(s.First, s.Last, func(e *Entry) error {
		var failed error
		choose(e, func(i int, note uint32, order uint64) {
			c := &e.Commands[i]
			failed = errors.Join(failed, add(&packs.Command{
				Segment: s.Sequence, Index: uint64(e.Index), Term: uint64(e.Term), Time: e.Time, Offset: c.Place.Offset, Note: note, Order: order,
				Kind: c.Kind, Version: c.Version, Head: len(c.Head), Bytes: append(c.Head[:len(c.Head):len(c.Head)], c.Body...),
			}))
		})
		return failed
	})
}

// MergePacks is Pack for several segments that lie side by side: what is needed of them goes into one file, in place of the packs that they may
// have. Choose is asked for each, in turn. Programs from before there were merged packs don't take in a snapshot that has them.
func (l *Log) MergePacks(segments []SegmentInfo, choose func(s SegmentInfo) Chooser, done func() error) error {
	f := l.files.Load()
	var infos []packs.Info
	for i := range segments {
		if segments[i].Last > l.Settled() {
			return fmt.Errorf("segment %d can't be packed: checkpoints reach entry %d", segments[i].Sequence, l.Settled())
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

// DropPacks removes the packs of segments of which nothing is needed any more.
func (l *Log) DropPacks(sequences ...uint64) error {
	f := l.files.Load()
	if err := f.seg.Sync(); err != nil { // what says so must not be lost
		return err
	}
	return f.packs.Drop(sequences...)
}

// Compact drops whole segments that lie entirely below keep and below the older of the two checkpoints. Dropped files
// are recycled. What the machine removed of its own files while they were copied goes, too.
func (l *Log) Compact(keep Index) error {
	f := l.files.Load()
	return errors.Join(f.seg.Compact(uint64(keep)), f.machine.Sweep(), f.merged.Sweep())
}

// offerPacks pins what is left of the segments before those that an offer has pinned.
func (l *Log) offerPacks(o *offer) (files []snapshotFile) {
	set, first := l.packs(), l.seg().Segments()[0].Sequence
	all, release := set.Pin()
	o.release = append(o.release, release)
	for _, p := range all {
		if p.Sequence >= first {
			break
		}
		name := packPrefix + packs.Name(p.Sequence)
		file := set.File(p.Sequence)
		o.files[name] = func(buf []byte, off int64) (int, error) { return readFileAt(l.cfg.FS, file, buf, off) }
		files = append(files, snapshotFile{Name: name, Bytes: p.Bytes})
	}
	return files
}

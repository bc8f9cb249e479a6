package offline

import (
	"errors"
	"fmt"
	"path"
	"strconv"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// On-disk structures exposed to inspection tools. See docs/format/segment.md.
type (
	// SegmentHeader holds all fields of a segment header.
	SegmentHeader = segment.Header
	// Frame holds all fields of a frame.
	Frame = segment.Frame
	// FrameStop describes where and why the frames of a segment end.
	FrameStop = segment.Stop
)

// InspectedFrame is a frame with its decoded payload.
type InspectedFrame struct {
	Frame
	File        string
	Commands    []entry.Applied // for a command entry
	Change      string          // for a membership change entry
	Undecodable error           // why the payload cannot be decoded; every replica skips such an entry
}

// Inspector holds the callbacks of Inspect. Nil callbacks are skipped.
type Inspector struct {
	Identity func(layout.Identity)
	// Pack is called for each pack, and PackedEntry for the retained part of each entry in it.
	Pack        func(file string, g layout.SegmentInfo)
	PackedEntry func(file string, e *entry.Entry) error
	Segment     func(file string, h SegmentHeader)
	Frame       func(InspectedFrame) error
	End         func(file string, stop FrameStop)
}

// Inspect reads a replica's packs and segments, including superseded frames, without modifying them. The replica should
// not be running. A corrupt header is returned as an error that names the file; corrupt frames are reported to End.
func Inspect(fs vfs.FS, dir string, in Inspector) error {
	id, err := layout.ReadIdentity(fs, dir)
	if err != nil {
		return err
	}
	if in.Identity != nil {
		in.Identity(id)
	}
	logDir := path.Join(dir, strconv.Itoa(id.Generation), "log")
	files, err := segment.Files(fs, logDir)
	if err != nil {
		return err
	}
	if err := inspectPacks(fs, path.Join(dir, strconv.Itoa(id.Generation)), id.UID, in); err != nil {
		return err
	}
	for _, name := range files {
		file := path.Join(logDir, name)
		if err := inspectSegment(fs, file, in); err != nil {
			return err
		}
	}
	return nil
}

// MachineFiles lists the state machine's own files of a replica; see Log.Files.
func MachineFiles(fs vfs.FS, dir string) ([]string, error) {
	return sealedFiles(fs, dir, layout.FilesDir)
}

func sealedFiles(fs vfs.FS, dir, sub string) ([]string, error) {
	id, err := layout.ReadIdentity(fs, dir)
	if err != nil {
		return nil, err
	}
	dir = path.Join(dir, strconv.Itoa(id.Generation), sub)
	names, err := sealed.List(fs, dir)
	for i := range names {
		names[i] = path.Join(dir, names[i])
	}
	return names, err
}

// inspectPacks returns corruption as an error that names the file.
func inspectPacks(fs vfs.FS, generation string, uid entry.UID, in Inspector) error {
	packed, corrupt, err := packs.List(fs, path.Join(generation, "packs"), path.Join(generation, layout.MergedDir), uid)
	if err = errors.Join(append(corrupt, err)...); err != nil {
		return err
	}
	for i := range packed {
		p := &packed[i]
		if in.Pack != nil {
			in.Pack(p.File, layout.DescribePack(p.Info))
		}
		if in.PackedEntry == nil {
			continue
		}
		err := entry.FromPack(func(visit func(*packs.Command) error) error { return p.Check(fs, uid, visit) },
			func(e *entry.Entry) error { return in.PackedEntry(p.File, e) })
		if err != nil {
			return err
		}
	}
	return nil
}

func inspectSegment(fs vfs.FS, file string, in Inspector) error {
	if in.Segment != nil {
		h, err := segment.ReadHeader(fs, file)
		if err != nil {
			return err
		}
		in.Segment(file, h)
	}
	_, stop, err := segment.Inspect(fs, file, func(f segment.Frame) error {
		if in.Frame == nil {
			return nil
		}
		return in.Frame(decodeFrame(file, f))
	})
	if err != nil {
		return err
	}
	if in.End != nil {
		in.End(file, stop)
	}
	return nil
}

// decodeFrame decodes an entry's payload.
func decodeFrame(file string, f segment.Frame) InspectedFrame {
	out := InspectedFrame{Frame: f, File: file}
	switch {
	case f.Kind != segment.KindEntry || len(f.Payload) == 0:
	case f.Type == entry.TypeConfChange:
		out.Change = describeChange(f.Payload)
	default:
		location := segment.Location{Offset: uint32(f.PayloadOffset()), Length: uint32(len(f.Payload))}
		out.Commands, out.Undecodable = entry.ParseCommands(nil, f.Payload, location)
	}
	return out
}

// VerifyReport is the result of Verify.
type VerifyReport struct {
	Identity    layout.Identity
	First, Last entry.Index
	Term        entry.Term
	Vote        entry.ReplicaID
	Commit      entry.Index
	Segments    []layout.SegmentInfo // packed segments first
	Checkpoints []entry.Index        // intact checkpoints, newest first
	Files       int                  // number of state machine files; see Log.Files
	FileBytes   int64
	Clean       bool  // the replica was shut down cleanly
	TornBytes   int64 // size of the torn tail, which the next start truncates
	TornFile    string
	TornOffset  int64
	Problems    []error // corruption found, each with its file
}

// Verify reads every byte of a replica's segments, packs, checkpoints and state machine files, without modifying them.
// An error means that the replica could not be read at all; corruption is listed in the report.
func Verify(fs vfs.FS, dir string) (VerifyReport, error) {
	id, err := layout.ReadIdentity(fs, dir)
	if err != nil {
		return VerifyReport{}, err
	}
	gen := path.Join(dir, strconv.Itoa(id.Generation))
	r, err := segment.Verify(fs, path.Join(gen, "log"))
	if err != nil {
		return VerifyReport{}, err
	}
	out := VerifyReport{
		Identity: id, First: entry.Index(r.First), Last: entry.Index(r.Last),
		Term: entry.Term(r.Hard.Term), Vote: entry.ReplicaID(r.Hard.Vote),
		Commit: entry.Index(r.Hard.Commit), Clean: r.Clean, TornBytes: r.Torn.Torn, TornOffset: r.Torn.Offset,
		Problems: r.Problems,
	}
	if entry.UID(r.UID) != id.UID {
		out.Problems = append(out.Problems,
			fmt.Errorf("%w: segments of log %s in the directory of %s", layout.ErrWrongLog, entry.UID(r.UID), id.UID))
	}
	packed, corrupt, err := packs.List(fs, path.Join(gen, "packs"), path.Join(gen, layout.MergedDir), id.UID)
	if err != nil {
		return VerifyReport{}, err
	}
	out.Problems = append(out.Problems, corrupt...)
	for i := range packed {
		if err := packed[i].Check(fs, id.UID, nil); err != nil {
			out.Problems = append(out.Problems, err)
		}
		out.Segments = append(out.Segments, layout.DescribePack(packed[i].Info))
	}
	for _, s := range r.Segments {
		out.Segments = append(out.Segments, layout.DescribeSegment(s))
		out.TornFile = path.Join(gen, "log", s.Name)
	}
	ckpt, err := checkpoint.Open(fs, path.Join(gen, "ckpt"), checkpoint.KeepAll)
	if err != nil {
		return VerifyReport{}, err
	}
	out.Problems = append(out.Problems, ckpt.Corruptions()...)
	for _, c := range []*checkpoint.Snapshot{ckpt.Newest(), ckpt.Older()} {
		if c == nil {
			continue
		}
		if err := c.Verify(); err != nil {
			out.Problems = append(out.Problems, fmt.Errorf("checkpoint %d: %w", c.Index, err))
			continue
		}
		out.Checkpoints = append(out.Checkpoints, entry.Index(c.Index))
	}
	// Entries lost at the end look like a torn tail if no frame follows them. Only the checkpoint reveals the loss.
	if len(out.Problems) == 0 && len(out.Checkpoints) > 0 &&
		(out.Checkpoints[0] > out.Last || out.Checkpoints[0]+1 < out.First) {
		out.Problems = append(out.Problems, fmt.Errorf("%w: %s has entries %d to %d, but the checkpoint is at entry %d",
			segment.ErrCorrupt, path.Join(gen, "log"), out.First, out.Last, out.Checkpoints[0]))
	}
	err = out.verifyFiles(fs, dir)
	return out, err
}

// verifyFiles verifies the checksums of sealed files without interpreting them.
func (r *VerifyReport) verifyFiles(fs vfs.FS, dir string) error {
	for _, sub := range []string{layout.MergedDir, layout.FilesDir} {
		names, err := sealedFiles(fs, dir, sub)
		if err != nil {
			return err
		}
		for _, name := range names {
			size, err := fs.Size(name)
			if err == nil {
				err = sealed.Check(fs, name, r.Identity.UID)
			}
			if err != nil {
				r.Problems = append(r.Problems, err)
			}
			if sub == layout.FilesDir {
				r.Files++
				r.FileBytes += size
			}
		}
	}
	return nil
}

// CheckpointInfo identifies the last entry that a checkpoint includes.
type CheckpointInfo struct {
	Index entry.Index
	Term  entry.Term
	Time  int64 // log time, ms
}

// InspectCheckpoint yields the records of a replica's newest intact checkpoint and returns its index.
func InspectCheckpoint(fs vfs.FS, dir string, yield func(key, value []byte) error) (entry.Index, error) {
	info, err := ReadCheckpoint(fs, dir, yield)
	return info.Index, err
}

// ReadCheckpoint is like InspectCheckpoint, but also returns the term and time.
func ReadCheckpoint(fs vfs.FS, dir string, yield func(key, value []byte) error) (CheckpointInfo, error) {
	id, err := layout.ReadIdentity(fs, dir)
	if err != nil {
		return CheckpointInfo{}, err
	}
	ckpt, err := checkpoint.Open(fs, path.Join(dir, strconv.Itoa(id.Generation), "ckpt"), checkpoint.KeepAll)
	if err != nil {
		return CheckpointInfo{}, err
	}
	for n := ckpt.Newest(); n != nil; n = ckpt.Newest() {
		if n.Verify() == nil {
			return CheckpointInfo{entry.Index(n.Index), entry.Term(n.Term), n.Time}, n.Records(yield)
		}
		ckpt.DropNewest()
	}
	return CheckpointInfo{}, checkpoint.ErrCorrupt
}

// describeChange formats a membership change for inspection tools.
func describeChange(b []byte) string {
	change := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(b, change); err != nil {
		return "undecodable: " + err.Error()
	}
	return change.String()
}

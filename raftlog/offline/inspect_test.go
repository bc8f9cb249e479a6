package offline

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/layout"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// inspectedLog creates a replica directory with several segments and two checkpoints, and returns the acknowledged
// bodies.
func inspectedLog(t *testing.T, fs vfs.FS) (bodies []string) {
	t.Helper()
	l := openLog(t, fs)
	for i := range 200 {
		body := fmt.Sprintf("k%d=%s", i, strings.Repeat("v", 1000))
		mustPropose(t, l, entry.Command{Kind: 1, Version: 3, Body: []byte(body)})
		bodies = append(bodies, body)
		if i%80 == 79 {
			must.OK(t, l.Checkpoint())
		}
	}
	must.OK(t, l.Close())
	return bodies
}

func TestInspectShowsEveryCommand(t *testing.T) {
	fs := vfs.NewMemory()
	want := inspectedLog(t, fs)
	var got []string
	var segments, ends int
	var last entry.Index
	err := Inspect(fs, "shard", Inspector{
		Identity: func(id layout.Identity) {
			if id.UID != (entry.UID{7}) || id.Replica != 1 || id.Generation != 1 {
				t.Errorf("identity %+v", id)
			}
		},
		Segment: func(_ string, h SegmentHeader) {
			segments++
			if entry.UID(h.UID) != (entry.UID{7}) || h.Sequence != uint64(segments) {
				t.Errorf("segment header %+v", h)
			}
		},
		Frame: func(f InspectedFrame) error {
			if f.Undecodable != nil {
				return f.Undecodable
			}
			for _, c := range f.Commands {
				if c.Kind != 1 || c.Version != 3 {
					t.Errorf("command of kind %d version %d", c.Kind, c.Version)
				}
				got = append(got, string(c.Body))
				last = entry.Index(f.Index)
			}
			return nil
		},
		End: func(_ string, stop FrameStop) {
			ends++
			if stop.Torn != 0 || stop.Corrupt {
				t.Errorf("end %+v", stop)
			}
		},
	})
	must.OK(t, err)
	if !slices.Equal(got, want) || segments < 3 || ends != segments {
		t.Fatalf("%d commands of %d in %d segments, %d ends", len(got), len(want), segments, ends)
	}
	r, err := Verify(fs, "shard")
	if err != nil || len(r.Problems) > 0 {
		t.Fatal(err, r.Problems)
	}
	if r.Last != last || !r.Clean || len(r.Segments) != segments || len(r.Checkpoints) != 2 || r.TornBytes != 0 {
		t.Fatalf("report %+v, last entry %d", r, last)
	}
	records := 0
	at, err := InspectCheckpoint(fs, "shard", func(key, value []byte) error { records++; return nil })
	if err != nil || at != r.Checkpoints[0] || records < 100 {
		t.Fatalf("checkpoint %d with %d records: %v", at, records, err)
	}
}

// TestCommittedCorruptionIsReported checks that corruption in committed entries is found by Verify, fails Open if Open
// reads it, and is never served.
func TestCommittedCorruptionIsReported(t *testing.T) {
	fs := vfs.NewMemory()
	inspectedLog(t, fs)
	r, err := Verify(fs, "shard")
	must.OK(t, err)
	for i, s := range r.Segments {
		names, err := segment.Files(fs, "shard/1/log")
		must.OK(t, err)
		file := path.Join("shard/1/log", names[i])
		at, index := firstCommand(t, fs, file)
		flipByte(t, fs, file, at)
		r, err := Verify(fs, "shard")
		must.OK(t, err)
		var corrupt *segment.CorruptError
		if len(r.Problems) == 0 || !errors.As(r.Problems[0], &corrupt) || corrupt.File != file {
			t.Fatalf("segment %d: problems %v", s.Sequence, r.Problems)
		}
		l, err := raftlog.Open(logConfig(fs))
		if err == nil {
			if e, err := l.ReadEntry(t.Context(), index); !errors.Is(err, segment.ErrCorrupt) {
				t.Fatalf("segment %d: corrupt entry %d is served: %v %v", s.Sequence, index, e, err)
			}
			l.Crash()
		} else if !errors.Is(err, segment.ErrCorrupt) {
			t.Fatalf("segment %d: %v", s.Sequence, err)
		}
		flipByte(t, fs, file, at)
		if i == len(r.Segments)-1 && err == nil {
			t.Fatal("Open read a corrupt segment above its checkpoint and did not report it")
		}
	}
}

// The location of an inspected command points to its data in the file.
func TestInspectedLocations(t *testing.T) {
	fs := vfs.NewMemory()
	l := openLog(t, fs)
	for i := range 5 {
		mustPropose(t, l, entry.Command{Kind: 1, Head: []byte("head"), Body: []byte{byte(i), 7, 9}})
	}
	must.OK(t, l.Close())
	seen := 0
	err := Inspect(fs, "shard", Inspector{Frame: func(f InspectedFrame) error {
		for _, c := range f.Commands {
			file, err := fs.Open(f.File)
			if err != nil {
				return err
			}
			got := make([]byte, c.Location.Length)
			_, err = file.ReadAt(got, int64(c.Location.Offset))
			if err := errors.Join(err, file.Close()); err != nil {
				return err
			}
			if want := append(bytes.Clone(c.Head), c.Body...); !bytes.Equal(got, want) {
				t.Errorf("entry %d: the file has %q at %d, the command is %q", f.Index, got, c.Location.Offset, want)
			}
			seen++
		}
		return nil
	}})
	if err != nil || seen < 5 {
		t.Fatalf("%d commands, %v", seen, err)
	}
}

// firstCommand returns the offset of a payload byte of the first command entry in a segment file.
func firstCommand(t *testing.T, fs vfs.FS, file string) (at int64, index entry.Index) {
	t.Helper()
	_, _, err := segment.Inspect(fs, file, func(f segment.Frame) error {
		if at == 0 && len(decodeFrame(file, f).Commands) > 0 {
			at, index = f.Offset+56+30, entry.Index(f.Index)
		}
		return nil
	})
	must.OK(t, err)
	return at, index
}

func flipByte(t *testing.T, fs vfs.FS, name string, at int64) {
	t.Helper()
	f, err := fs.OpenReadWrite(name)
	must.OK(t, err)
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
}

package segment

import (
	"errors"
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

var firstFloor = Floor{Index: 1, Term: 1}

// fullSizeLog creates a log with a segment of the default size and one synced entry.
func fullSizeLog(t *testing.T, fs vfs.FS) (*Log, Options) {
	o := testOptions(fs)
	o.SegmentBytes = 0
	l, err := Create(o, 1, 1, HardState{Term: 1, Commit: 1})
	must.OK(t, err)
	must.OK(t, errors.Join(l.Append(nil, []Entry{entry(2, 1, 100)}), l.Sync()))
	return l, o
}

func TestOpenSkipsUnwrittenBlocks(t *testing.T) {
	for _, clean := range []bool{true, false} {
		t.Run(fmt.Sprintf("clean=%v", clean), func(t *testing.T) {
			fs := vfs.NewFault(1)
			l, o := fullSizeLog(t, fs)
			if clean {
				must.OK(t, l.Close())
			}
			l.Abandon()

			var read int64
			fs.BeforeOp(func(op vfs.Op) {
				if op.Kind == vfs.OpRead {
					read += op.Bytes
				}
			})
			o.Progress = new(VerifyProgress)
			l, rec, err := Open(o, firstFloor)
			must.OK(t, err)
			defer l.Abandon()
			if rec.Last != 2 || rec.CleanStop != clean || read == 0 || read > 2*scanWindowBytes {
				t.Errorf("read %d bytes and recovered %+v", read, rec)
			}
			if done, all := o.Progress.Bytes(); done != all {
				t.Errorf("progress ends at %d of %d bytes", done, all)
			}
		})
	}
}

// The lost writes start right after a clean marker, so the log looks cleanly closed up to the hole.
func TestOpenDetectsLostWritesBeforeDistantFrame(t *testing.T) {
	for _, gap := range []int{100, 1 << 20, 20 << 20} {
		t.Run(fmt.Sprintf("gap=%d", gap), func(t *testing.T) {
			l, o := fullSizeLog(t, vfs.NewMemory())
			must.OK(t, l.Close())
			name := l.path(l.tail.seg) + logSuffix
			lostFrom := l.tail.seg.end

			l, _, err := Open(o, firstFloor)
			must.OK(t, err)
			must.OK(t, errors.Join(l.Append(nil, []Entry{entry(3, 1, gap)}), l.Sync()))
			lostTo := l.tail.seg.end
			must.OK(t, errors.Join(l.Append(nil, []Entry{entry(4, 1, 100)}), l.Sync()))
			last := make([]byte, l.tail.seg.end-lostTo)
			l.Abandon()

			file, err := o.FS.OpenReadWrite(name)
			must.OK(t, err)
			_, err = file.ReadAt(last, lostTo)
			must.OK(t, errors.Join(err, file.Truncate(lostFrom), file.Preallocate(l.tail.seg.size)))
			_, err = file.WriteAt(last, lostTo)
			must.OK(t, errors.Join(err, file.Close()))

			var corrupt *CorruptError
			if _, _, err = Open(o, firstFloor); !errors.As(err, &corrupt) || corrupt.Offset != lostFrom {
				t.Fatalf("Open returned %v, want corruption at byte %d", err, lostFrom)
			}
		})
	}
}

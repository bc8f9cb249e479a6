package raftlog

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/offline"
)

// createMachineFile creates a state machine file that reflects the entries applied so far.
func createMachineFile(l *Log, text string) (string, error) {
	w, err := l.Files().Create("TESTTEST")
	if err != nil {
		return "", err
	}
	c, err := w.SealTable(8, nil, nil, []byte(text), uint64(l.Applied()))
	if err != nil {
		return "", err
	}
	return c.Name, nil
}

func readMachineFiles(t *testing.T, l *Log) (texts []string) {
	t.Helper()
	for _, name := range l.Files().Names() {
		c, err := l.Files().Content(name, "TESTTEST")
		must.OK(t, err)
		texts = append(texts, string(c.Note))
	}
	return texts
}

// TestMachineFilesInSnapshots checks that a replica that installs a snapshot gets the state machine's files and the
// state they were built from, while the leader creates and removes more files.
func TestMachineFilesInSnapshots(t *testing.T) {
	runCluster(t, quietProfile(3), func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		lagging := w.followers()[0]
		lagging.crash(vfs.ProcessCrash)
		name := ""
		for i := range 20 {
			w.write(t, l, 20, 1000)
			if name != "" {
				must.OK(t, l.Files().Remove(name))
			}
			var err error
			if name, err = createMachineFile(l, fmt.Sprint("file ", i)); err != nil {
				t.Fatal(err)
			}
			if made := l.ckpt().Newest().Index; made < uint64(l.Applied()) {
				t.Fatalf("the file counts, and the newest checkpoint reaches %d of %d", made, l.Applied())
			}
			w.sleep(100 * time.Millisecond)
		}
		if err := l.Compact(l.Applied()); err != nil || l.Status().First < 20 {
			t.Fatalf("compacted to %d: %v", l.Status().First, err)
		}
		lagging.start()
		var follower *Log
		for follower == nil {
			w.sleep(50 * time.Millisecond)
			follower, _ = lagging.running()
		}
		w.agree(t)
		if got := readMachineFiles(t, follower); !slices.Equal(got, []string{"file 19"}) {
			t.Errorf("it has %q", got)
		}
		if _, err := createMachineFile(follower, "its own"); err != nil {
			t.Error(err)
		}
	})
}

// TestMachineFilesInCopies checks that a backup includes the state machine's files, even those deleted during the
// backup, and that Verify and Restore read them.
func TestMachineFilesInCopies(t *testing.T) {
	l, _ := openLone(t, vfs.NewMemory())
	defer closeLog(t, l)
	mustPropose(t, l, set("a", "1"))
	name, err := createMachineFile(l, "some file")
	must.OK(t, err)
	c, err := l.Copy(t.Context())
	must.OK(t, errors.Join(err, l.Files().Remove(name), l.Compact(0)))
	fs := vfs.NewMemory()
	fetch(t, l, c, fs)
	l.ReleaseCopy(c.ID)
	must.OK(t, l.Compact(0))
	if _, err := l.cfg.FS.Size(l.Files().Path(name)); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("the file remains after its last copy finished: %v", err)
	}
	if r, err := offline.Verify(fs, "shard"); err != nil || len(r.Problems) > 0 || r.Files != 1 || r.FileBytes == 0 {
		t.Fatalf("the copy is %+v: %v", r, err)
	}
	files, err := offline.MachineFiles(fs, "shard")
	if err != nil || len(files) != 1 {
		t.Fatalf("%q, %v", files, err)
	}
	config := loneConfig(fs, newListMachine())
	config.Replica, config.Bootstrap = 7, nil
	whole, err := vfs.ReadFile(fs, files[0], 1000)
	must.OK(t, err)
	flipByte(t, fs, files[0], 3)
	if r, err := offline.Verify(fs, "shard"); err != nil || len(r.Problems) != 1 {
		t.Errorf("a corrupt file: %+v, %v", r, err)
	}
	if err := Restore(config, 1); !errors.Is(err, sealed.ErrCorrupt) {
		t.Errorf("a corrupt file is restored: %v", err)
	}
	must.OK(t, errors.Join(vfs.WriteFile(fs, files[0], whole), Restore(config, 1)))
	back, err := Open(config)
	must.OK(t, err)
	defer closeLog(t, back)
	if got := readMachineFiles(t, back); !slices.Equal(got, []string{"some file"}) {
		t.Errorf("restored are %q", got)
	}
}

// TestOfferAfterCorruptCheckpoint checks that if the newest checkpoint is corrupt, the previous one is not offered with
// files built from later entries.
func TestOfferAfterCorruptCheckpoint(t *testing.T) {
	fs := vfs.NewMemory()
	l, _ := openLone(t, fs)
	mustPropose(t, l, set("a", "1"))
	must.OK(t, l.Checkpoint())
	mustPropose(t, l, set("b", "2"))
	if _, err := createMachineFile(l, "made of both"); err != nil {
		t.Fatal(err)
	}
	newest := l.ckpt().Newest().Index
	closeLog(t, l)
	flipByte(t, fs, "shard/1/ckpt/"+checkpoint.ManifestName(newest), 30)
	l, _ = openLone(t, fs)
	defer closeLog(t, l)
	if l.ckpt().Newest().Index >= newest {
		t.Fatal("the corrupt checkpoint is used")
	}
	if _, _, err := l.makeOffer(); err == nil {
		t.Error("a snapshot is offered without the source data of its files")
	}
	if c, err := l.Copy(t.Context()); err != nil || uint64(c.Index) < newest { // Copy writes a checkpoint first
		t.Errorf("a copy: %+v, %v", c, err)
	}
}

// hookedFS calls a function once, before it returns the size of a state machine file.
type hookedFS struct {
	vfs.FS
	before func()
}

func (f *hookedFS) Size(name string) (int64, error) {
	if do := f.before; do != nil && strings.Contains(name, "/files/") {
		f.before = nil
		do()
	}
	return f.FS.Size(name)
}

// TestMachineFilesChangeWhileOffered checks that a copy includes the newest file, because its log may lack data that
// only that file has.
func TestMachineFilesChangeWhileOffered(t *testing.T) {
	fs := &hookedFS{FS: vfs.NewMemory()}
	l, _ := openLone(t, fs)
	defer closeLog(t, l)
	mustPropose(t, l, set("a", "1"))
	old, err := createMachineFile(l, "old")
	must.OK(t, err)
	newest := ""
	fs.before = func() {
		if newest, err = createMachineFile(l, "new"); err == nil {
			err = l.Files().Remove(old)
		}
	}
	c, failed := l.Copy(t.Context())
	must.OK(t, errors.Join(err, failed))
	defer l.ReleaseCopy(c.ID)
	copied := vfs.NewMemory()
	fetch(t, l, c, copied)
	files, err := offline.MachineFiles(copied, "shard")
	if err != nil || len(files) != 1 || path.Base(files[0]) != newest {
		t.Errorf("the copy has %q, want %s; %v", files, newest, err)
	}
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

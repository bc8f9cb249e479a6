package sealed

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

var testUID = [16]byte{1, 2, 3}

func open(fs vfs.FS) (*Dir, error) { return Open(Config{FS: fs, Dir: "files", UID: testUID}) }

const testMagic = "TESTTEST"

// put creates a file with text as its note.
func put(d *Dir, text string) (string, error) {
	w, err := d.Create(testMagic)
	if err != nil {
		return "", err
	}
	c, err := w.SealTable(8, nil, nil, []byte(text), 1)
	if err != nil {
		return "", err
	}
	return c.Name, nil
}

// contents verifies the live files and returns their notes.
func contents(t *testing.T, fs vfs.FS, d *Dir) (all []string) {
	t.Helper()
	for _, name := range d.Names() {
		c, err := d.Content(name, testMagic)
		must.OK(t, errors.Join(err, Check(fs, d.Path(name), testUID)))
		all = append(all, string(c.Note))
	}
	return all
}

// TestPowerLoss fails each operation in turn while writing files and removing the first. Files reported as written must
// be intact, and files reported as removed must stay removed.
func TestPowerLoss(t *testing.T) {
	for trial := range (vfs.Plan{Seed: 1, After: true}).Trials() {
		var have []string
		doubt := "" // the file affected by the failed operation
		d, err := open(trial.FS)
		first := ""
		for i := 0; i < 3 && err == nil; i++ {
			text := fmt.Sprint("file ", i)
			var name string
			if name, err = put(d, text); err != nil {
				doubt = text
				break
			}
			have = append(have, text)
			if i == 0 {
				first = name
			}
		}
		if err == nil {
			if err = d.Remove(first); err != nil {
				doubt = have[0]
			}
			have = have[1:]
		}
		for loss, fs := range trial.Reboots() {
			d, err := open(fs)
			if err != nil {
				t.Fatalf("%s, %s: %v", trial, loss, err)
			}
			got := slices.DeleteFunc(contents(t, fs, d), func(text string) bool { return text == doubt })
			if !slices.Equal(got, have) {
				t.Fatalf("%s, %s: there are %q, want %q", trial, loss, got, have)
			}
			if names, _ := fs.List("files"); len(names) != len(d.Names()) {
				t.Fatalf("%s, %s: %q are left", trial, loss, names)
			}
		}
	}
}

// TestPinned checks that a pinned file is deleted only after release.
func TestPinned(t *testing.T) {
	fs := vfs.NewMemory()
	d, err := open(fs)
	must.OK(t, err)
	a, err := put(d, "a")
	b, err2 := put(d, "b")
	must.OK(t, errors.Join(err, err2))
	names, release := d.Pin()
	if !slices.Equal(names, []string{a, b}) {
		t.Fatalf("pinned are %q", names)
	}
	must.OK(t, d.Remove(a))
	if _, err := fs.Size(d.Path(a)); err != nil || !slices.Equal(d.Names(), []string{b}) {
		t.Fatalf("a pinned file went, or counts still: %v, %q", err, d.Names())
	}
	later, unpin := d.Pin()
	if !slices.Equal(later, []string{b}) {
		t.Errorf("a later Pin returned %q", later)
	}
	release()
	release()
	must.OK(t, d.Sweep())
	if _, err := fs.Size(d.Path(a)); err != nil {
		t.Errorf("it went before the last one had released it: %v", err)
	}
	unpin()
	must.OK(t, d.Sweep())
	if _, err := fs.Size(d.Path(a)); !errors.Is(err, vfs.ErrNotExist) {
		t.Errorf("it is still there: %v", err)
	}
}

// TestCheck checks that flipped bits and renamed files are detected.
func TestCheck(t *testing.T) {
	fs := vfs.NewFault(1)
	d, err := open(fs)
	must.OK(t, err)
	name, err := put(d, "some bytes of a file")
	must.OK(t, err)
	size, _ := fs.Size(d.Path(name))
	for at := range size {
		must.OK(t, fs.FlipBit(d.Path(name), at, uint(at)%8))
		if err := Check(fs, d.Path(name), testUID); !errors.Is(err, ErrCorrupt) {
			t.Errorf("byte %d is corrupt: %v", at, err)
		}
		must.OK(t, fs.FlipBit(d.Path(name), at, uint(at)%8))
	}
	if err := Check(fs, d.Path(name), [16]byte{9}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a file of another log: %v", err)
	}
	other := "files/" + fileName(7, 0)
	must.OK(t, errors.Join(fs.Rename(d.Path(name), other)))
	if err := Check(fs, other, testUID); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a file under another name: %v", err)
	}
}

// TestTable writes files and tables of many sizes and reads them back. For the last file, Reach fails.
func TestTable(t *testing.T) {
	fs := vfs.NewMemory()
	errNoCheckpoint := errors.New("no checkpoint")
	var reached uint64
	d, err := Open(Config{FS: fs, Dir: "files", UID: testUID, Reach: func(entry uint64) error {
		reached = entry
		if entry == 0 {
			return errNoCheckpoint
		}
		return nil
	}})
	must.OK(t, err)
	r := rand.New(rand.NewPCG(1, 1))
	open := d.Handles(2)
	defer open.Close()
	for entry := uint64(5); entry < 6; entry-- {
		w, err := d.Create(testMagic)
		must.OK(t, err)
		body := []byte(testMagic)
		for range r.IntN(40) {
			b := make([]byte, 1+r.IntN(writeBytes/8<<r.IntN(5)))
			b[len(b)/2] = byte(len(body))
			if _, err := w.Write(b); err != nil {
				t.Fatal(err)
			}
			body = append(body, b...)
			if w.Bytes() != int64(len(body)) {
				t.Fatalf("%d bytes were written, it says %d", len(body), w.Bytes())
			}
		}
		rows, note := make([]byte, 8*r.IntN(5000)), make([]byte, r.IntN(9000))
		for i := range rows {
			rows[i] = byte(r.Uint32())
		}
		sum := func(summary, row []byte) { summary[7] += row[7] }
		c, err := w.SealTable(8, rows, sum, note, entry)
		if reached != entry || (entry == 0) != errors.Is(err, errNoCheckpoint) {
			t.Fatalf("sealed at entry %d, requested %d: %v", entry, reached, err)
		}
		if err != nil {
			break
		}
		again, err := d.Content(c.Name, testMagic)
		must.OK(t, errors.Join(err, Check(fs, d.Path(c.Name), testUID)))
		if fmt.Sprint(*again) != fmt.Sprint(*c) {
			t.Errorf("written was %+v, read is %+v", c.Name, again.Name)
		}
		h, err := open.Acquire(t.Context(), again)
		must.OK(t, err)
		got := make([]byte, len(body))
		if err := h.Read(t.Context(), got, 0); err != nil || !slices.Equal(got, body) {
			t.Errorf("the body is another one: %v", err)
		}
		for next := int64(0); next < int64(len(body)); { // sequential reads, reads with gaps, and random reads
			at, n := next, r.Int64N(int64(len(body))/50+2)
			if r.IntN(3) == 0 {
				at = r.Int64N(int64(len(body)))
			} else {
				next += n + r.Int64N(20)
			}
			part := make([]byte, min(n, int64(len(body))-at))
			if err := h.ReadSequential(t.Context(), part, at); err != nil ||
				!slices.Equal(part, body[at:at+int64(len(part))]) {
				t.Fatalf("%d bytes at %d are other ones: %v", len(part), at, err)
			}
		}
		var back []byte
		for page := range c.Pages() {
			b, err := h.Page(t.Context(), page)
			must.OK(t, err)
			want := b[7]
			for i := 0; i < len(b); i += 8 {
				want += b[i+7]
			}
			back = append(back, b...)
			if h.Summary[page*8+7] != want {
				t.Errorf("the summary of page %d has %d, want %d", page, h.Summary[page*8+7], want)
			}
		}
		if !slices.Equal(back, rows) {
			t.Errorf("%d bytes of rows are read, %d were written", len(back), len(rows))
		}
		open.Release(h)
	}
	if names, _ := fs.List("files"); len(names) != 5 {
		t.Errorf("there are %q", names)
	}
	d.Close()
	if _, err := d.Create(testMagic); !errors.Is(err, ErrClosed) {
		t.Errorf("a closed directory takes a file: %v", err)
	}
}

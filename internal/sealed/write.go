package sealed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

const (
	writeBytes = 1 << 20
	// syncBytes is the amount written between syncs. Flushing a gigabyte at once would stall all writers of the log.
	syncBytes = 16 << 20
)

// Writer writes one file sequentially. It is not safe for concurrent use.
type Writer struct {
	dir      *Dir
	magic    string
	number   uint64
	file     vfs.File
	sum      uint32
	buf      []byte
	at       int64 // file offset of buf
	unsynced int64
	err      error
}

// seed returns the initial checksum value for a file.
func seed(uid [16]byte, number uint64) uint32 {
	return crc32c.Sum(uid[:], binary.LittleEndian.AppendUint64(nil, number))
}

// Create starts a file with its owner's magic. SealTable or Abort must follow.
func (d *Dir) Create(magic string) (*Writer, error) {
	d.mu.Lock()
	number, closed := d.next, d.closed
	d.next++
	d.mu.Unlock()
	if closed {
		return nil, ErrClosed
	}
	fs := d.cfg.FS
	if err := errors.Join(fs.MkdirAll(d.cfg.Dir), fs.SyncDir(path.Dir(d.cfg.Dir))); err != nil {
		return nil, err
	}
	w := &Writer{dir: d, magic: magic, number: number, sum: seed(d.cfg.UID, number), buf: []byte(magic)}
	var err error
	if w.file, err = fs.Create(w.temp()); err != nil {
		return nil, err
	}
	return w, nil
}

// Seed returns the initial value for the owner's checksums, so that data from other files fails verification.
func (w *Writer) Seed() uint32 { return seed(w.dir.cfg.UID, w.number) }

func (w *Writer) temp() string { return w.dir.Path(fmt.Sprintf("%016x%s", w.number, tempSuffix)) }

// Number returns the file's number. Later files have greater numbers.
func (w *Writer) Number() uint64 { return w.number }

// Bytes returns the offset of the next byte.
func (w *Writer) Bytes() int64 { return w.at + int64(len(w.buf)) }

// Write appends to the file. Errors are sticky: SealTable also returns them.
func (w *Writer) Write(b []byte) (int, error) {
	if len(w.buf)+len(b) > writeBytes {
		w.flush()
	}
	if len(b) >= writeBytes {
		w.put(b)
	} else {
		w.buf = append(w.buf, b...)
	}
	return len(b), w.err
}

func (w *Writer) flush() {
	w.put(w.buf)
	w.buf = w.buf[:0]
}

func (w *Writer) put(b []byte) {
	if w.err != nil || len(b) == 0 {
		return
	}
	w.sum = crc32c.Update(w.sum, b)
	_, w.err = w.file.WriteAt(b, w.at)
	w.at += int64(len(b))
	w.unsynced += int64(len(b))
	if w.unsynced >= syncBytes && w.err == nil {
		w.unsynced = 0
		w.err = w.file.SyncData()
	}
}

// seal makes the file durable and live. entry is the newest log entry from which it was built. After an error the file
// is removed, except that after a directory sync error it may exist after a restart.
func (w *Writer) seal(entry uint64) (name string, err error) {
	w.flush()
	if w.err == nil {
		w.err = w.file.Sync()
	}
	if w.err = errors.Join(w.err, w.file.Close()); w.err == nil && w.dir.cfg.Reach != nil {
		w.err = w.dir.cfg.Reach(entry)
	}
	if w.err != nil {
		return "", errors.Join(w.err, w.dir.cfg.FS.Remove(w.temp()))
	}
	name = fileName(w.number, w.sum)
	return name, w.dir.publish(w.temp(), name)
}

func (d *Dir) publish(temp, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return errors.Join(ErrClosed, d.cfg.FS.Remove(temp))
	}
	if err := d.cfg.FS.Rename(temp, d.Path(name)); err != nil {
		return errors.Join(err, d.cfg.FS.Remove(temp))
	}
	if err := d.cfg.FS.SyncDir(d.cfg.Dir); err != nil {
		return err
	}
	d.names[name] = true
	return nil
}

// Abort discards the file.
func (w *Writer) Abort() error { return errors.Join(w.file.Close(), w.dir.cfg.FS.Remove(w.temp())) }

// ErrCorrupt means that a file's contents differ from what was written.
var ErrCorrupt = errors.New("file is corrupt")

// Check reads the whole file and verifies it against the checksum in its name.
func Check(fs vfs.FS, file string, uid [16]byte) error {
	number, sum, ok := parseName(path.Base(file))
	if !ok {
		return corruptError(file, "not a sealed file name")
	}
	f, err := fs.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	size, err := f.Size()
	if err != nil {
		return err
	}
	got := seed(uid, number)
	buf := make([]byte, min(size, writeBytes))
	for at := int64(0); at < size; {
		part := buf[:min(int64(len(buf)), size-at)]
		if n, err := f.ReadAt(part, at); n < len(part) {
			return fmt.Errorf("read %s at byte %d: %w", file, at, errors.Join(err, io.ErrUnexpectedEOF))
		}
		got = crc32c.Update(got, part)
		at += int64(len(part))
	}
	if got != sum {
		return corruptError(file, "contents do not match the checksum in the file name")
	}
	return nil
}

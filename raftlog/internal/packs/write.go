package packs

import (
	"errors"
	"fmt"
	"math"
	"path"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

const (
	suffix     = ".pack"
	tempSuffix = ".tmp"
	writeBytes = 1 << 20
)

func fileName(sequence uint64) string { return fmt.Sprintf("%016x%s", sequence, suffix) }

// writer writes one pack. The header is written last.
type writer struct {
	file vfs.File
	head header
	seed uint32
	buf  []byte
	at   int64 // file offset of buf
	rows []row
}

// add adds a command. Commands must be added in segment order.
func (w *writer) add(c *Command) error {
	r := row{
		entry: uint32(c.Index - w.head.First), offset: c.Offset, length: uint32(len(c.Bytes)),
		at: uint32(w.at) + uint32(len(w.buf)),
	}
	if n := len(w.rows); n > 0 && (w.rows[n-1].end() > int64(r.offset) || w.rows[n-1].entry > r.entry) ||
		c.Index < w.head.First || c.Index > w.head.Last || c.Index-w.head.First > math.MaxUint32 {
		return fmt.Errorf("command of entry %d at byte %d is out of order", c.Index, c.Offset)
	}
	if w.at+int64(len(w.buf)+commandBytes+len(c.Bytes)) > math.MaxUint32 {
		return ErrTooLarge
	}
	w.rows = append(w.rows, r)
	w.buf = append(append(w.buf, c.encode(w.seed)...), c.Bytes...)
	if len(w.buf) < writeBytes {
		return nil
	}
	return w.flush()
}

func (w *writer) flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	_, err := w.file.WriteAt(w.buf, w.at)
	w.at += int64(len(w.buf))
	w.buf = w.buf[:0]
	return err
}

// finish writes the table and the header, and makes the file durable.
func (w *writer) finish() error {
	if err := w.flush(); err != nil {
		return err
	}
	w.head.table, w.head.Commands = w.at, uint64(len(w.rows))
	var firsts []byte
	for number := int64(0); len(w.rows) > 0; number++ {
		page := make([]byte, pageBytes)
		n := min(len(w.rows), pageRows)
		for i := range w.rows[:n] {
			w.rows[i].put(page[i*rowBytes:])
		}
		sealPage(w.seed, number, page)
		firsts = append(firsts, page[:firstBytes]...)
		w.rows = w.rows[n:]
		w.buf = append(w.buf, page...)
		if len(w.buf) >= writeBytes {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	w.buf = le.AppendUint32(append(w.buf, firsts...), crc32c.Update(w.seed, firsts))
	if err := w.flush(); err != nil {
		return err
	}
	if _, err := w.file.WriteAt(w.head.encode(), 0); err != nil {
		return err
	}
	return w.file.Sync()
}

// Write writes a segment's pack from the commands that fill adds, replacing any existing pack. publish is called before
// the new pack takes effect; it can make durable the state on which the choice of commands depends. An error leaves
// everything unchanged, except that after a directory error either the old or the new pack exists.
func (s *Set) Write(info Info, fill func(add func(*Command) error) error, publish func() error) error {
	if s.pinned() {
		return ErrPinned
	}
	if err := errors.Join(s.fs.MkdirAll(s.dir), s.fs.SyncDir(path.Dir(s.dir))); err != nil {
		return err
	}
	name := path.Join(s.dir, fileName(info.Sequence))
	file, err := s.fs.Create(name + tempSuffix)
	if err != nil {
		return err
	}
	w := writer{file: file, head: header{Info: info, uid: s.uid}, at: headerBytes}
	w.seed = w.head.seed()
	if err = fill(w.add); err == nil {
		err = w.finish()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = publish()
	}
	if err != nil {
		return errors.Join(err, s.fs.Remove(name+tempSuffix))
	}
	w.head.Bytes, w.head.Kept = w.head.size(), w.head.table-headerBytes-commandBytes*int64(w.head.Commands)
	return s.put(w.head.Info, func() error {
		if err := s.fs.Rename(name+tempSuffix, name); err != nil {
			return err
		}
		return s.fs.SyncDir(s.dir)
	})
}

package checkpoint

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"path"
	"slices"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

// A run consists of the magic and records in ascending key order: uvarint key length, uvarint value length + 1 (0 for a
// tombstone), key, value. The manifest holds the run's size, record count and CRC-32C.
const (
	runMagic    = "DLRUN001"
	maxKeyBytes = 1 << 16
	maxValue    = 64 << 20
	runBuffer   = 64 << 10
	syncEvery   = 8 << 20 // smooths disk write-back while a large run is written
)

// runWriter writes one run file.
type runWriter struct {
	f       vfs.File
	name    string
	buf     []byte
	at      int64
	synced  int64
	sum     hash.Hash32
	records uint64
}

func (s *Store) newRun(index uint64) (*runWriter, error) {
	name := s.runName(index)
	f, err := s.fs.Create(path.Join(s.dir, name))
	if err != nil {
		return nil, err
	}
	w := &runWriter{f: f, name: name, sum: crc32c.New()}
	w.buf = append(make([]byte, 0, runBuffer+maxKeyBytes), runMagic...)
	return w, nil
}

func (w *runWriter) add(key, value []byte) error {
	if len(key) > maxKeyBytes || len(value) > maxValue {
		return fmt.Errorf("record too large: %d key bytes and %d value bytes", len(key), len(value))
	}
	w.buf = binary.AppendUvarint(w.buf, uint64(len(key)))
	if value == nil {
		w.buf = append(w.buf, 0)
	} else {
		w.buf = binary.AppendUvarint(w.buf, uint64(len(value))+1)
	}
	w.buf = append(w.buf, key...)
	w.buf = append(w.buf, value...)
	w.records++
	if len(w.buf) >= runBuffer {
		return w.flush()
	}
	return nil
}

func (w *runWriter) flush() error {
	w.sum.Write(w.buf)
	n, err := w.f.WriteAt(w.buf, w.at)
	w.at += int64(n)
	w.buf = w.buf[:0]
	if err == nil && w.at-w.synced >= syncEvery {
		w.synced = w.at
		err = w.f.SyncData()
	}
	return err
}

func (w *runWriter) finish() (runInfo, error) {
	err := w.flush()
	if err == nil {
		err = w.f.Sync()
	}
	err = errors.Join(err, w.f.Close())
	return runInfo{name: w.name, bytes: w.at, records: w.records, crc: w.sum.Sum32()}, err
}

func (w *runWriter) abandon(err error) error { return errors.Join(err, w.f.Close()) }

// Records yields every live record in key order. A corrupt run causes an error that wraps ErrCorrupt, possibly only
// after the last record; see Verify.
func (p *Snapshot) Records(yield func(key, value []byte) error) error {
	return p.store.merge(p.runs,
		skipTombstones(func(key, value []byte) error { return yield(bytes.Clone(key), bytes.Clone(value)) }))
}

// skipTombstones passes on all records except tombstones.
func skipTombstones(yield Emit) Emit {
	return func(key, value []byte) error {
		if value == nil {
			return nil
		}
		return yield(key, value)
	}
}

// merge yields the records of runs, including tombstones; for equal keys, the later run wins. Key and value are valid
// until yield returns.
func (s *Store) merge(runs []runInfo, yield Emit) error {
	cursors := make([]*cursor, 0, len(runs))
	defer func() {
		for _, c := range cursors {
			c.f.Close()
		}
	}()
	for _, r := range runs {
		c, err := s.openCursor(r)
		if err != nil {
			return err
		}
		cursors = append(cursors, c)
		if err := c.next(); err != nil {
			return err
		}
	}
	for {
		least, second := smallestTwo(cursors)
		if least == nil {
			return nil
		}
		if second != nil && bytes.Equal(least.key, second.key) {
			if err := second.next(); err != nil {
				return err
			}
			continue
		}
		for more := true; more; more = !least.done && (second == nil || bytes.Compare(least.key, second.key) < 0) {
			if err := yield(least.key, least.value); err != nil {
				return err
			}
			if err := least.next(); err != nil {
				return err
			}
		}
	}
}

// smallestTwo returns the two cursors with the smallest keys; either may be nil. For equal keys, the later run comes
// first.
func smallestTwo(cursors []*cursor) (least, second *cursor) {
	for _, c := range cursors {
		switch {
		case c.done:
		case least == nil || bytes.Compare(c.key, least.key) <= 0:
			least, second = c, least
		case second == nil || bytes.Compare(c.key, second.key) <= 0:
			second = c
		}
	}
	return least, second
}

// cursor reads and verifies a run from start to end.
type cursor struct {
	info       runInfo
	f          vfs.File
	r          *bufio.Reader
	sum        hash.Hash32
	remaining  uint64
	key, value []byte // valid until the next record is read
	memory     []byte // for a record that is not contiguous in the reader's buffer
	done       bool
}

func (s *Store) openCursor(info runInfo) (*cursor, error) {
	f, err := s.fs.Open(path.Join(s.dir, info.name))
	if err != nil {
		return nil, err
	}
	c := &cursor{info: info, f: f, sum: crc32c.New(), remaining: info.records}
	c.r = bufio.NewReaderSize(io.TeeReader(io.NewSectionReader(f, 0, info.bytes), c.sum), runBuffer)
	magic := make([]byte, len(runMagic))
	if _, err := io.ReadFull(c.r, magic); err != nil || string(magic) != runMagic {
		f.Close()
		return nil, c.corruptError("has no run header")
	}
	return c, nil
}

func (c *cursor) corruptError(reason string) error {
	return fmt.Errorf("run %s %s: %w", c.info.name, reason, ErrCorrupt)
}

func (c *cursor) next() error {
	if c.remaining == 0 {
		c.done = true
		if _, err := c.r.ReadByte(); err != io.EOF {
			return c.corruptError("has trailing bytes")
		}
		if c.sum.Sum32() != c.info.crc {
			return c.corruptError("has a checksum mismatch")
		}
		return nil
	}
	c.remaining--
	head, err := c.r.Peek(2 * binary.MaxVarintLen64) // shorter at the end of the run
	keyLen, n := binary.Uvarint(head)
	valueLen, m := binary.Uvarint(head[max(n, 0):])
	if n <= 0 || m <= 0 || keyLen > maxKeyBytes || valueLen > maxValue+1 || err != nil && err != io.EOF {
		return c.corruptError("has an invalid record header")
	}
	if int64(valueLen) > c.info.bytes {
		return c.corruptError("has a value length that exceeds the file size")
	}
	whole, err := c.read(n + m + int(keyLen+max(valueLen, 1)-1))
	if err != nil {
		return c.corruptError("ends in a truncated record")
	}
	c.key, c.value = whole[n+m:][:keyLen], nil
	if valueLen > 0 {
		c.value = whole[n+m:][keyLen:]
	}
	return nil
}

// read returns the next size bytes, which are valid until the next read.
func (c *cursor) read(size int) ([]byte, error) {
	if size > c.r.Buffered() {
		c.memory = slices.Grow(c.memory[:0], size)[:size]
		_, err := io.ReadFull(c.r, c.memory)
		return c.memory, err
	}
	b, _ := c.r.Peek(size)
	_, err := c.r.Discard(size)
	return b, err
}

// Verify reads the whole checkpoint and reports corruption, so that Records can then be trusted.
func (p *Snapshot) Verify() error {
	return p.store.merge(p.runs, func([]byte, []byte) error { return nil })
}

// checkRun verifies a whole run.
func (s *Store) checkRun(info runInfo) error {
	return s.merge([]runInfo{info}, func([]byte, []byte) error { return nil })
}

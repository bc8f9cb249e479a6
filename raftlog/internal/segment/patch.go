package segment

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/vfs"
)

// A patch restores the bytes that were originally written, so it needs no coordination with readers, and a crash in the
// middle leaves the frame no worse than it was. Entry payloads are identical on all replicas and are fetched from a
// peer. Headers and internal frames are local, and can be corrected only from their checksums.

// Source fetches the payload of an entry from another replica. It must have this length and this CRC-32C.
type Source func(index, term uint64, length, crc uint32) ([]byte, error)

// ErrUnpatchable means that corruption cannot be repaired in place.
var ErrUnpatchable = errors.New("corruption cannot be repaired in place")

// Patch repairs the segment header or the frame that c names, in a log that is not open.
func Patch(fs vfs.FS, uid [16]byte, c *CorruptError, source Source) error {
	original, changed, err := restoreAt(fs, uid, c, source)
	if err == nil && !changed {
		err = ErrUnpatchable
	}
	if err != nil {
		return err
	}
	return overwrite(fs, c.File, c.Offset, original)
}

// Patch repairs the segment header or the frame that c names. It writes even if the bytes read as intact, because the
// page cache may hide corruption on the device.
func (l *Log) Patch(c *CorruptError, source Source) error {
	s, _ := l.byName(path.Base(c.File))
	if s == nil {
		return ErrCompacted
	}
	pinned, err := l.Pin(s.head.sequence) // otherwise the file could be recycled before the write
	if err != nil {
		return err
	}
	defer pinned.Release()
	original, _, err := restoreAt(l.o.FS, l.o.UID, c, source)
	if err != nil {
		return err
	}
	if !pinned.Info().Closed {
		// Direct writes allow no concurrent writer, and the ring may hold a copy of the corrupt block.
		l.writeMu.Lock()
		defer l.writeMu.Unlock()
		if l.direct.on() {
			l.direct.stop()
			l.worker.zeroFill.hold(false)
		}
		// A failed sync is reported once, and may concern appended frames.
		l.syncMu.Lock()
		defer l.syncMu.Unlock()
		if err := overwrite(l.o.FS, c.File, c.Offset, original); err != nil {
			return l.fail(err)
		}
		return nil
	}
	return overwrite(l.o.FS, c.File, c.Offset, original)
}

func overwrite(fs vfs.FS, name string, off int64, b []byte) error {
	file, err := fs.OpenReadWrite(name)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(b, off); err == nil {
		err = file.SyncData()
	}
	return errors.Join(err, file.Close())
}

// restoreAt returns the correct bytes for the position of c, and whether they differ from the file's.
func restoreAt(fs vfs.FS, uid [16]byte, c *CorruptError, source Source) (original []byte, changed bool, err error) {
	_, sequence, ok := parseName(path.Base(c.File))
	if !ok {
		return nil, false, ErrUnpatchable
	}
	file, err := fs.Open(c.File)
	if err != nil {
		return nil, false, err
	}
	defer file.Close()
	if c.Offset == 0 {
		return restoreHeader(file)
	}
	return restoreFrame(file, c.Offset, frameSeed(uid, sequence), source)
}

func readExactly(file vfs.File, off int64, length int) ([]byte, error) {
	b := make([]byte, length)
	if n, err := file.ReadAt(b, off); n < length {
		return nil, errors.Join(ErrUnpatchable, err)
	}
	return b, nil
}

func restoreHeader(file vfs.File) (original []byte, changed bool, err error) {
	found, err := readExactly(file, 0, headerBytes)
	if err != nil {
		return nil, false, err
	}
	const fieldBytes = 136 + maxBootID // zeros follow, up to the checksum
	b := slices.Clone(found)
	clear(b[fieldBytes : headerBytes-4])
	valid := func() bool { return crc32c.Sum(b[:headerBytes-4]) == le.Uint32(b[headerBytes-4:]) }
	if !correctByte(b[headerBytes-4:], valid) && !correctByte(b[:fieldBytes], valid) {
		return nil, false, fmt.Errorf("%w: more than one byte of the segment header is wrong", ErrUnpatchable)
	}
	return b, !bytes.Equal(b, found), nil
}

func restoreFrame(file vfs.File, off int64, seed uint32, source Source) (original []byte, changed bool, err error) {
	found, err := readExactly(file, off, frameBytes)
	if err != nil {
		return nil, false, err
	}
	head := slices.Clone(found)
	if !correctByte(head, func() bool { _, whole := decodeFrame(head, seed); return whole }) {
		return nil, false, fmt.Errorf("%w: more than one byte of the frame header is wrong", ErrUnpatchable)
	}
	f, _ := decodeFrame(head, seed)
	payload, err := readExactly(file, off+frameBytes, int(f.length))
	if err != nil {
		return nil, false, err
	}
	valid := func() bool { return len(payload) == int(f.length) && crc32c.Sum(payload) == f.check }
	changed = !bytes.Equal(head, found) || !valid()
	switch {
	case valid():
	case f.isEntry():
		if payload, err = source(f.index, f.term, f.length, f.check); err != nil {
			return nil, false, err
		}
	case f.knownType():
		correctByte(payload, valid)
	}
	if !valid() {
		return nil, false, ErrUnpatchable
	}
	return append(head, payload...), changed, nil
}

// correctByte changes at most one byte of b so that valid returns true, and reports whether it succeeded. It is safe
// only for short fields: the chance that a wrong correction matches a 32-bit checksum grows with the length.
func correctByte(b []byte, valid func() bool) bool {
	if valid() {
		return true
	}
	for i := range b {
		for range 255 {
			b[i]++
			if valid() {
				return true
			}
		}
		b[i]++
	}
	return false
}

// FindPayload searches a closed log for the payload of an entry, skipping other corrupt payloads. It returns
// ErrUnavailable if no intact copy is found.
func FindPayload(fs vfs.FS, dir string, uid [16]byte, index, term uint64) ([]byte, error) {
	l, err := list(fs, dir)
	if err != nil {
		return nil, err
	}
	for _, n := range slices.Backward(l.segments) {
		if n.first <= index {
			return findPayloadIn(fs, path.Join(dir, n.name+logSuffix), frameSeed(uid, n.sequence), index, term)
		}
	}
	return nil, ErrUnavailable
}

func findPayloadIn(fs vfs.FS, name string, seed uint32, index, term uint64) ([]byte, error) {
	file, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	scan := scanner{file: file, size: size}
	for off := int64(headerBytes); ; {
		head, err := scan.bytes(off, frameBytes)
		if head == nil {
			return nil, errors.Join(ErrUnavailable, err)
		}
		f, whole := decodeFrame(head, seed)
		if !whole {
			off += frameAlign
			continue
		}
		if f.isEntry() && f.index == index && f.term == term {
			payload, err := scan.bytes(off+frameBytes, int(f.length))
			if err != nil || crc32c.Sum(payload) != f.check {
				return nil, errors.Join(ErrUnavailable, err)
			}
			return payload, nil
		}
		off += frameSpan(int(f.length))
	}
}

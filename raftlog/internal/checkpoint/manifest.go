package checkpoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/fields"
	"github.com/duolog/duolog/internal/vfs"
)

// A manifest consists of the magic, the fields of Meta, the runs, and a CRC-32C of all of these. See
// docs/format/checkpoint.md.
const (
	manifestMagic  = "DLCKPT01"
	manifestSuffix = ".ckpt"
	runSuffix      = ".run"
	tempSuffix     = ".tmp"
	maxManifest    = 1 << 20
)

// runInfo is a run's entry in a manifest.
type runInfo struct {
	name    string
	bytes   int64
	records uint64
	crc     uint32 // checksum of the whole file
}

// ManifestName is the name of a checkpoint's manifest.
func ManifestName(index uint64) string { return fmt.Sprintf("%020d%s", index, manifestSuffix) }

// trackSerial keeps run names unique across restarts. A run is named by its checkpoint's index and a serial number.
func (s *Store) trackSerial(name string) {
	base, ok := strings.CutSuffix(strings.TrimSuffix(name, tempSuffix), runSuffix)
	if !ok {
		return
	}
	if _, serial, ok := strings.Cut(base, "-"); ok {
		if n, err := strconv.ParseUint(serial, 10, 64); err == nil && n > s.serial {
			s.serial = n
		}
	}
}

func (s *Store) runName(index uint64) string {
	s.serial++
	return fmt.Sprintf("%020d-%d%s", index, s.serial, runSuffix)
}

func encodeManifest(m Meta, runs []runInfo) []byte {
	le := binary.LittleEndian
	b := []byte(manifestMagic)
	b = append(b, m.UID[:]...)
	for _, v := range []uint64{m.Replica, m.Index, m.Term, uint64(m.Time), m.Hash, m.Top} {
		b = le.AppendUint64(b, v)
	}
	b = append(b, 0)
	if m.Installed {
		b[len(b)-1] = 1
	}
	b = le.AppendUint32(b, uint32(len(m.Members)))
	b = append(b, m.Members...)
	b = le.AppendUint32(b, uint32(len(runs)))
	for _, r := range runs {
		b = append(b, byte(len(r.name)))
		b = append(b, r.name...)
		b = le.AppendUint64(b, uint64(r.bytes))
		b = le.AppendUint64(b, r.records)
		b = le.AppendUint32(b, r.crc)
	}
	return le.AppendUint32(b, crc32c.Sum(b))
}

func decodeManifest(b []byte) (m Meta, runs []runInfo, err error) {
	if len(b) < len(manifestMagic)+4 || string(b[:len(manifestMagic)]) != manifestMagic {
		return m, nil, fmt.Errorf("not a manifest: %w", ErrCorrupt)
	}
	body, sum := b[:len(b)-4], binary.LittleEndian.Uint32(b[len(b)-4:])
	if crc32c.Sum(body) != sum {
		return m, nil, fmt.Errorf("manifest checksum mismatch: %w", ErrCorrupt)
	}
	r := fields.Reader{Rest: body[len(manifestMagic):]}
	copy(m.UID[:], r.Bytes(16))
	m.Replica = r.U64()
	m.Index = r.U64()
	m.Term = r.U64()
	m.Time = int64(r.U64())
	m.Hash = r.U64()
	m.Top = r.U64()
	m.Installed = r.U8() != 0
	m.Members = append([]byte(nil), r.Bytes(int(r.U32()))...)
	for n := r.U32(); n > 0 && !r.Failed; n-- {
		name := string(r.Bytes(int(r.U8())))
		runs = append(runs, runInfo{name: name, bytes: int64(r.U64()), records: r.U64(), crc: r.U32()})
		if name != path.Base(name) {
			r.Failed = true
		}
	}
	if !r.Done() {
		return m, nil, fmt.Errorf("malformed manifest: %w", ErrCorrupt)
	}
	return m, runs, nil
}

// load reads one manifest and checks that its runs exist with the right size. Their contents are verified when they are
// read.
func (s *Store) load(name string) (*Snapshot, error) {
	full := path.Join(s.dir, name)
	b, err := vfs.ReadFile(s.fs, full, maxManifest)
	if errors.Is(err, vfs.ErrTooLarge) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if err != nil {
		return nil, err
	}
	m, runs, err := decodeManifest(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", full, err)
	}
	if ManifestName(m.Index) != name {
		return nil, fmt.Errorf("%s: unexpected index %d: %w", full, m.Index, ErrCorrupt)
	}
	for _, r := range runs {
		size, err := s.fs.Size(path.Join(s.dir, r.name))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", full, err)
		}
		if size != r.bytes {
			return nil, fmt.Errorf("%s: run %s has %d bytes, expected %d: %w", full, r.name, size, r.bytes, ErrCorrupt)
		}
	}
	return &Snapshot{Meta: m, store: s, runs: runs}, nil
}

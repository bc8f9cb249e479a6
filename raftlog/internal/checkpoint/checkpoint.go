// Package checkpoint stores a state machine's state as key/value records.
//
// A checkpoint is a manifest that lists runs. A run is an immutable file of records in key order. A record in a later
// run supersedes one in an earlier run, and a record without a value is a tombstone. Writing a checkpoint adds one run
// with the changes, and periodically merges several runs into one (merge.go). A manifest is published by renaming it
// into place after all of its runs are synced. The newest two checkpoints are kept, so that a corrupt one has a
// fallback.
//
//	s, err := checkpoint.Open(fs, "shard-1/ckpt")
//	newest := s.Newest()                       // nil for a new directory
//	err = newest.Records(func(k, v []byte) error { … })
//	err = s.Write(checkpoint.Meta{Index: 900, Term: 3}, func(emit checkpoint.Emit) error { … })
//
// The package does not decide when to write, and does not access the log.
package checkpoint

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/internal/vfs"
)

// ErrCorrupt means that a file's checksum or structure is invalid.
var ErrCorrupt = errors.New("checkpoint file is corrupt")

// Meta is a checkpoint's metadata.
type Meta struct {
	UID     [16]byte // log id
	Replica uint64
	Index   uint64 // the last entry that the state contains
	Term    uint64 // term of that entry
	Time    int64  // log time at that entry, ms
	Hash    uint64 // state hash
	Members []byte // the membership at that entry, opaque here
	Top     uint64 // highest replica id that was ever a member
	// Installed means that the checkpoint came from another replica, so the local log may still predate it.
	Installed bool
}

// Emit receives one record; a nil value deletes the key.
type Emit func(key, value []byte) error

// File is one file that a checkpoint needs.
type File struct {
	Name  string
	Bytes int64
}

// Snapshot is one published checkpoint.
type Snapshot struct {
	Meta
	store *Store
	runs  []runInfo // oldest first
}

// Store is a directory of checkpoints. Write and Adopt must not run concurrently; the other methods may be called at
// any time.
type Store struct {
	fs  vfs.FS
	dir string

	added int64 // total bytes of the runs that Write has added after the first

	mu     sync.Mutex
	kept   []*Snapshot // at most two, newest first
	pinned map[string]int
	serial uint64
	// corrupt lists the errors of the manifests that Open skipped.
	corrupt []error
}

// Mode modifies the behaviour of Open.
type Mode int

// KeepAll keeps files that no manifest references, for Adopt.
const KeepAll Mode = 1

// Open reads the manifests in dir, creating it if needed, and removes files that no manifest references.
func Open(fs vfs.FS, dir string, mode ...Mode) (*Store, error) {
	if err := fs.MkdirAll(dir); err != nil {
		return nil, err
	}
	s := &Store{fs: fs, dir: dir, pinned: map[string]int{}}
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	slices.Reverse(names) // newest first: names are zero-padded indexes
	for _, name := range names {
		if !strings.HasSuffix(name, manifestSuffix) {
			s.trackSerial(name)
			continue
		}
		snap, err := s.load(name)
		if err != nil {
			s.corrupt = append(s.corrupt, err)
			continue
		}
		if len(s.kept) < 2 {
			s.kept = append(s.kept, snap)
		}
	}
	if len(s.corrupt) == 0 && len(mode) == 0 {
		s.sweep(names)
	}
	return s, nil
}

// Corruptions returns the errors of the manifests that Open skipped. If there are any, Open removes no files.
func (s *Store) Corruptions() []error { return s.corrupt }

// Newest returns the newest checkpoint, nil if there is none.
func (s *Store) Newest() *Snapshot { return s.at(0) }

// Older returns the previous checkpoint, or nil.
func (s *Store) Older() *Snapshot { return s.at(1) }

func (s *Store) at(i int) *Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i < len(s.kept) {
		return s.kept[i]
	}
	return nil
}

// DropNewest discards a newest checkpoint whose runs are corrupt. The previous checkpoint becomes the newest.
func (s *Store) DropNewest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.kept) > 0 {
		s.kept = s.kept[1:]
	}
}

// DropOlder removes the checkpoint before the newest one. It must not run concurrently with Write.
func (s *Store) DropOlder() error {
	s.mu.Lock()
	s.kept = s.kept[:min(len(s.kept), 1)]
	s.mu.Unlock()
	return errors.Join(s.sweepDir(), s.fs.SyncDir(s.dir))
}

// Write publishes a checkpoint. records emits the changes since the newest checkpoint, each key at most once. After
// vfs.ErrNoSpace the files of the attempt are removed, and Write may be called again.
func (s *Store) Write(m Meta, records func(Emit) error) error {
	err := s.write(m, records)
	if errors.Is(err, vfs.ErrNoSpace) {
		return errors.Join(err, s.sweepDir())
	}
	return err
}

func (s *Store) write(m Meta, records func(Emit) error) error {
	var base []runInfo
	if n := s.Newest(); n != nil {
		if m.Index < n.Index {
			return fmt.Errorf("checkpoint at %d is older than the newest at %d", m.Index, n.Index)
		}
		base = n.runs
	}
	delta, err := s.writeDelta(m.Index, records)
	if err != nil {
		return err
	}
	runs := slices.Clone(base)
	if delta.records > 0 {
		runs = append(runs, delta)
	}
	if len(base) > 0 {
		s.added += delta.bytes
	}
	if runs, err = s.compactRuns(m.Index, runs); err != nil {
		return err
	}
	return s.publish(m, runs)
}

// publish writes the manifest and makes it the newest.
func (s *Store) publish(m Meta, runs []runInfo) error {
	body := encodeManifest(m, runs)
	name := ManifestName(m.Index)
	if err := vfs.ReplaceFile(s.fs, path.Join(s.dir, name), body); err != nil {
		return err
	}
	snap := &Snapshot{Meta: m, store: s, runs: runs}
	s.mu.Lock()
	if len(s.kept) > 0 && s.kept[0].Index == m.Index {
		s.kept = s.kept[1:]
	}
	s.kept = append([]*Snapshot{snap}, s.kept...)
	if len(s.kept) > 2 {
		s.kept = s.kept[:2]
	}
	s.mu.Unlock()
	return s.sweepDir()
}

func (s *Store) sweepDir() error {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return err
	}
	s.sweep(names)
	return nil
}

// Adopt publishes another replica's checkpoint, whose files were copied into this directory; manifest is its encoded
// manifest. Meta.Replica is set to replica. Older checkpoints are dropped.
func (s *Store) Adopt(manifest []byte, replica uint64) (*Snapshot, error) {
	return s.AdoptAs(manifest, func(m *Meta) { m.Replica = replica })
}

// AdoptAs is like Adopt, but lets alter change any of the checkpoint's metadata.
func (s *Store) AdoptAs(manifest []byte, alter func(*Meta)) (*Snapshot, error) {
	m, runs, err := decodeManifest(manifest)
	if err != nil {
		return nil, err
	}
	for _, r := range runs {
		if err := s.checkRun(r); err != nil {
			return nil, err
		}
	}
	alter(&m)
	m.Installed = true
	s.mu.Lock()
	s.kept = nil
	s.mu.Unlock()
	if err := s.publish(m, runs); err != nil {
		return nil, err
	}
	return s.Newest(), nil
}

// Manifest returns the encoded manifest for Adopt, and the files that it references.
func (p *Snapshot) Manifest() ([]byte, []File) {
	files := make([]File, 0, len(p.runs))
	for _, r := range p.runs {
		files = append(files, File{Name: r.name, Bytes: r.bytes})
	}
	return encodeManifest(p.Meta, p.runs), files
}

// Pin keeps the checkpoint's files until release is called.
func (p *Snapshot) Pin() (release func()) {
	s := p.store
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range p.runs {
		s.pinned[r.name]++
	}
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, r := range p.runs {
			s.pinned[r.name]--
			if s.pinned[r.name] == 0 {
				delete(s.pinned, r.name)
			}
		}
	})
}

// Dir returns the store's directory.
func (s *Store) Dir() string { return s.dir }

// sweep removes files that no kept or pinned checkpoint references. A failure only wastes space.
func (s *Store) sweep(names []string) {
	s.mu.Lock()
	used := map[string]bool{}
	for _, p := range s.kept {
		used[ManifestName(p.Index)] = true
		for _, r := range p.runs {
			used[r.name] = true
		}
	}
	for name := range s.pinned {
		used[name] = true
	}
	s.mu.Unlock()
	for _, name := range names {
		if !used[name] {
			_ = s.fs.Remove(path.Join(s.dir, name))
		}
	}
}

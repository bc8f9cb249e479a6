// Package integrity keeps the list of corrupt files of all logs of a node. The logs record and resolve them, and the
// node reports them.
package integrity

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/duolog/duolog/internal/sealed"
	"github.com/duolog/duolog/raftlog/internal/checkpoint"
	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/packs"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// Corruption is a file that failed verification and is not repaired yet.
type Corruption struct {
	Dir  string // the replica's directory
	File string // equals Dir if the replica cannot be opened and the error names no file
	Err  error  // names the position
	// Unreplicated means that no other replica exists, so only an operator can repair the file.
	Unreplicated bool
	Log          entry.UID
}

// Tracker tracks the corrupt files of all logs of a node, also while a log is closed for its repair. The zero value
// is ready for use.
type Tracker struct {
	// OfflineRepair is the command that errors recommend for a log without other replicas.
	OfflineRepair string
	// InjectedNoRepair disables repair. Only the simulation sets it, to show that it detects the consequences.
	InjectedNoRepair bool

	mu       sync.Mutex
	files    map[string]Corruption // guarded by mu
	detected atomic.Int64
	repaired atomic.Int64
}

// Corruptions lists the corrupt files, sorted by name.
func (t *Tracker) Corruptions() []Corruption {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.SortedFunc(maps.Values(t.files), func(a, b Corruption) int { return cmp.Compare(a.File, b.File) })
}

// Of lists the corrupt files of the replica in dir.
func (t *Tracker) Of(dir string) []Corruption {
	return slices.DeleteFunc(t.Corruptions(), func(c Corruption) bool { return c.Dir != dir })
}

// Counts returns how many files were found corrupt, and how many of them were repaired, replaced or deleted since.
func (t *Tracker) Counts() (detected, repaired int64) {
	return t.detected.Load(), t.repaired.Load()
}

// Forget resolves all corruption of the replica in dir, whose files were replaced or deleted.
func (t *Tracker) Forget(dir string) {
	for _, c := range t.Of(dir) {
		t.Resolve(c.File)
	}
}

// RecordUnreplicated records that the only replica of a log cannot be opened, and returns cause with the advice of
// Advise.
func (t *Tracker) RecordUnreplicated(uid entry.UID, dir string, cause error) error {
	err := t.Advise(cause)
	t.Record(Corruption{Dir: dir, File: dir, Err: err, Unreplicated: true, Log: uid})
	return err
}

// Record adds or updates a file, and reports whether it is new.
func (t *Tracker) Record(c Corruption) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.files == nil {
		t.files = map[string]Corruption{}
	}
	_, known := t.files[c.File]
	t.files[c.File] = c
	if !known {
		t.detected.Add(1)
	}
	return !known
}

// Resolve removes a file, and reports whether it was known as corrupt.
func (t *Tracker) Resolve(file string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, known := t.files[file]
	delete(t.files, file)
	if known {
		t.repaired.Add(1)
	}
	return known
}

// Recovered counts corrupt files that were skipped without data loss.
func (t *Tracker) Recovered(files int) {
	t.detected.Add(int64(files))
	t.repaired.Add(int64(files))
}

// Known reports whether a file, named relative to a generation of the replica in dir, is recorded as corrupt.
func (t *Tracker) Known(dir, name string) bool {
	return slices.ContainsFunc(t.Of(dir), func(c Corruption) bool { return strings.HasSuffix(c.File, "/"+name) })
}

// Advise adds the offline repair command to a corruption error of a log without other replicas.
func (t *Tracker) Advise(err error) error {
	if !IsCorrupt(err) || t.OfflineRepair == "" || strings.Contains(err.Error(), t.OfflineRepair) {
		return err
	}
	return fmt.Errorf("%w; no other replica exists: stop the node and run `%s`", err, t.OfflineRepair)
}

// IsCorrupt reports whether err means that a segment, pack, checkpoint or sealed file is corrupt.
func IsCorrupt(err error) bool {
	return errors.Is(err, segment.ErrCorrupt) || errors.Is(err, packs.ErrCorrupt) ||
		errors.Is(err, sealed.ErrCorrupt) || errors.Is(err, checkpoint.ErrCorrupt)
}

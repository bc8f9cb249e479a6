package raftlog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Corruption is a file that failed verification and is not repaired yet.
type Corruption struct {
	Dir  string // the replica's directory
	File string // equals Dir if the replica cannot be opened and the error names no file
	Err  error  // names the position
	// Unreplicated means that no other replica exists, so only an operator can repair the file.
	Unreplicated bool

	log UID
}

// Integrity tracks the corrupt files of all logs of a node, also while a log is closed for its repair. The zero value
// is ready for use.
type Integrity struct {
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
func (in *Integrity) Corruptions() []Corruption {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.SortedFunc(maps.Values(in.files), func(a, b Corruption) int { return cmp.Compare(a.File, b.File) })
}

// Of lists the corrupt files of the replica in dir.
func (in *Integrity) Of(dir string) []Corruption {
	return slices.DeleteFunc(in.Corruptions(), func(c Corruption) bool { return c.Dir != dir })
}

// Counts returns how many files were found corrupt, and how many of them were repaired, replaced or deleted since.
func (in *Integrity) Counts() (detected, repaired int64) {
	return in.detected.Load(), in.repaired.Load()
}

// Forget resolves all corruption of the replica in dir, whose files were replaced or deleted.
func (in *Integrity) Forget(dir string) {
	for _, c := range in.Of(dir) {
		in.resolve(c.File)
	}
}

// RecordUnreplicated records that the only replica of a log cannot be opened, and returns cause with the advice of
// Advise.
func (in *Integrity) RecordUnreplicated(uid UID, dir string, cause error) error {
	err := in.Advise(cause)
	in.record(Corruption{Dir: dir, File: dir, Err: err, Unreplicated: true, log: uid})
	return err
}

// record adds or updates a file, and reports whether it is new.
func (in *Integrity) record(c Corruption) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.files == nil {
		in.files = map[string]Corruption{}
	}
	_, known := in.files[c.File]
	in.files[c.File] = c
	if !known {
		in.detected.Add(1)
	}
	return !known
}

// resolve removes a file, and reports whether it was known as corrupt.
func (in *Integrity) resolve(file string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	_, known := in.files[file]
	delete(in.files, file)
	if known {
		in.repaired.Add(1)
	}
	return known
}

// recovered counts corrupt files that were skipped without data loss.
func (in *Integrity) recovered(files int) {
	in.detected.Add(int64(files))
	in.repaired.Add(int64(files))
}

// known reports whether a file, named relative to a generation of the replica in dir, is recorded as corrupt.
func (in *Integrity) known(dir, name string) bool {
	return slices.ContainsFunc(in.Of(dir), func(c Corruption) bool { return strings.HasSuffix(c.File, "/"+name) })
}

package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"path"
)

// Kind is a kind of operation on a Fault.
type Kind uint8

const (
	AnyKind       Kind = iota // in a Rule: every numbered kind
	OpCreate                  // Create; also Lock, which creates its file
	OpWrite                   // WriteAt, WriteVAt
	OpTruncate                // File.Truncate
	OpPreallocate             // File.Preallocate
	OpSync                    // File.Sync, File.SyncData
	OpRename                  // Rename
	OpRemove                  // Remove; RemoveAll counts once per file and directory
	OpMkdir                   // MkdirAll counts once per created directory
	OpSyncDir                 // SyncDir
	OpOpen                    // Open, OpenReadWrite; not numbered
	OpRead                    // ReadAt; not numbered
)

var kindNames = [...]string{"any", "create", "write", "truncate", "preallocate", "sync", "rename", "remove", "mkdir",
	"syncdir",
	"open", "read"}

func (k Kind) String() string { return kindNames[k] }

func (k Kind) numbered() bool { return k != OpOpen && k != OpRead }

// Op is one operation on a Fault. Mutating operations are numbered in order from 0. Invalid operations, such as those
// on a missing file, are not counted.
type Op struct {
	N     int // -1 for reads and opens, and in the BeforeOp hook
	Kind  Kind
	Name  string
	To    string // target of a rename
	Off   int64  // offset of a write or read
	Bytes int64  // length of a write or read; size for truncate and preallocate
}

func (o Op) String() string {
	switch o.Kind {
	case OpWrite, OpRead:
		return fmt.Sprintf("#%d %s %s [%d,%d)", o.N, o.Kind, o.Name, o.Off, o.Off+o.Bytes)
	case OpTruncate, OpPreallocate:
		return fmt.Sprintf("#%d %s %s to %d", o.N, o.Kind, o.Name, o.Bytes)
	case OpRename:
		return fmt.Sprintf("#%d %s %s to %s", o.N, o.Kind, o.Name, o.To)
	}
	return fmt.Sprintf("#%d %s %s", o.N, o.Kind, o.Name)
}

var (
	// ErrCrashed is returned by a crashed Fault and by all its open files.
	ErrCrashed = errors.New("the file system has crashed")
	// ErrInjected is the default error of a Rule.
	ErrInjected = errors.New("injected input/output error")
)

// When places a fault relative to an operation.
type When uint8

const (
	beforeOp When = iota
	duringOp
	afterOp
)

// Point is a moment in the history of a Fault.
type Point struct {
	Op    int // number of the operation
	When  When
	Bytes int // bytes stored, for a point inside a write
}

// Before is the moment before operation n takes effect.
func Before(n int) Point { return Point{Op: n} }

// During is the moment when the first bytes of write n are stored. For other operations it equals Before.
func During(n, bytes int) Point { return Point{Op: n, When: duringOp, Bytes: bytes} }

// After is the moment when operation n has taken effect but has not returned.
func After(n int) Point { return Point{Op: n, When: afterOp} }

func (p Point) String() string {
	switch p.When {
	case duringOp:
		return fmt.Sprintf("%d bytes into operation %d", p.Bytes, p.Op)
	case afterOp:
		return fmt.Sprintf("after operation %d", p.Op)
	}
	return fmt.Sprintf("before operation %d", p.Op)
}

// Rule makes operations fail. The zero value fails the next numbered operation with ErrInjected and no effect.
type Rule struct {
	Kind Kind   // operation kind to match
	Name string // path.Match pattern for the base name; empty matches all
	Nth  int    // first matching operation to fail, counted from now; 0 means 1
	// Times is the number of consecutive matching operations that fail. 0 means 1, and negative means unlimited.
	Times int
	Err   error // ErrInjected when nil
	// Partial is the number of bytes that a failing write still stores.
	Partial int
	// Done lets the operation take full effect and still report the error.
	Done bool
	// Lose makes a failing sync discard the dirty marks, as Linux does: reads still show the data and the next sync
	// succeeds, but the data never reaches the disk unless it is written again.
	Lose bool
}

// rule is a Rule with its match count, guarded by the Fault's lock.
type rule struct {
	Rule
	met int
}

// fires counts a matching operation and reports whether it fails.
func (r *rule) fires(op Op) bool {
	if r.Kind != op.Kind && (r.Kind != AnyKind || !op.Kind.numbered()) {
		return false
	}
	if ok, _ := path.Match(r.Name, path.Base(op.Name)); r.Name != "" && !ok {
		return false
	}
	r.met++
	first := max(r.Nth, 1)
	return r.met >= first && (r.Times < 0 || r.met < first+max(r.Times, 1))
}

// verdict is the outcome of an operation.
type verdict struct {
	stored int64 // how many bytes of a write take effect
	acts   bool  // whether anything takes effect
	lose   bool
	crash  bool
	err    error
}

// decide determines the outcome of an operation. A crash takes precedence over rules, and earlier rules over later
// ones.
func (f *Fault) decide(op Op) verdict {
	v := verdict{stored: op.Bytes, acts: true}
	if f.armed && op.N == f.point.Op {
		f.fired, f.armed = true, false
		f.firedOp = op
		v.at(op, f.point.When, f.point.Bytes)
		v.crash = f.pointErr == nil
		v.err = f.pointErr
		v.lose = true
		if v.crash {
			v.err = ErrCrashed
		}
		return v
	}
	hit := false
	for _, r := range f.rules {
		if !r.fires(op) || hit { // every rule counts, the first one decides
			continue
		}
		hit = true
		when := duringOp
		if r.Done {
			when = afterOp
		}
		v.at(op, when, r.Partial)
		v.err, v.lose = cmp.Or(r.Err, ErrInjected), r.Lose
	}
	return v
}

func (v *verdict) at(op Op, when When, bytes int) {
	switch {
	case when == afterOp:
	case when == duringOp && op.Kind == OpWrite && bytes > 0:
		v.stored = min(int64(bytes), op.Bytes)
	default:
		v.stored, v.acts = 0, false
	}
}

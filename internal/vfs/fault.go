package vfs

import (
	"errors"
	"math"
	"path"
	"slices"
	"sync"
)

// maxOps limits the operation log. Older operations are dropped from it but still counted.
const maxOps = 1 << 16

// Fault is an in-memory file system that distinguishes visible from durable state and fails on demand: by a crash at a
// given operation (CrashAt), by rules (Inject), by running out of space (SetCapacity), or by a flipped bit (FlipBit).
//
// It gives only the durability that POSIX guarantees. Sync and SyncData persist a file's contents and length but not
// its name. A name needs SyncDir of its directory, and the directory's name needs SyncDir of its parent. A rename is
// atomic. Create of an existing file is an unsynced truncation. Only the root needs no syncing.
//
// After a crash, every call on the Fault and its files returns ErrCrashed, and Reboot returns the surviving state as a
// new Fault. Removed files that are still open take no space.
type Fault struct {
	seed uint64

	mu       sync.Mutex // guards the fields below and all nodes; not held while the hook runs
	tree     tree
	pending  []change // directory changes since their last SyncDir, oldest first
	locks    lockTable
	capacity int64
	before   func(Op)
	down     chan struct{} // closed by the crash
	count    int           // numbered operations so far
	counts   [OpRead + 1]int
	ops      []Op
	rules    []*rule

	armed    bool  // a point is set and not yet reached
	point    Point // where the next fault happens
	pointErr error // nil means a crash
	fired    bool
	firedOp  Op // the operation at the point, once fired
}

var _ FS = (*Fault)(nil)

// NewFault returns an empty file system whose random losses depend on seed.
func NewFault(seed uint64) *Fault {
	return &Fault{seed: seed, tree: newTree(), locks: lockTable{}, capacity: math.MaxInt64, down: make(chan struct{})}
}

// CrashAt makes the file system crash at a point; a later call of CrashAt or FailAt replaces it.
func (f *Fault) CrashAt(p Point) { f.arm(p, nil) }

// FailAt makes the operation at a point fail once with err. A failing sync discards unsynced data (see Rule.Lose).
func (f *Fault) FailAt(p Point, err error) { f.arm(p, err) }

func (f *Fault) arm(p Point, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.point = p
	f.pointErr = err
	f.armed = true
	f.fired = false
}

// Fired returns the operation at the point of CrashAt or FailAt, if it was reached.
func (f *Fault) Fired() (Op, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.firedOp, f.fired
}

// Crash makes every further call return ErrCrashed. Data is lost only in Reboot.
func (f *Fault) Crash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.crash()
}

// crash marks the file system as crashed. The caller must hold mu.
func (f *Fault) crash() {
	if !f.crashed() {
		close(f.down)
	}
}

// crashed may be called without mu.
func (f *Fault) crashed() bool {
	select {
	case <-f.down:
		return true
	default:
		return false
	}
}

// Crashed reports whether the file system has crashed.
func (f *Fault) Crashed() bool { return f.crashed() }

// Down returns a channel that is closed when the file system crashes.
func (f *Fault) Down() <-chan struct{} { return f.down }

// Inject adds a rule. Rules are evaluated in the order in which they were added.
func (f *Fault) Inject(r Rule) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = append(f.rules, &rule{Rule: r})
}

// ClearRules drops all rules.
func (f *Fault) ClearRules() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = nil
}

// SetCapacity limits the total length of all files, including holes. Growth beyond it fails with ErrNoSpace; a write
// stores the part that fits.
func (f *Fault) SetCapacity(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.capacity = bytes
}

// BeforeOp sets a hook that is called before every operation, including reads, in the caller's goroutine and without
// locks. It can sleep to simulate a slow disk, or block one operation while others continue. Nil removes the hook. The
// operation is not numbered yet.
func (f *Fault) BeforeOp(hook func(Op)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.before = hook
}

// FlipBit inverts one bit (0 to 7) of a file's byte, in both the visible and the durable contents.
func (f *Fault) FlipBit(name string, off int64, bit uint) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.tree.findFile("flip", name)
	if err != nil {
		return err
	}
	if off < 0 || off >= max(n.data.length, n.disk.stable.length) {
		return pathError("flip", name, errors.New("offset outside the file"))
	}
	for _, c := range []*content{&n.data, &n.disk.stable} {
		if off < c.length {
			c.own(off / chunkBytes).data[off%chunkBytes] ^= 1 << (bit % 8)
		}
	}
	return nil
}

// Ops returns the most recent numbered operations, at most 65536.
func (f *Fault) Ops() []Op {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.ops)
}

// Count returns the number of operations of a kind. AnyKind counts all numbered ones.
func (f *Fault) Count(kind Kind) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if kind == AnyKind {
		return f.count
	}
	return f.counts[kind]
}

// Unsynced returns the sorted names of files with unsynced data or length, and of directories (with a trailing slash)
// with unsynced entries.
func (f *Fault) Unsynced() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.unsynced(nil, f.tree.root, "")
}

func (f *Fault) unsynced(names []string, n *node, name string) []string {
	if !n.dir {
		if n.unsynced() {
			names = append(names, name)
		}
		return names
	}
	if slices.ContainsFunc(f.pending, func(c change) bool { return n == c.fromDir || n == c.toDir }) {
		names = append(names, name+"/")
	}
	for _, child := range n.list() {
		names = f.unsynced(names, n.entries[child], path.Join(name, child))
	}
	return names
}

// enter runs the hook, takes the lock, and returns an error if the file system has crashed. The caller must always
// unlock.
func (f *Fault) enter(op Op) error {
	f.mu.Lock()
	hook := f.before
	if hook != nil {
		f.mu.Unlock()
		op.N = -1
		hook(op)
		f.mu.Lock()
	}
	if f.crashed() {
		return pathError(op.Kind.String(), op.Name, ErrCrashed)
	}
	return nil
}

// perform numbers a valid operation and executes it fully, partly or not at all. act receives the number of bytes to
// write. The caller holds mu, and enter must have succeeded. It returns the outcome and its error.
func (f *Fault) perform(op Op, act func(bytes int64)) (verdict, error) {
	op.N = -1
	if op.Kind.numbered() {
		op.N = f.count
		f.count++
		if len(f.ops) == maxOps {
			f.ops = append([]Op(nil), f.ops[maxOps/2:]...)
		}
		f.ops = append(f.ops, op)
	}
	f.counts[op.Kind]++
	v := f.decide(op)
	if v.acts {
		act(v.stored)
	}
	if v.crash {
		f.crash()
	}
	if v.err != nil {
		v.err = pathError(op.Kind.String(), op.Name, v.err)
	}
	return v, v.err
}

// changeEntries makes a directory change that is visible at once and durable after the next SyncDir. The caller must
// hold mu.
func (f *Fault) changeEntries(op Op, c change) error {
	_, err := f.perform(op, func(int64) {
		c.apply(seen)
		f.pending = append(f.pending, c)
	})
	return err
}

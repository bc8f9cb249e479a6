package vfs

import (
	"fmt"
	"math/rand/v2"
)

// Keep specifies how much unsynced state survives a crash.
type Keep uint8

const (
	KeepNone Keep = iota // only synced state
	KeepSome             // a seeded random part
	KeepAll              // everything
)

// Loss specifies the effect of a crash. The zero value is the worst power loss: all unsynced state is lost.
type Loss struct {
	// Process means that only the process crashed: the OS still holds the unsynced writes, and a later power loss can
	// discard them. All other fields are then ignored.
	Process bool
	// Data applies to file contents and lengths. KeepSome keeps or drops each unsynced page at random.
	Data Keep
	// Entries applies to creations, renames and removals. KeepSome keeps a random prefix of them.
	Entries Keep
	// PageBytes is the unit of KeepSome, 4096 when zero; 512 is a disk's sector.
	PageBytes int64
	// Torn lets KeepSome cut a quarter of the kept pages at a random byte.
	Torn bool
	// Seed, together with the seed of the Fault, determines the choices of KeepSome.
	Seed uint64
}

// The kinds of crash that tests should distinguish.
var (
	// ProcessCrash is kill -9.
	ProcessCrash = Loss{Process: true}
	// DropUnsynced is a power loss that discards all unsynced state.
	DropUnsynced = Loss{}
	// KeepUnsynced is a power loss just after the system wrote everything back.
	KeepUnsynced = Loss{Data: KeepAll, Entries: KeepAll}
	// DropData keeps unsynced names and discards unsynced contents, so a renamed file may be empty.
	DropData = Loss{Entries: KeepAll}
	// DropEntries keeps unsynced contents and discards unsynced names, so a synced file may be missing.
	DropEntries = Loss{Data: KeepAll}
)

// RandomLoss keeps a random part of data and entries, with torn pages. Even seeds use 4 KiB pages, odd seeds 512-byte
// sectors.
func RandomLoss(seed uint64) Loss {
	l := Loss{Data: KeepSome, Entries: KeepSome, Torn: true, Seed: seed}
	if seed%2 == 1 {
		l.PageBytes = 512
	}
	return l
}

func (l Loss) String() string {
	switch l {
	case ProcessCrash:
		return "process crash"
	case DropUnsynced:
		return "power loss, all unsynced dropped"
	case KeepUnsynced:
		return "power loss, all kept"
	case DropData:
		return "power loss, unsynced data dropped"
	case DropEntries:
		return "power loss, unsynced names dropped"
	}
	words := map[Keep]string{KeepNone: "none", KeepSome: "some", KeepAll: "all"}
	return fmt.Sprintf("power loss, unsynced data kept: %s, names kept: %s, pages of %d, torn %t, seed %d",
		words[l.Data], words[l.Entries], l.pageBytes(), l.Torn, l.Seed)
}

func (l Loss) pageBytes() int64 {
	if l.PageBytes <= 0 {
		return 4096
	}
	return l.PageBytes
}

// Reboot crashes f, if it has not crashed yet, and returns a new file system with the state that survives loss. f is
// unchanged, so several losses can be tried on one crash. Locks, rules, capacity, hook and counts are reset.
func (f *Fault) Reboot(loss Loss) *Fault {
	f.Crash()
	return f.Copy(loss)
}

// Copy returns a new file system with the state that would survive a crash now, and leaves f running. It simulates a
// volume snapshot of a running node.
func (f *Fault) Copy(loss Loss) *Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	copies := copier{}
	next := NewFault(f.seed)
	next.tree.root = copies.node(f.tree.root)
	next.pending = copies.changes(f.pending)
	if loss.Process {
		return next
	}
	rng := rand.New(rand.NewPCG(f.seed, loss.Seed))
	kept := 0
	switch loss.Entries {
	case KeepAll:
		kept = len(next.pending)
	case KeepSome:
		kept = rng.IntN(len(next.pending) + 1)
	}
	for _, c := range next.pending[:kept] {
		c.apply(durable)
	}
	next.pending = nil
	next.tree.root.loseBelow(loss, rng)
	return next
}

package raftlog

import (
	"context"
	"fmt"
	"slices"

	"github.com/duolog/duolog/raftlog/internal/entry"
	"github.com/duolog/duolog/raftlog/internal/segment"
)

// examine compares the replicas with each other and with the results that clients received. All replicas have applied
// the same entries.
func (w *simWorld) examine() {
	w.ledger.recheck()
	nodes := w.allNodes()
	first := nodes[0]
	_, reference := first.running()
	want := reference.state()
	for _, n := range nodes {
		l, m := n.running()
		if got := m.state(); got != want {
			w.violate("%s has state %+v, %s has %+v", first, want, n, got)
		}
		if l.Status().HashChecks == 0 {
			w.violate("%s has compared no state hash", n)
		}
		w.compareDisks(first, n)
		w.scanDisk(n)
	}
	w.countEffects(want)
}

// countEffects checks the number of commands that the state machines applied against the ledger.
func (w *simWorld) countEffects(s simState) {
	w.ledger.mu.Lock()
	effects := uint64(len(w.ledger.effects))
	w.ledger.mu.Unlock()
	if s.count != effects {
		w.violate("the machines have applied %d commands, the ledger knows %d", s.count, effects)
	}
}

// compareDisks compares all entries, of every kind, that two replicas both have, byte by byte.
func (w *simWorld) compareDisks(a, b *simNode) {
	la, _ := a.running()
	lb, _ := b.running()
	from := max(la.seg().First(), lb.seg().First())
	for i := from; i <= lb.applied.Load(); i++ {
		ea, err := la.seg().ReadEntry(context.Background(), i)
		if err != nil {
			w.violate("%s: entry %d: %v", a, i, err)
			return
		}
		eb, err := lb.seg().ReadEntry(context.Background(), i)
		if err != nil {
			w.violate("%s: entry %d: %v", b, i, err)
			return
		}
		if describeStored(&ea) != describeStored(&eb) {
			w.violate("entry %d is %s on %s and %s on %s", i, describeStored(&ea), a, describeStored(&eb), b)
		}
	}
}

// describeStored omits the time of entries that carry none, because each replica assigns its own.
func describeStored(e *segment.Entry) string {
	body := slices.Concat(e.Payload...)
	if e.Type != entry.TypeNormal || len(body) == 0 {
		return fmt.Sprintf("index %d term %d type %d, %d bytes %x", e.Index, e.Term, e.Type, len(body),
			bytesDigest(body))
	}
	return fmt.Sprintf("index %d term %d time %d type %d, %d bytes %x", e.Index, e.Term, e.Time, e.Type, len(body),
		bytesDigest(body))
}

// scanDisk reads a replica's retained entries through the public API and compares them with the applied ones.
func (w *simWorld) scanDisk(n *simNode) {
	l, _ := n.running()
	last := int64(0)
	seen := 0
	err := l.Scan(Index(l.seg().First()), func(e *Entry) error {
		seen++
		w.compareScanned(n, e)
		if e.Time < last {
			w.violate("%s: log time falls from %d to %d at entry %d", n, last, e.Time, e.Index)
		}
		last = e.Time
		return w.readBack(l, e)
	})
	if err != nil {
		w.violate("%s cannot scan its log: %v", n, err)
	}
	if seen == 0 {
		w.violate("%s has scanned nothing", n)
	}
}

// compareScanned compares an entry read from disk with the applied one.
func (w *simWorld) compareScanned(n *simNode, e *Entry) {
	w.ledger.mu.Lock()
	known, ok := w.ledger.entries[e.Index]
	w.ledger.mu.Unlock()
	if !ok || known.term != e.Term || known.time != e.Time || known.digest != entryDigest(e) {
		w.violate("%s has on disk at %d term %d, time %d, digest %x; applied was (%t) term %d, time %d, digest %x",
			n, e.Index, e.Term, e.Time, entryDigest(e), ok, known.term, known.time, known.digest)
	}
}

// readBack reads a body by its location, as consumers do.
func (w *simWorld) readBack(l *Log, e *Entry) error {
	for i := range e.Commands {
		location := bodyLocation(e.Commands[i])
		buf := make([]byte, location.Length)
		if err := l.ReadAt(context.Background(), location, 0, buf); err != nil {
			return err
		}
		if bytesDigest(buf) != bytesDigest(e.Commands[i].Body) {
			w.violate("entry %d, command %d: other bytes at its place", e.Index, i)
		}
	}
	return nil
}

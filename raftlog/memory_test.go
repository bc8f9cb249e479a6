package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/memory"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
)

// Released memory is poisoned in all tests of this package, including simulations.
func init() { memory.Poison(true) }

// uniformMachine checks that every command's body is one repeated byte.
type uniformMachine struct {
	nullMachine
	err error
}

func (m *uniformMachine) Apply(e *Entry, results []any) {
	m.err = errors.Join(m.err, checkUniform(e))
}

func checkUniform(e *Entry) error {
	for _, c := range e.Commands {
		if n := bytes.Count(c.Body, c.Body[:1]); n != len(c.Body) || c.Body[0] != c.Head[0] {
			return fmt.Errorf("entry %d: a command of %x has %d other bytes of %d", e.Index, c.Head, len(c.Body)-n,
				len(c.Body))
		}
	}
	return nil
}

// Proposers reuse their memory as soon as they have their results, and the log reuses its own as soon as an entry
// leaves its cache. Apply, tailing readers and the disk must still see exactly the proposed bytes.
func TestMemoryIsReused(t *testing.T) {
	m := &uniformMachine{}
	cfg := loneConfig(vfs.NewMemory(), m)
	cfg.Options.TailBytes, cfg.Options.SegmentBytes = 64<<10, 8<<20
	l, err := Open(cfg)
	must.OK(t, err)
	first := Index(l.seg().First())
	var proposers, reader sync.WaitGroup
	for worker := range 8 {
		proposers.Go(func() {
			for i := range 150 {
				mark := byte(1 + worker*31 + i)
				b := memory.New([]int{700, 900, 3000, smallOptions.BundleBytes}[(worker+i)%4])
				body := bytes.Repeat([]byte{mark}, len(b.Bytes()))
				copy(b.Bytes(), body)
				_, err := l.Propose(Command{Kind: 1, Head: []byte{mark}, Body: b.Bytes(), Memory: b}).Wait(t.Context())
				b.Release()
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	done := make(chan struct{})
	reader.Go(func() {
		for next := first; ; {
			if err := l.ScanTo(next, l.Applied(), checkUniform); err != nil {
				t.Error(err)
				return
			}
			next = max(first, l.Applied()-8)
			select {
			case <-done:
				return
			default:
			}
		}
	})
	proposers.Wait()
	close(done)
	reader.Wait()
	if err := l.Scan(first, checkUniform); err != nil {
		t.Error(err)
	}
	closeLog(t, l)
	if m.err != nil {
		t.Error(m.err)
	}
}

// Leader and followers reuse an entry's memory as soon as it leaves their caches.
func TestClusterMemoryIsReused(t *testing.T) {
	p := quietProfile(3)
	p.options.TailBytes = 64 << 10
	runCluster(t, p, func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		var proposed, received []*memory.Block
		w.net.mu.Lock()
		w.net.seen = func(frame []byte, where *memory.Block) {
			if len(frame) > p.options.BundleBytes {
				received = append(received, where)
			}
		}
		w.net.mu.Unlock()
		for range 200 {
			attempt, ticket := w.propose(l, simKey{client: 1, sequence: w.ledger.serial + 1},
				make([]byte, p.options.BundleBytes))
			if _, err := ticket.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			proposed = append(proposed, &attempt.memory)
		}
		w.agree(t)
		w.sleep(time.Second)
		w.net.mu.Lock()
		defer w.net.mu.Unlock()
		for role, blocks := range map[string][]*memory.Block{"leader": proposed, "followers": received} {
			held := 0
			for _, b := range blocks[:len(blocks)/2] {
				if b.Bytes() != nil {
					held++
				}
			}
			if held > 0 || len(blocks) < 200 {
				t.Errorf("of the first half of %d pieces of memory, the %s still hold %d", len(blocks), role, held)
			}
		}
	})
}

// A single voter that gains peers must not reuse an entry's memory before it has been sent, even if the entry was in
// flight or cached when the peers were added. The simulated network checks messages on arrival.
func TestMemoryReuseAfterAddingPeers(t *testing.T) {
	p := quietProfile(1)
	p.options.TailBytes = 8 << 10   // less than is written while a message is in flight
	p.options.InflightMessages = 64 // entries are sent immediately
	p.conditions = simConditions{minDelay: 50 * time.Millisecond, maxDelay: 60 * time.Millisecond}
	runCluster(t, p, func(t *testing.T, w *simWorld) {
		_, l := w.awaitLeader(t)
		w.write(t, l, 200, 1000)
		next := w.newNode(1, nil)
		next.start()
		added := make(chan error, 1)
		go func() {
			w.sleep(100 * time.Millisecond)
			added <- l.AddLearner(t.Context(), next.id)
		}()
		writeOn := func() {
			for range 100 {
				w.write(t, l, 5, 1000)
				w.sleep(10 * time.Millisecond)
			}
		}
		writeOn()
		must.OK(t, <-added)
		w.agree(t) // the new peer has caught up
		writeOn()
		w.agree(t)
		if joined, _ := next.running(); joined.Applied() != l.Applied() || joined.Applied() == 0 {
			t.Fatalf("the learner has applied %d, the leader %d", joined.Applied(), l.Applied())
		}
	})
}

// A scan of recent entries that stops early releases all entries that it holds.
func TestAbortedScanReleasesMemory(t *testing.T) {
	cfg := loneConfig(vfs.NewMemory(), &nullMachine{})
	cfg.Options.TailBytes = 16 * int64(smallOptions.BundleBytes)
	l, err := Open(cfg)
	must.OK(t, err)
	defer closeLog(t, l)
	propose := func() *memory.Block {
		b := memory.New(smallOptions.BundleBytes)
		mustPropose(t, l, Command{Kind: 1, Body: b.Bytes()[:smallOptions.BundleBytes], Memory: b})
		b.Release()
		return b
	}
	seen := propose()
	stop := errors.New("enough")
	if err := l.ScanTo(Index(l.seg().First()), l.Applied(), func(*Entry) error { return stop }); !errors.Is(err, stop) {
		t.Fatal(err)
	}
	for range 20 { // evict the first entries from the cache
		propose()
	}
	if seen.Bytes() != nil {
		t.Error("the entry's memory is still held")
	}
}

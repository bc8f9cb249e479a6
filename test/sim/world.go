package sim

import (
	"bytes"
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/test/harness/history"
)

// World is one simulation. It runs in a synctest bubble.
type World struct {
	seed            uint64
	profile         *Profile
	net             *network
	random          *sharedRand // for node events; other components have their own sources
	operator        *operator
	mover           *operator // reassigns partitions concurrently with operator
	slotMover       *operator // moves coordinator slots concurrently with both
	partitionMover  *operator // moves single partitions concurrently with all of them
	stepCrash       stepCrash
	history         *history.Log
	historyText     bytes.Buffer // the encoded history
	start           time.Time
	faults          int
	bulk            *bulkWriter // set once the disks have been shrunk
	corruption      rotState
	nodeLost        bool // a machine's data has been, or will be, lost or removed
	bucket          objectstore.Fault
	wrongBucket     objectstore.Fault
	storesCorrected atomic.Bool

	ctx   context.Context // canceled when the simulation ends or fails
	stop  context.CancelFunc
	tasks sync.WaitGroup

	mu         sync.Mutex // guards the fields below
	machines   []*node    // every machine so far, in order of creation
	pending    int        // scheduled restarts and running operator tasks
	violations []string
	events     []string
	echo       func(string)
}

// Report is the result of a simulation.
type Report struct {
	Violations []string
	Events     []string
	History    *history.Report // nil if the audit was not reached
	Faults     int
	Hash       uint64        // hash of all events and the history
	Elapsed    time.Duration // virtual
}

// newWorld starts the nodes.
func newWorld(seed uint64, p *Profile, echo func(string)) *World {
	w := &World{
		seed: seed, profile: p, random: newSharedRand(seed, 2), start: time.Now(), echo: echo,
		net: newNetwork(seed, p.delay),
	}
	w.history = history.NewLog(&w.historyText)
	w.ctx, w.stop = context.WithCancel(context.Background())
	w.operator = newOperator(w, 90)
	w.mover = newOperator(w, 91)
	w.slotMover = newOperator(w, 95)
	w.partitionMover = newOperator(w, 96)
	for i := range p.nodes {
		w.machines = append(w.machines, newNode(w, hostID(i+1)))
	}
	for _, n := range w.nodes() {
		n.start()
	}
	return w
}

// Run runs a whole simulation. If echo is not nil, it receives each event as it happens. Run must be called in a
// synctest bubble.
func Run(seed uint64, p *Profile, echo func(string)) *Report {
	w, r := newWorld(seed, p, echo), &Report{}
	if clients := newClients(w); clients.prepare() && (!p.copied || w.restore(clients)) {
		clients.start()
		w.breakBucket()
		w.injectFaults()
		w.calm()
		if clients.finish() && clients.audit() && clients.table.audit() && clients.ledger.audit() {
			clients.table.check()
			clients.tasks.check()
			r.History = w.checkHistory()
			w.auditBucket()
			w.awaitRepair()
			w.converges()
			w.outgrowDisks()
		}
	}
	w.end()
	r.Violations = w.violations
	r.Events = w.events
	r.Faults = w.faults
	r.Elapsed = time.Since(w.start)
	h := fnv.New64a()
	_, _ = h.Write(w.historyText.Bytes()) // cannot fail
	_, _ = h.Write([]byte(strings.Join(r.Events, "\n")))
	r.Hash = h.Sum64()
	return r
}

// checkHistory checks the clients' history.
func (w *World) checkHistory() *history.Report {
	if err := w.history.Flush(); err != nil {
		w.violate("writing the history failed: %v", err)
	}
	r, err := history.Check(history.Options{},
		history.Source{Name: "simulation", Reader: bytes.NewReader(w.historyText.Bytes())})
	if err != nil {
		w.violate("reading the history failed: %v", err)
		return nil
	}
	for _, b := range r.Violations {
		w.violate("%v", b)
	}
	return r
}

// nodes are the machines that belong to the cluster.
func (w *World) nodes() []*node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.machines), func(n *node) bool { return n.retired.Load() })
}

// end stops everything.
func (w *World) end() {
	w.stop()
	w.mu.Lock()
	machines := slices.Clone(w.machines)
	w.mu.Unlock()
	for _, n := range machines {
		n.calm()
	}
	var stopping sync.WaitGroup
	for _, n := range machines {
		stopping.Go(n.stop)
	}
	stopping.Wait()
	w.tasks.Wait()
	synctest.Wait()
}

// calm ends all faults, and waits until every node serves.
func (w *World) calm() {
	w.event("calm")
	w.stepCrash.disarm()
	w.net.calm()
	w.bucket.Inject(nil)
	for {
		for _, n := range w.nodes() { // includes nodes added in the meantime
			n.calm()
		}
		if !w.busy() || !w.sleep(50*time.Millisecond) {
			break
		}
	}
	w.correctStores()
	deadline := time.Now().Add(w.profile.recoveryTimeout)
	for _, n := range w.nodes() {
		n.calm() // a restart may have been in progress
		n.start()
		for !n.serves() && w.sleep(50*time.Millisecond) {
			if time.Now().After(deadline) {
				w.violate("%v is not serving %v after the last fault", n, w.profile.recoveryTimeout)
				return
			}
		}
	}
}

func (w *World) busy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pending > 0
}

// later runs f after a delay, like a supervisor that restarts a node.
func (w *World) later(f func()) {
	pause := w.random.below(w.profile.downtime)
	w.spawnPending(func() {
		if w.sleep(pause) {
			f()
		}
	})
}

// spawnPending runs f on its own goroutine. The fault phase does not end until f returns.
func (w *World) spawnPending(f func()) {
	w.mu.Lock()
	w.pending++
	w.mu.Unlock()
	w.spawn(func() {
		f()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.pending--
	})
}

// spawn runs f on a goroutine that the simulation waits for.
func (w *World) spawn(f func()) { w.tasks.Go(f) }

// sleep returns false early if the simulation is over.
func (w *World) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-w.ctx.Done():
		return false
	}
}

// violate records a violation and ends the simulation.
func (w *World) violate(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	w.event("VIOLATION: %s", text)
	w.mu.Lock()
	w.violations = append(w.violations, text)
	w.mu.Unlock()
	w.stop()
}

// event records an event for debugging a failure.
func (w *World) event(format string, args ...any) {
	line := fmt.Sprintf("%11.6fs ", time.Since(w.start).Seconds()) + fmt.Sprintf(format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, line)
	if w.echo != nil {
		w.echo(line)
	}
}

// logger records a node's log lines as events.
func (w *World) logger(n *node) *slog.Logger {
	return slog.New(slog.NewTextHandler(logWriter{w, n}, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
}

type logWriter struct {
	w *World
	n *node
}

func (l logWriter) Write(b []byte) (int, error) {
	l.w.event("%v: %s", l.n, strings.TrimSpace(string(b)))
	return len(b), nil
}

// sharedRand is a random source that several goroutines share.
type sharedRand struct {
	mu  sync.Mutex
	rng *rand.Rand // guarded by mu
}

func newSharedRand(seed, stream uint64) *sharedRand {
	return &sharedRand{rng: rand.New(rand.NewPCG(seed, stream))}
}

func (c *sharedRand) below(d time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(c.rng.Int64N(int64(d)) + 1)
}

// loss picks the data loss of a machine crash.
func (c *sharedRand) loss() vfs.Loss {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := append(vfs.AllLosses(c.rng.Uint64()), vfs.ProcessCrash)
	return all[c.rng.IntN(len(all))]
}

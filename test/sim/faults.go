package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/internal/vfs"
)

// fault is one kind of fault. It returns quickly; its effect ends by itself or with calm.
type fault struct {
	name   string
	weight int
	do     func(w *World, rng *rand.Rand)
}

// allFaults lists all faults. A profile gives each a weight.
var allFaults = []fault{
	{"kill", 3, (*World).kill},
	{"power", 3, (*World).powerOff},
	{"power all", 1, (*World).powerOffAll},
	{"armed", 3, (*World).armCrash},
	{"stop", 1, (*World).stopOne},
	{"fail", 1, (*World).failOperation},
	{"full", 1, (*World).fillDisk},
	{"pressure", 1, (*World).pressDisks},
	{"isolate", 2, (*World).isolate},
	{"one way", 2, (*World).cutOneWay},
	{"split", 2, (*World).split},
	{"lag", 1, (*World).lag},
	{"slow", 2, (*World).slowDisk},
	{"clock", 1, (*World).setClock},
	{"rot", 3, (*World).rot},
	{"wipe", 2, (*World).wipeDisk},
	{"join", 2, (*World).join},
	{"retire", 3, (*World).retire},
	{"vote", 2, (*World).changeVoters},
	{"cancel drain", 2, (*World).cancelDrain},
	{"reassign", 2, (*World).reassign},
	{"move slots", 2, (*World).moveSlots},
	{"crash slot move", 2, (*World).crashSlotMove},
	{"move partitions", 2, (*World).movePartitions},
	{"crash partition move", 2, (*World).crashPartitionMove},
	{"lose disk", 1, (*World).loseDisk},
}

// injectFaults injects random faults for the profile's duration.
func (w *World) injectFaults() {
	if w.profile.halfFailure != nil {
		w.injectHalfFailure()
		return
	}
	rng := rand.New(rand.NewPCG(w.seed, 3))
	end := time.Now().Add(w.profile.duration)
	for time.Now().Before(end) && w.sleep(time.Duration(rng.Int64N(int64(w.profile.pace)))) {
		w.faults++
		allFaults[w.profile.weights.Next(rng)].do(w, rng)
	}
}

// victim picks a node, preferring a running one.
func (w *World) victim(rng *rand.Rand) *node {
	all := w.nodes()
	up := slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return n.running() == nil })
	if len(up) == 0 {
		up = all
	}
	return up[rng.IntN(len(up))]
}

func (w *World) kill(rng *rand.Rand) {
	if n := w.victim(rng); n.crash(vfs.ProcessCrash) {
		w.later(n.start)
	}
}

func (w *World) powerOff(rng *rand.Rand) {
	if n := w.victim(rng); n.crash(w.random.loss()) {
		w.later(n.start)
	}
}

func (w *World) powerOffAll(*rand.Rand) {
	for _, n := range w.nodes() {
		if n.crash(w.random.loss()) {
			w.later(n.start)
		}
	}
}

// armCrash schedules a power failure in the middle of one of the next file operations.
func (w *World) armCrash(rng *rand.Rand) {
	n := w.victim(rng)
	n.inject(nil, func(disk *vfs.Fault) {
		point := faults.Crash(rng, disk)
		w.event("%v will crash %v", n, point)
		disk.CrashAt(point)
	})
}

func (w *World) stopOne(rng *rand.Rand) {
	n := w.victim(rng)
	w.spawn(func() {
		n.stop()
		w.later(n.start)
	})
}

// failOperation makes one of the next file operations fail. The node must stop if the operation was essential.
func (w *World) failOperation(rng *rand.Rand) {
	n := w.victim(rng)
	rule := faults.Failure(rng)
	n.inject(vfs.ErrInjected, func(disk *vfs.Fault) {
		w.event("%v: operation %d of kind %v will fail", n, rule.Nth, rule.Kind)
		disk.Inject(rule)
	})
}

// fillDisk leaves little free space on a disk for a while, as another program might. The node must not exit.
func (w *World) fillDisk(rng *rand.Rand) {
	n := w.victim(rng)
	left, length := rng.Int64N(1<<20), time.Duration(rng.Int64N(int64(5*time.Second)))
	n.inject(nil, func(disk *vfs.Fault) {
		free, total, err := disk.Space(".")
		if err != nil {
			return
		}
		w.event("%v: the disk has %d free bytes for %v", n, left, length)
		disk.SetCapacity(int64(total-free) + left)
		w.spawn(func() {
			w.sleep(length)
			disk.SetCapacity(n.diskBytes())
		})
	})
}

// cutFor cuts one-way links between machines for a while.
func (w *World) cutFor(rng *rand.Rand, description string, cuts []faults.Cut[hostID]) {
	length := time.Duration(rng.Int64N(int64(5 * time.Second)))
	w.event("%s for %v: %v", description, length.Round(time.Millisecond), cuts)
	var heals []func()
	for _, c := range cuts {
		heals = append(heals, w.net.sever(c[0], c[1]))
	}
	w.spawn(func() {
		w.sleep(length)
		for _, heal := range heals {
			heal()
		}
	})
}

// hosts are the machines of the cluster.
func (w *World) hosts() (hosts []hostID) {
	for _, n := range w.nodes() {
		hosts = append(hosts, n.host)
	}
	return hosts
}

// isolate cuts a node off from the other nodes. Clients can still reach it.
func (w *World) isolate(rng *rand.Rand) {
	w.cutFor(rng, "a node is cut off", faults.Isolate(w.victim(rng).host, w.hosts()))
}

func (w *World) cutOneWay(rng *rand.Rand) {
	w.cutFor(rng, "a node is cut off one way", faults.OneWay(rng, w.victim(rng).host, w.hosts()))
}

// split partitions all machines, including clients, into two groups.
func (w *World) split(rng *rand.Rand) {
	w.cutFor(rng, "the network splits", faults.Split(rng, w.net.hosts()))
}

// lag makes the network slow for a while.
func (w *World) lag(rng *rand.Rand) {
	delay, length := time.Duration(rng.Int64N(int64(400*time.Millisecond)))+1,
		time.Duration(rng.Int64N(int64(3*time.Second)))
	w.event("packets take up to %v, for %v", delay, length)
	w.net.setDelay(delay)
	w.spawn(func() {
		w.sleep(length)
		w.net.setDelay(w.profile.delay)
	})
}

func (w *World) slowDisk(rng *rand.Rand) {
	n := w.victim(rng)
	d := []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second, 5 * time.Second}[rng.IntN(4)]
	length := time.Duration(rng.Int64N(int64(3 * time.Second)))
	w.event("%v: a sync takes %v, for %v", n, d, length)
	n.slow.Store(int64(d))
	w.spawn(func() {
		w.sleep(length)
		n.slow.CompareAndSwap(int64(d), int64(w.profile.diskTime))
	})
}

// setClock skews one clock forwards or backwards. It is always the same one, so that a majority stays correct.
func (w *World) setClock(rng *rand.Rand) {
	skew := time.Duration(rng.Int64N(int64(40*time.Second))) - 20*time.Second
	first := w.nodes()[0]
	w.event("%v: the clock is %v off", first, skew)
	first.skew.Store(int64(skew))
}

// allServing reports whether every node is serving.
func (w *World) allServing() bool {
	return !slices.ContainsFunc(w.nodes(), func(n *node) bool { return !n.serves() })
}

// wipeDisk gives a machine an empty disk, and the node rejoins all logs as a new replica. It runs at most once, and
// only when all nodes have the acknowledged data, because data lost by two of three replicas is unrecoverable.
func (w *World) wipeDisk(rng *rand.Rand) {
	n := w.victim(rng)
	if w.nodeLost || w.corruption.beyondPatch || !w.allServing() {
		return
	}
	if n.crash(vfs.DropUnsynced) {
		w.nodeLost = true
		w.event("%v gets a new disk", n)
		n.mu.Lock()
		n.disk = vfs.NewFault(w.seed ^ uint64(n.host)<<48)
		n.mu.Unlock()
		w.later(n.start)
	}
}

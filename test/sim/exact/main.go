// Command exact runs the simulation of test/sim on a deterministic Go runtime, so that a seed replays bit for bit. Each
// seed runs in its own process. The first seeds run twice, and both runs must agree.
//
//	go run ./test/sim/exact -seeds 2000
//	go run ./test/sim/exact -from 17 -seeds 1 -trace
//
// Go randomizes the choice among ready select cases, map iteration order, and the order of timers that expire at the
// same instant. It preempts goroutines based on real time. Object addresses, which determine the order of maps with
// pointer keys, depend on threads and on the garbage collector. A few lines of the runtime cause all of this. This
// program writes patched copies of those files and compiles them in place of the originals with go test -overlay. In
// the patched runtime, code in a synctest bubble uses a seeded generator, is never preempted, and allocates from its
// own arena.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// change is a text replacement in a file of the standard library.
type change struct{ file, old, new string }

var changes = []change{
	{"runtime/rand.go", "var readRandomFailed bool\n", `var readRandomFailed bool

// choices is the random state of goroutines in synctest bubbles after SeedBubbles; others is that of all other goroutines.
var (
	choices, others uint64
	seeded          bool
)

// SeedBubbles makes the choices in synctest bubbles follow from seed.
func SeedBubbles(seed uint64) { choices, seeded = seed, true }

//go:nosplit
func draw(from *uint64) uint64 {
	*from += 0xa0761d6478bd642f
	hi, lo := math.Mul64(*from, *from^0xe7037ed1a0b428db)
	return hi ^ lo
}

// choose is cheaprand for choices that are visible to the program.
func choose() uint32 {
	if seeded && getg().bubble != nil {
		return uint32(draw(&choices))
	}
	return cheaprand()
}

// Goroutines in bubbles allocate sequentially from this arena, which is never collected. An object's address depends
// only on their earlier allocations.
const (
	arenaStart = 1 << 37
	arenaEnd   = arenaStart + 1<<36
	arenaStep  = 64 << 20
)

// arenaNext is the address of the next object, and arenaMapped is the end of the mapped memory.
var arenaNext, arenaMapped uintptr = arenaStart, arenaStart

func inArena(p unsafe.Pointer) bool { return uintptr(p)-arenaStart < arenaEnd-arenaStart }

// useArena reports whether the program is allocating in a bubble. The runtime's own allocations hold the thread or run
// on the system stack; they are excluded because they refill caches, which depends on other goroutines.
func useArena() bool {
	gp := getg()
	return seeded && gp.bubble != nil && gp.m.locks == 0 && gp != gp.m.g0
}

func allocate(size uintptr) unsafe.Pointer {
	p := arenaNext
	arenaNext += (size + 7) &^ 7
	if arenaNext > arenaMapped {
		systemstack(growArena)
	}
	return unsafe.Pointer(p)
}

func growArena() {
	start := unsafe.Pointer(arenaMapped)
	n := alignUp(arenaNext-arenaMapped, arenaStep)
	if arenaMapped+n > arenaEnd || sysReserve(start, n, "bubbles") != start {
		throw("bubble arena exhausted")
	}
	sysMap(start, n, &memstats.other_sys, "bubbles")
	sysHugePage(start, n)
	arenaMapped += n
}
`},
	{"runtime/malloc.go", "	// It's possible for any malloc to trigger sweeping, which may in\n",
		`	if useArena() {
		return allocate(size)
	}
	// It's possible for any malloc to trigger sweeping, which may in
`},
	{"runtime/mgc.go", "memstats.enablegc = true", "memstats.enablegc = false"},
	// Keep the runtime's own allocations for the running goroutine out of the arena, or disable them.
	{
		"runtime/panic.go", "	releasem(mp)\n	mp, pp = nil, nil\n\n	if d == nil {\n",
		"	if d == nil {\n		d = new(_defer)\n	}\n	releasem(mp)\n	if d == nil {\n",
	},
	{"internal/abi/switch.go", "		return true\n	default:\n", "		return false\n	default:\n"},
	// Finalizers, weak pointers and bubbles look up object metadata in the collector's heap, which excludes the arena.
	{"runtime/mfinal.go", "	// 0-length objects are okay.\n", "	if inArena(p) {\n		return true\n	}\n"},
	{
		"runtime/synctest.go", "		// This is probably a package var.\n",
		"		if inArena(p) {\n			return bubbleAssocCurrentBubble\n		}\n",
	},
	{
		"runtime/synctest.go", "	removespecial(p, _KindSpecialBubble)\n",
		"	if !inArena(p) {\n		removespecial(p, _KindSpecialBubble)\n	}\n",
	},
	// Fix the random values drawn at program start, such as hash seeds.
	{
		"runtime/rand.go", "	globalRand.state.Init(*seed)\n",
		"	*seed = [32]byte{1}\n	globalRand.state.Init(*seed)\n",
	},
	{"runtime/rand.go", "	mp := getg().m\n	c := &mp.chacha8\n", `	if gp := getg(); gp != gp.m.g0 {
		if gp.bubble != nil {
			return draw(&choices)
		}
		return draw(&others)
	}
	mp := getg().m
	c := &mp.chacha8
`},
	{
		"runtime/select.go", "j := cheaprandn(uint32(norder + 1))",
		"j := uint32(uint64(choose()) * uint64(norder+1) >> 32)",
	},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = choose()"},
	{"runtime/sema.go", "s.ticket = cheaprand() | 1", "s.ticket = choose() | 1"},
	// As on WebAssembly: one processor, no preemption, and goroutines run in the order in which they became runnable.
	{"runtime/proc.go", "if procresize(procs) != nil", "if procresize(min(procs, 1)) != nil"},
	{"runtime/proc.go", `const haveSysmon = GOARCH != "wasm"`, "const haveSysmon = false"},
	{"runtime/proc.go", "if pp.schedtick%61 == 0 && ", "if !seeded && pp.schedtick%61 == 0 && "},
	{"internal/sync/mutex.go", "starvationThresholdNs = 1e6", "starvationThresholdNs = 1e15"},
}

func main() {
	log.SetFlags(0)
	from := flag.Uint64("from", 1, "first seed")
	seeds := flag.Uint64("seeds", 500, "number of seeds")
	trace := flag.Bool("trace", false, "print every event")
	flag.Parse()
	dir, err := os.MkdirTemp("", "duolog-exact-")
	if err != nil {
		log.Fatal(err)
	}
	err = run(dir, *from, *seeds, *trace)
	if err = errors.Join(err, os.RemoveAll(dir)); err != nil {
		log.Fatal(err)
	}
}

// run simulates seeds, one per processor at a time.
func run(dir string, from, seeds uint64, trace bool) error {
	program, err := compile(dir)
	if err != nil {
		return err
	}
	began := time.Now()
	var group errgroup.Group
	group.SetLimit(runtime.NumCPU())
	var failed atomic.Uint64
	for seed := from; seed < from+seeds; seed++ {
		group.Go(func() error {
			output, err := simulate(program, seed, trace)
			if err == nil && seed < from+twice {
				var again string
				if again, err = simulate(program, seed, !trace); err == nil &&
					hash.FindString(again) != hash.FindString(output) {
					err = fmt.Errorf("the second run was not identical: %s", hash.FindString(again))
				}
			}
			if err != nil {
				failed.Add(1)
				log.Printf("%s\nseed %d failed: %v\nreproduce with: make sim SEED=%d", output, seed, err, seed)
			} else if trace {
				log.Print(output)
			}
			return nil
		})
	}
	_ = group.Wait() // none returns an error
	log.Printf("%d whole-node simulations in %v, %d failed", seeds, time.Since(began).Round(time.Second), failed.Load())
	if failed.Load() > 0 {
		return errors.New("simulation failed")
	}
	return nil
}

// twice is the number of seeds that run twice, to check that they replay and that tracing makes no difference.
const twice = 3

// hash matches the hash of all events in a simulation's output.
var hash = regexp.MustCompile("hash [0-9a-f]{16}")

func simulate(program string, seed uint64, trace bool) (output string, err error) {
	c := exec.Command(program, "-test.run", "TestSim$", "-test.v", "-test.timeout", "30m",
		"-sim.seed", fmt.Sprint(seed), fmt.Sprintf("-sim.trace=%t", trace))
	c.Env = []string{"TZ=UTC"} // what a program finds around it changes what it allocates
	out, err := c.CombinedOutput()
	return string(out), err
}

func compile(dir string) (program string, err error) {
	overlay, err := writeOverlay(dir)
	if err != nil {
		return "", err
	}
	program = filepath.Join(dir, "simulation")
	build := exec.Command("go", "test", "-overlay", overlay, "-tags", "exact", "-c", "-o", program, "./test/sim")
	build.Stdout, build.Stderr = os.Stdout, os.Stderr
	return program, build.Run()
}

// writeOverlay writes the patched files and the overlay list for the go command.
func writeOverlay(dir string) (name string, err error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for _, c := range changes {
		original := filepath.Join(strings.TrimSpace(string(root)), "src", filepath.FromSlash(c.file))
		from := original
		if changed, ok := replace[original]; ok {
			from = changed
		}
		text, err := os.ReadFile(from)
		if err != nil {
			return "", err
		}
		if strings.Count(string(text), c.old) != 1 {
			return "", fmt.Errorf("%s of %s has changed: %q does not occur exactly once", c.file, runtime.Version(),
				c.old)
		}
		replace[original] = filepath.Join(dir, strings.ReplaceAll(c.file, "/", "-"))
		if err := os.WriteFile(replace[original], []byte(strings.Replace(string(text), c.old, c.new, 1)),
			0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	name = filepath.Join(dir, "overlay.json")
	return name, os.WriteFile(name, list, 0o600)
}

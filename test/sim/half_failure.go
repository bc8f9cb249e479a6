package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/testing/faults"
)

// A half failure is a lasting fault that ends no process, and leaves a connected, healthy majority.

const (
	// failoverLimit is the time after the onset of a half failure from which everything must work again.
	failoverLimit = 15 * time.Second
	// remission is the time between two episodes of an intermittent fault. It is longer than a hand-back takes.
	remission = 9 * time.Second
	// maxElections is how often a log may change its leader during all episodes. A transfer can lose one election.
	maxElections = 2
	// forever is the sync time of a hung disk.
	forever = time.Duration(1<<63 - 1)
)

// halfFailure is one kind of half failure.
type halfFailure struct {
	name      string
	extraDisk bool
	// plan chooses the victims. leader leads the metadata quorum; others are the remaining nodes, in random order.
	plan func(w *World, rng *rand.Rand, leader *node, others []*node) episode
}

// episode is a planned half failure.
type episode struct {
	begin func() (end func())
	unfit []*node // the nodes that must report a problem; no other node may
	cause string
	// latency is the limit of one request. It is below the sync time of a slow disk.
	latency time.Duration
	// metadataLag is the additional time that a metadata change may take.
	metadataLag time.Duration
}

const usualLatency = 350 * time.Millisecond

var halfFailures = []halfFailure{
	{"hung disk", false, faultyDisk("data", "disk_hung", forever)},
	{"slow disk", false, faultyDisk("data", "disk_slow", slowSyncs...)},
	{"broken link to the metadata leader", false, brokenLeaderLink},
	{"broken link between followers", false, brokenFollowerLink},
	{"all disks slow", false, allDisksSlow},
	{"hung second disk", true, faultyDisk(extraDir, "disk_hung", forever)},
	{"hung first disk", true, faultyDisk("data", "disk_hung", forever)},
	{"slow second disk", true, faultyDisk(extraDir, "disk_slow", slowSyncs...)},
	{"slow first disk", true, slowFirstDisk},
}

var slowSyncs = []time.Duration{400 * time.Millisecond, 700 * time.Millisecond, 2 * time.Second}

// diskFault delays the syncs in one directory until over is closed.
type diskFault struct {
	dir      string
	syncTime time.Duration
	over     chan struct{}
}

func (n *node) delaySyncs(dir string, syncTime time.Duration) (end func()) {
	f := &diskFault{dir: dir, syncTime: syncTime, over: make(chan struct{})}
	n.w.event("%v: a sync in %s takes %v", n, dir, syncTime)
	n.diskFault.Store(f)
	return func() {
		n.diskFault.Store(nil)
		close(f.over)
	}
}

func (f *diskFault) delay(name string) {
	if f == nil || !strings.HasPrefix(name, f.dir+"/") {
		return
	}
	var done <-chan time.Time
	if f.syncTime != forever {
		done = time.After(f.syncTime)
	}
	select {
	case <-done:
	case <-f.over:
	}
}

func faultyDisk(dir, cause string, syncTimes ...time.Duration) func(*World, *rand.Rand, *node, []*node) episode {
	return func(_ *World, rng *rand.Rand, leader *node, others []*node) episode {
		victim := faults.Pick(rng, leader, others[0])
		syncTime := faults.Pick(rng, syncTimes...)
		return episode{
			begin: func() func() { return victim.delaySyncs(dir, syncTime) },
			unfit: []*node{victim}, cause: cause, latency: usualLatency,
		}
	}
}

// slowFirstDisk leaves the victim the shards on its second disk. They get the queues of a new topic only after the slow
// disk has stored the topic, which may have to wait for the sync in progress.
func slowFirstDisk(w *World, rng *rand.Rand, leader *node, others []*node) episode {
	syncTime := faults.Pick(rng, slowSyncs[:2]...) // the slowest would exceed requestTimeout
	e := faultyDisk("data", "disk_slow", syncTime)(w, rng, leader, others)
	e.metadataLag = 2 * syncTime
	return e
}

func allDisksSlow(w *World, _ *rand.Rand, _ *node, _ []*node) episode {
	begin := func() func() {
		var ends []func()
		for _, n := range w.nodes() {
			ends = append(ends, n.delaySyncs("data", 250*time.Millisecond))
		}
		return callAll(ends)
	}
	return episode{begin: begin, latency: 2 * requestTimeout}
}

func brokenLeaderLink(w *World, rng *rand.Rand, leader *node, others []*node) episode {
	return episode{
		begin: w.breakLink(rng, leader, others[0]), unfit: others[:1], cause: "fenced", latency: usualLatency,
	}
}

func brokenFollowerLink(w *World, rng *rand.Rand, _ *node, others []*node) episode {
	return episode{
		begin: w.breakLink(rng, others[0], others[1]), unfit: others[:2], cause: "broken_link", latency: usualLatency,
	}
}

// breakLink plans to cut the link between two nodes, in either direction or both.
func (w *World) breakLink(rng *rand.Rand, a, b *node) func() (end func()) {
	there, back := faults.Cut[hostID]{a.host, b.host}, faults.Cut[hostID]{b.host, a.host}
	cuts := faults.Pick(rng, []faults.Cut[hostID]{there}, []faults.Cut[hostID]{back}, []faults.Cut[hostID]{there, back})
	return func() func() {
		w.event("a link breaks: %v", cuts)
		var heals []func()
		for _, c := range cuts {
			heals = append(heals, w.net.sever(c[0], c[1]))
		}
		return callAll(heals)
	}
}

func callAll(all []func()) func() {
	return func() {
		for _, f := range all {
			f()
		}
	}
}

// injectHalfFailure runs the profile's half failure, and checks that the cluster works in spite of it.
func (w *World) injectHalfFailure() {
	rng := rand.New(rand.NewPCG(w.seed, 4))
	check := newAvailability(w)
	if !check.prepare() || !w.converges() {
		return
	}
	leader, others := w.quorumRoles(rng)
	if leader == nil {
		return
	}
	e := w.profile.halfFailure.plan(w, rng, leader, others)
	firstEvent := len(w.eventsSince(0))
	for i := range w.profile.episodes {
		if i > 0 {
			w.sleep(remission)
		}
		w.faults++
		end := e.begin()
		if w.sleep(failoverLimit) {
			check.run(e.latency, e.metadataLag)
		}
		end()
		w.event("the %s ends", w.profile.halfFailure.name)
	}
	if w.ctx.Err() == nil {
		w.checkElections(w.eventsSince(firstEvent), len(e.unfit) > 0)
		w.checkDiagnosis(w.eventsSince(firstEvent), e)
	}
}

// quorumRoles returns the leader of the metadata quorum, or nil after a violation, and the other nodes.
func (w *World) quorumRoles(rng *rand.Rand) (leader *node, others []*node) {
	defer w.operator.kafka.close()
	var q admin.Quorum
	w.operator.until("the quorum has a leader", func(ctx context.Context, c admin.Cluster) (err error) {
		q, err = c.Quorum(ctx)
		return err
	})
	for _, n := range w.nodes() {
		if int32(n.host) == q.Leader {
			leader = n
		} else {
			others = append(others, n)
		}
	}
	rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return leader, others
}

func (w *World) eventsSince(first int) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.events[first:])
}

var (
	electionEvent = regexp.MustCompile(`msg="leadership changed".* log_uid=(\w+) .*role=StateLeader`)
	unfitEvent    = regexp.MustCompile(`msg="node is unfit to lead" node=(\d+) cause=(\w+)`)
)

// checkElections checks that leadership does not flap, and that it stays where it is if no node is worse than the
// others.
func (w *World) checkElections(events []string, hasVictim bool) {
	limit := 0
	if hasVictim {
		limit = maxElections
	}
	elections := map[string]int{}
	for _, line := range events {
		if m := electionEvent.FindStringSubmatch(line); m != nil {
			elections[m[1]]++
			if elections[m[1]] == limit+1 {
				w.violate("leadership flaps: log %s has had more than %d elections", m[1], limit)
			}
		}
	}
}

// checkDiagnosis checks that the victims, and only they, have logged the cause.
func (w *World) checkDiagnosis(events []string, e episode) {
	causes := map[string][]string{}
	for _, line := range events {
		if m := unfitEvent.FindStringSubmatch(line); m != nil {
			causes[m[1]] = append(causes[m[1]], m[2])
		}
	}
	for _, n := range w.nodes() {
		logged := causes[fmt.Sprint(n.host)]
		if victim := slices.Contains(e.unfit, n); victim && !slices.Contains(logged, e.cause) {
			w.violate("%v has logged the problems %v, but not %s", n, logged, e.cause)
		} else if !victim && len(logged) > 0 {
			w.violate("%v is healthy, but has logged the problems %v", n, logged)
		}
	}
}

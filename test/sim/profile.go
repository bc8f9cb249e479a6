package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/faults"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/txn"
)

// Profile holds the parameters of a simulation, derived from its seed.
type Profile struct {
	nodes           int
	partitions      int32
	delay           time.Duration  // maximum packet delay
	diskTime        time.Duration  // duration of a sync without faults
	duration        time.Duration  // duration of the fault phase
	pace            time.Duration  // maximum time between two faults
	downtime        time.Duration  // maximum time before a crashed node restarts
	recoveryTimeout time.Duration  // time allowed for recovery after the faults
	producers       int            // idempotent producers
	plain           int            // non-idempotent producers
	members         int            // members of a classic consumer group
	consumers       int            // members of a group of the consumer protocol (KIP-848)
	retriers        int            // consumers that fail messages; 0 or 1
	updaters        int            // producers of the compacted topic; 0 means no such topic
	rocketTable     bool           // RocketMQ clients also use the compacted topic
	segment         time.Duration  // segment.ms of the compacted topic
	deletions       time.Duration  // delete.retention.ms of the compacted topic
	cleaning        time.Duration  // log.cleaner.backoff.ms
	transactors     int            // transactional producers, each with its own id
	rivals          int            // transformers that share one transactional id
	processors      int            // transformers that are members of a group
	poppers         int            // POP consumers of tasks
	sharers         int            // Kafka share consumers in the same group
	mqtt            bool           // MQTT clients with persistent sessions
	tiered          bool           // topics use tiered storage; see bucket.go
	think           time.Duration  // maximum pause between a client's batches
	weights         faults.Weights // fault weights
	copied          bool           // the cluster starts from copies of its disks; see World.restore

	// halfFailure, if set, replaces the random faults, and occurs episodes times.
	halfFailure *halfFailure
	episodes    int

	// extraDisk gives every node a second log directory.
	extraDisk bool
	// smallSegments makes logs roll and drop segments, so that there are sidecars and packs.
	smallSegments bool

	// Injected bugs. A simulation with one of them must fail.
	breaks      rocketcore.InjectedFaults
	groupFaults group.InjectedFaults
	txnFaults   txn.InjectedFaults
	noSync      bool // group commits of shards are not synced
	noRepair    bool // corruption is detected but not repaired
	amnesia     bool // nodes restart with their shards as of their previous start, and still vote

	fitnessFaults config.FitnessFaults // injected bugs too

	clockError time.Duration // how early a timer may fire, because clocks may be wrong
	fillsDisks bool
}

// NewProfile generates the profile of a seed.
func NewProfile(seed uint64) *Profile {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := &Profile{
		nodes: 3, partitions: int32(faults.Pick(rng, 1, 3, 4)),
		delay:           faults.Pick(rng, 200*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond),
		diskTime:        faults.Pick(rng, 0, 100*time.Microsecond, 5*time.Millisecond),
		duration:        6*time.Second + time.Duration(rng.Int64N(int64(10*time.Second))),
		pace:            faults.Pick(rng, 500*time.Millisecond, 2*time.Second, 4*time.Second),
		downtime:        faults.Pick(rng, 200*time.Millisecond, time.Second, 4*time.Second),
		recoveryTimeout: 90 * time.Second,
		producers:       2 + rng.IntN(2), think: faults.Pick(rng, 30*time.Millisecond, 200*time.Millisecond),
		plain: rng.IntN(2), members: faults.Pick(rng, 0, 0, 2, 3), retriers: rng.IntN(2),
	}
	var usual []int
	for _, f := range allFaults {
		usual = append(usual, f.weight)
	}
	p.weights = faults.Weigh(rng, usual...)
	p.derive()
	p.updaters = faults.Pick(rng, 0, 1, 2)
	p.segment = faults.Pick(rng, 50*time.Millisecond, 300*time.Millisecond, time.Second)
	p.deletions = faults.Pick(rng, 3*time.Second, 6*time.Second)
	p.cleaning = faults.Pick(rng, 100*time.Millisecond, 500*time.Millisecond, 2*time.Second)
	p.rocketTable = rng.IntN(2) == 0
	p.transactors = faults.Pick(rng, 0, 1, 2)
	p.rivals = faults.Pick(rng, 0, 2)
	p.consumers = faults.Pick(rng, 0, 2, 3)
	p.processors = faults.Pick(rng, 0, 0, 2)
	p.poppers = faults.Pick(rng, 0, 0, 2)
	p.sharers = faults.Pick(rng, 0, 0, 2)
	p.smallSegments = rng.IntN(3) == 0
	return p
}

// tableByBoth reports whether clients of both protocols use a compacted topic.
func (p *Profile) tableByBoth() bool { return p.updaters > 0 && p.rocketTable }

// ledger reports whether the simulation has transactions.
func (p *Profile) ledger() bool { return p.transactors+p.rivals+p.processors > 0 }

// idle keeps only the clients that always run: one consumer, and one producer each of delayed and transactional
// messages.
func (p *Profile) idle() {
	p.producers = 0
	p.plain = 0
	p.members = 0
	p.consumers = 0
	p.retriers = 0
	p.updaters = 0
	p.transactors = 0
	p.rivals = 0
	p.processors = 0
	p.poppers, p.sharers = 0, 0
}

// only enables the named faults and disables all others.
func (p *Profile) only(names ...string) {
	for i, f := range allFaults {
		p.weights[i] = 0
		if slices.Contains(names, f.name) {
			p.weights[i] = 1
		}
	}
	p.derive()
}

// derive sets the fields that follow from the enabled faults.
func (p *Profile) derive() {
	p.fillsDisks = p.enables("full", "pressure")
	if p.clockError = 0; p.enables("clock") {
		p.clockError = 6 * time.Second // a log trusts a clock that is up to 5 s ahead of the others
	}
}

// enables reports whether any of the named faults can occur.
func (p *Profile) enables(names ...string) bool {
	for i, f := range allFaults {
		if p.weights[i] > 0 && slices.Contains(names, f.name) {
			return true
		}
	}
	return false
}

// dropsSegments reports whether logs may drop segments during the simulation.
func (p *Profile) dropsSegments() bool { return p.smallSegments || p.fillsDisks }

// groups returns the group coordinator settings, with timeouts short enough for a simulation.
func (p *Profile) groups() group.Options {
	return group.Options{
		MinSessionTimeout: time.Second, InitialRebalanceDelay: 100 * time.Millisecond,
		ConsumerSession: consumerSession, MinConsumerSession: consumerSession, ConsumerInterval: consumerInterval,
		MinConsumerInterval: consumerInterval,
		InjectedFaults:      p.groupFaults,
	}
}

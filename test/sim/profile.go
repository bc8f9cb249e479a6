package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/faults"
	"github.com/duolog/duolog/rocketcore"
	"github.com/duolog/duolog/rocketcore/group"
	"github.com/duolog/duolog/rocketcore/txn"
)

// Profile is what a seed decides about a simulation before it begins.
type Profile struct {
	nodes       int
	partitions  int32
	delay       time.Duration  // of a packet, at most
	diskTime    time.Duration  // of a sync, while no fault makes it slow
	duration    time.Duration  // of the faults
	pace        time.Duration  // two faults lie at most this far apart
	downtime    time.Duration  // at most, before a crashed node starts again
	patience    time.Duration  // for service when the faults have ended
	producers   int            // idempotent ones
	plain       int            // producers that are not
	members     int            // of a group that divides the topic among them
	consumers   int            // members of a group of the consumer protocol (KIP-848)
	retriers    int            // consumers that fail; 0 or 1
	updaters    int            // producers of the compacted topic; 0: there is none
	rocketTable bool           // RocketMQ clients write and read it, too
	segment     time.Duration  // segment.ms of the compacted topic
	deletions   time.Duration  // delete.retention.ms of the compacted topic
	cleaning    time.Duration  // log.cleaner.backoff.ms
	transactors int            // producers of transactions, each with an id of its own
	rivals      int            // transformers that have one transactional id together
	processors  int            // transformers that are members of a group
	poppers     int            // consumers that pop tasks
	sharers     int            // members of the same group that are Kafka's share consumers
	think       time.Duration  // at most, between two batches of a client
	weights     faults.Weights // of faults
	copied      bool           // the cluster begins on copies of its disks, see World.restore

	// smallSegments makes logs roll and drop segments, so that there are sidecars and packs.
	smallSegments bool

	// Deliberate breakages. A simulation with one of them must fail.
	breaks      rocketcore.InjectedFaults
	groupFaults group.InjectedFaults
	txnFaults   txn.InjectedFaults
	noSync      bool // group commits of shards are not synced
	noRepair    bool // corruption is detected and not repaired
	amnesia     bool // nodes come back with the shards that they had when they started the last time, and vote

	clockError time.Duration // how early a timer may fire, because clocks may be wrong
}

// NewProfile draws one.
func NewProfile(seed uint64) *Profile {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := &Profile{
		nodes: 3, partitions: int32(faults.Pick(rng, 1, 3, 4)),
		delay:     faults.Pick(rng, 200*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond),
		diskTime:  faults.Pick(rng, 0, 100*time.Microsecond, 5*time.Millisecond),
		duration:  6*time.Second + time.Duration(rng.Int64N(int64(10*time.Second))),
		pace:      faults.Pick(rng, 500*time.Millisecond, 2*time.Second, 4*time.Second),
		downtime:  faults.Pick(rng, 200*time.Millisecond, time.Second, 4*time.Second),
		patience:  90 * time.Second,
		producers: 2 + rng.IntN(2), think: faults.Pick(rng, 30*time.Millisecond, 200*time.Millisecond),
		plain: rng.IntN(2), members: faults.Pick(rng, 0, 0, 2, 3), retriers: rng.IntN(2),
	}
	var usual []int
	for _, f := range allFaults {
		usual = append(usual, f.often)
	}
	p.weights = faults.Weigh(rng, usual...)
	p.believeClocks()
	p.updaters, p.segment = faults.Pick(rng, 0, 1, 2), faults.Pick(rng, 50*time.Millisecond, 300*time.Millisecond, time.Second)
	p.deletions, p.cleaning = faults.Pick(rng, 3*time.Second, 6*time.Second), faults.Pick(rng, 100*time.Millisecond, 500*time.Millisecond, 2*time.Second)
	p.rocketTable = rng.IntN(2) == 0
	p.transactors, p.rivals = faults.Pick(rng, 0, 1, 2), faults.Pick(rng, 0, 2)
	p.consumers, p.processors = faults.Pick(rng, 0, 2, 3), faults.Pick(rng, 0, 0, 2)
	p.poppers, p.sharers = faults.Pick(rng, 0, 0, 2), faults.Pick(rng, 0, 0, 2)
	p.smallSegments = rng.IntN(3) == 0
	return p
}

// tableByBoth says whether there is a compacted topic that clients of both protocols use.
func (p *Profile) tableByBoth() bool { return p.updaters > 0 && p.rocketTable }

// ledger says whether there are transactions.
func (p *Profile) ledger() bool { return p.transactors+p.rivals+p.processors > 0 }

// idle leaves the cluster to those that are always there: one consumer, and one producer each of delayed and transactional messages.
func (p *Profile) idle() {
	p.producers, p.plain, p.members, p.consumers, p.retriers, p.updaters, p.transactors, p.rivals, p.processors = 0, 0, 0, 0, 0, 0, 0, 0, 0
	p.poppers, p.sharers = 0, 0
}

// only makes some faults happen and no others.
func (p *Profile) only(names ...string) {
	for i, f := range allFaults {
		p.weights[i] = 0
		if slices.Contains(names, f.name) {
			p.weights[i] = 1
		}
	}
	p.believeClocks()
}

// believeClocks sets how far clocks can be trusted: fully, unless they are among the faults.
func (p *Profile) believeClocks() {
	p.clockError = 0
	for i, f := range allFaults {
		if f.name == "clock" && p.weights[i] > 0 {
			p.clockError = 6 * time.Second // a log believes a clock that is 5 s ahead of the others'
		}
	}
}

// groups are the settings of group coordinators, with times that a simulation lives to see.
func (p *Profile) groups() group.Options {
	return group.Options{
		MinSessionTimeout: time.Second, InitialRebalanceDelay: 100 * time.Millisecond,
		ConsumerSession: consumerSession, MinConsumerSession: consumerSession, ConsumerInterval: consumerInterval, MinConsumerInterval: consumerInterval,
		InjectedFaults: p.groupFaults,
	}
}

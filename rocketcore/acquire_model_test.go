package rocketcore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/raftlog"
	"github.com/duolog/duolog/rocketcore/message"
)

// leaseModel leases records of a queue to group members on three replicas, and tracks the expected state of each
// record.
type leaseModel struct {
	t          *testing.T
	rng        *rand.Rand
	net        *network
	disks      map[raftlog.ReplicaID]*vfs.Fault
	clock      *skipClock
	queue      message.Queue
	dead       message.Queue // dead-letter queue
	end        message.Offset
	keys       map[message.Offset]string // message groups
	groups     []*modelGroup
	holder     uint64
	violations []string // violations found
	counts     struct{ again, late, dead, repeated, overtook int }
}

// modelGroup is a group and the expected state of its records.
type modelGroup struct {
	name    string
	ordered bool
	byGroup bool // ordered per message group
	records map[message.Offset]*modelLease
	moved   int
}

// modelLease is the expected state of a leased record.
type modelLease struct {
	holder     uint64 // 0 if not held
	deliveries int
	acked      bool
	rejected   bool  // rejected
	until      int64 // lease expiry, log time
}

const maxModelDeliveries = 4 // delivery limit

// TestLeaseModel runs random histories of consumers that acknowledge, fail, hang and extend leases, with clock jumps,
// restarts, power losses and leader changes. An acknowledged or held record must not be redelivered. An expired one
// must be, with the correct delivery count, until it becomes a dead letter.
func TestLeaseModel(t *testing.T) {
	var again, late, dead, repeated, overtook int
	all := runSeeds(t, 10, func(t *testing.T, seed uint64) {
		bubble.Test(t, func(t *testing.T) {
			l := newLeaseModel(t, seed, InjectedFaults{})
			l.run(600)
			if len(l.violations) > 0 {
				t.Error(l.violations[0])
			}
			again, late, dead, repeated = again+l.counts.again, late+l.counts.late, dead+l.counts.dead,
				repeated+l.counts.repeated
			overtook += l.counts.overtook
		})
	})
	if !all {
		return
	}
	if again < 100 || late < 20 || dead < 20 || repeated < 5 {
		t.Errorf("only %d records were redelivered, %d acknowledged late, %d dead-lettered, and %d acquisitions were "+
			"made again", again, late, dead, repeated)
	}
	if overtook < 50 {
		t.Errorf("only %d records were leased while another message group was held", overtook)
	}
}

// TestLeaseModelDetectsFaults injects faults and expects the model to detect each one.
func TestLeaseModelDetectsFaults(t *testing.T) {
	for name, breaks := range map[string]InjectedFaults{
		"leased twice": {LeaseTwice: true}, "acknowledged and leased": {ForgetAccepted: true},
		"not counted": {Uncounted: true}, "dropped": {DropLapsed: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l := newLeaseModel(t, 1, breaks)
				l.run(300)
				if len(l.violations) == 0 {
					t.Error("the model has noticed nothing")
				}
			})
		})
	}
}

func newLeaseModel(t *testing.T, seed uint64, breaks InjectedFaults) *leaseModel {
	l := &leaseModel{
		t: t, rng: rand.New(rand.NewPCG(seed, 41)), clock: &skipClock{}, queue: testQueue(1, 0), dead: testQueue(2, 0),
		disks: map[raftlog.ReplicaID]*vfs.Fault{},
		groups: []*modelGroup{
			{name: "free"}, {name: "ordered", ordered: true}, {name: "by message group", ordered: true, byGroup: true},
		},
		keys: map[message.Offset]string{},
	}
	for _, g := range l.groups {
		g.records = map[message.Offset]*modelLease{}
	}
	l.net = &network{stores: map[raftlog.ReplicaID]*Store{}, change: func(cfg *Config) {
		cfg.Options.Log.Now, cfg.InjectedFaults = l.clock.now, breaks
		cfg.Options.Log.SegmentBytes, cfg.Options.Log.CheckpointBytes = 64<<10, 8<<10
	}}
	for id := range raftlog.ReplicaID(3) {
		l.disks[id+1] = vfs.NewFault(seed + uint64(id))
		l.net.openOn(t, l.disks[id+1], id+1, []raftlog.ReplicaID{1, 2, 3})
	}
	if err := l.net.leader(t).Queues().Open(context.Background(), []message.Queue{l.queue, l.dead}); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *leaseModel) close() {
	for _, s := range l.net.stores {
		_ = s.Close()
	}
	l.net.wires.Wait()
}

func (l *leaseModel) run(steps int) {
	defer l.close()
	for range steps {
		l.step()
		if len(l.violations) > 0 || l.t.Failed() {
			return
		}
	}
	l.finish()
}

func (l *leaseModel) step() {
	g := l.groups[l.rng.IntN(len(l.groups))]
	switch n := l.rng.IntN(100); {
	case n < 15:
		for range 1 + l.rng.IntN(5) {
			l.write()
		}
	case n < 45:
		l.acquire(g, 1+l.rng.IntN(6))
	case n < 85:
		l.acknowledge(g)
	case n < 94:
		l.pass(time.Duration(l.rng.IntN(20)) * time.Second)
	default:
		l.restart()
	}
}

// lead runs do on the leader, and retries on the next leader if leadership changes.
func (l *leaseModel) lead(do func(*Store) error) {
	l.t.Helper()
	for {
		err := do(l.net.leader(l.t))
		if err == nil {
			return
		}
		if !errors.Is(err, ErrNotLeader) {
			l.t.Fatal(err)
		}
	}
}

// pass advances the clocks and waits until the log time has followed.
func (l *leaseModel) pass(d time.Duration) {
	l.clock.step(d)
	<-time.After(5 * time.Second) // virtual time
}

// write stores a record in one of six message groups, or occasionally in none.
func (l *leaseModel) write() {
	key := ""
	if l.rng.IntN(40) > 0 {
		key = fmt.Sprint("order-", l.rng.IntN(6))
	}
	l.writeOf(key)
}

func (l *leaseModel) writeOf(messageGroup string) {
	r := message.Record{Timestamp: int64(l.end), Value: fmt.Appendf(nil, "%300d", l.end)}
	if messageGroup != "" {
		r.Headers = []message.Header{{Key: message.PropertyShardingKey, Value: []byte(messageGroup)}}
	}
	l.lead(func(s *Store) error {
		at, err := s.Append(Append{Queue: l.queue, Batch: message.Build([]message.Record{r}, message.BuildOptions{})}).
			Wait(context.Background())
		for ; err == nil && l.end <= at.BaseOffset; l.end++ { // a failed attempt may also have stored it
			l.keys[l.end] = messageGroup
		}
		return err
	})
}

func (l *leaseModel) report(format string, args ...any) {
	l.violations = append(l.violations, fmt.Sprintf(format, args...))
}

// acquire acquires records for a member, and sometimes retries as if the response was lost.
func (l *leaseModel) acquire(g *modelGroup, n int) (got int) {
	l.holder++
	a := Acquisition{Group: g.name, Queue: l.queue, Holder: l.holder,
		For: time.Duration(1+l.rng.IntN(30)) * time.Second, Ordered: g.ordered, Records: n,
		MaxDeliveries:  maxModelDeliveries,
		ByMessageGroup: g.byGroup, Limit: 50, Attempt: l.holder,
		Take: func(*Found, *message.Record, *message.Attributes, message.Offset, int) Choice { return Take }}
	first := l.acquireOnce(g, &a)
	if len(first.Records) > 0 && l.rng.IntN(8) == 0 {
		l.counts.repeated++
		l.holder++
		a.Holder = l.holder
		again := l.acquireOnce(g, &a)
		if len(again.Records) != len(first.Records) {
			l.report("group %s: leased %v, and after a lost response %v", g.name, first.Records, again.Records)
		}
	}
	for _, s := range first.Exhausted {
		l.deadLetter(g, s)
	}
	return len(first.Records) + len(first.Exhausted)
}

func (l *leaseModel) acquireOnce(g *modelGroup, a *Acquisition) (got Acquired) {
	l.lead(func(s *Store) error {
		acquiring, err := s.Leases().Acquire(context.Background(), a)
		if err == nil {
			got, err = acquiring.Wait(context.Background())
		}
		return err
	})
	now := got.Until - a.For.Milliseconds()
	for _, leased := range got.Records {
		r := g.records[leased.Offset]
		if r == nil {
			r = &modelLease{}
			g.records[leased.Offset] = r
		}
		repeats := r.holder != 0 && r.holder == a.Attempt && r.until > now
		if !repeats {
			r.deliveries++
		}
		switch {
		case r.acked || r.rejected:
			l.report("group %s: offset %d is leased after it was acknowledged", g.name, leased.Offset)
		case r.until > now && !repeats:
			l.report("group %s: offset %d is leased at %d, but is already leased until %d", g.name, leased.Offset, now,
				r.until)
		case int(leased.Count) != r.deliveries:
			l.report("group %s: offset %d is leased for the %dth time, want %d", g.name, leased.Offset, leased.Count,
				r.deliveries)
		case g.ordered && !repeats:
			l.inOrder(g, leased.Offset, a.Holder)
		}
		if r.deliveries > 1 {
			l.counts.again++
		}
		r.holder, r.until = a.Holder, got.Until
	}
	return got
}

// inOrder checks that all earlier records are acknowledged or leased to the same holder. Records of other message
// groups are exempt if the group is ordered per message group.
func (l *leaseModel) inOrder(g *modelGroup, at message.Offset, holder uint64) {
	overtakes := false
	for before := range at {
		if r := g.records[before]; r != nil &&
			(r.acked || r.rejected || r.holder == holder || r.deliveries >= maxModelDeliveries) {
			continue
		}
		if own, other := l.keys[at], l.keys[before]; !g.byGroup || own == other || own == "" || other == "" {
			l.report("group %s: offset %d is leased before %d is acknowledged", g.name, at, before)
			return
		}
		overtakes = true
	}
	if overtakes {
		l.counts.overtook++
	}
}

// deadLetter moves an exhausted record to the dead-letter queue.
func (l *leaseModel) deadLetter(g *modelGroup, s ExhaustedRecord) {
	r := g.records[s.Offset]
	if r == nil || r.acked || r.deliveries < maxModelDeliveries && !r.rejected {
		l.report("group %s: offset %d, %+v, is reported as exhausted", g.name, s.Offset, r)
		return
	}
	l.lead(func(store *Store) error {
		_, err := store.Leases().Move(context.Background(), g.name, l.queue, s.Offset,
			&Append{Queue: l.dead, Batch: batchOf(1, fmt.Sprint(g.name, s.Offset))})
		return err
	})
	r.acked = true
	g.moved++
	l.counts.dead++
}

// acknowledge sends an acknowledgement for a record, from its holder or from another member.
func (l *leaseModel) acknowledge(g *modelGroup) {
	if len(g.records) == 0 {
		return
	}
	at := message.Offset(l.rng.IntN(len(g.records)))
	r := g.records[at]
	if r == nil {
		return // the group has skipped no records
	}
	item := Acknowledgement{Offset: at, Holder: r.holder, Do: Accept}
	if l.rng.IntN(10) == 0 {
		item.Holder = 1 + l.rng.Uint64N(l.holder)
	}
	switch l.rng.IntN(10) {
	case 0, 1:
		item.Do, item.For = Release, l.rng.Int64N(3)*5000
	case 2, 3:
		item.Do, item.For = Extend, l.rng.Int64N(40_000)
	case 4:
		item.Do = Reject
	case 5:
		item.Do = Return
	}
	var before int64
	var errs []error
	l.lead(func(s *Store) (err error) {
		before = s.Now()
		errs, _, err = s.Leases().Acknowledge(context.Background(), g.name, l.queue, []Acknowledgement{item})
		return err
	})
	valid := !r.acked && r.holder != 0 && item.Holder == r.holder
	if (errs[0] == nil) != valid {
		l.report("group %s: %+v of %+v returned %v", g.name, item, r, errs[0])
		return
	}
	if !valid {
		return
	}
	if r.until <= before {
		l.counts.late++
	}
	switch item.Do {
	case Accept:
		r.acked = true
	case Release:
		r.holder, r.until = 0, before+item.For
	case Extend:
		r.until = before + item.For
	case Reject:
		r.holder, r.until, r.rejected = 0, before, true
	case Return:
		r.holder, r.until = 0, before
		r.deliveries--
	}
}

// restart stops a replica, cleanly or by power loss, and reopens it.
func (l *leaseModel) restart() {
	id := raftlog.ReplicaID(1 + l.rng.IntN(3))
	l.net.mu.Lock()
	s := l.net.stores[id]
	delete(l.net.stores, id)
	l.net.mu.Unlock()
	if l.rng.IntN(2) == 0 {
		l.disks[id].Crash()
		_ = s.Close() // the disk has failed
		l.disks[id] = l.disks[id].Reboot(vfs.RandomLoss(l.rng.Uint64()))
	} else if err := s.Close(); err != nil {
		l.t.Fatal(err)
	}
	l.net.openOn(l.t, l.disks[id], id, []raftlog.ReplicaID{1, 2, 3})
}

// finish expires all leases until every record is acknowledged or dead-lettered.
func (l *leaseModel) finish() {
	for _, g := range l.groups {
		for idle := 0; idle < 2 && len(l.violations) == 0; {
			l.pass(time.Minute)
			idle++
			if l.acquire(g, 40) > 0 {
				idle = 0
			}
		}
		for at := range l.end {
			if r := g.records[at]; r == nil || !r.acked {
				l.report("group %s: offset %d, %+v, does not come again", g.name, at, r)
				return
			}
		}
		leased, ok := l.net.leader(l.t).Leases().Progress(g.name, l.queue)
		if l.end > 0 && (!ok || leased.Acknowledged != l.end || leased.InFlight != 0) {
			l.report("group %s acknowledged all records, but its state is %+v", g.name, leased)
		}
	}
	l.lead(func(s *Store) error {
		b, err := s.Bounds(l.dead)
		if moved := l.groups[0].moved + l.groups[1].moved + l.groups[2].moved; err == nil && int(b.End) != moved {
			l.report("there are %d dead letters, want %d", b.End, moved)
		}
		return err
	})
}

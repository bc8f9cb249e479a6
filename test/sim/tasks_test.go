package sim

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/remoting/client"
)

var leaseSeeds = flag.Uint64("sim.leases", 2, "number of seeds that TestSimLeases runs")

// leasesOnly makes a group of POP and share consumers the only workload.
func (p *Profile) leasesOnly(faults ...string) {
	p.only(faults...)
	p.idle()
	p.poppers, p.sharers, p.think = 2, 1, time.Second
}

// TestSimLeases runs leases through crashes, leader changes and clock jumps.
func TestSimLeases(t *testing.T) {
	for seed := *first; seed < *first+*leaseSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := NewProfile(seed)
			p.leasesOnly("kill", "power", "stop", "clock")
			if r := simulate(t, seed, p); len(r.Violations) > 0 {
				t.Error(formatTrace(r))
			}
		})
	}
}

// TestSimDetectsLeasesWithoutSafeguards disables the safeguards of leases, one at a time.
func TestSimDetectsLeasesWithoutSafeguards(t *testing.T) {
	for _, c := range []struct {
		name    string
		breakIt func(*Profile)
		reason  string
	}{
		{"a lease does not hide its record", func(p *Profile) {
			p.breaks.LeaseTwice = true
		}, "while another consumer has it"},
		{"acknowledgements are lost", func(p *Profile) { p.breaks.ForgetAccepted = true }, "after it was acknowledged"},
		{"attempts are not counted", func(p *Profile) { p.breaks.Uncounted = true }, "is miscounted"},
		{"an expired lease is dropped", func(p *Profile) {
			p.breaks.DropLapsed, p.recoveryTimeout = true, 30*time.Second
		}, "neither acknowledged nor a dead letter"},
	} {
		t.Run(c.name, func(t *testing.T) {
			expectDetection(t, func(p *Profile) {
				p.leasesOnly("kill")
				p.duration = 4 * time.Second
				c.breakIt(p)
			}, c.reason)
		})
	}
}

// TestHangingConsumer runs ten consumers of both protocols on one queue of a cluster. One takes a task and hangs. The
// others finish all other tasks meanwhile, and receive that task within 100 ms of virtual time after its invisible time
// expires.
func TestHangingConsumer(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name             string
		shares           bool          // the hanging consumer is a Kafka share consumer
		sharers          int           // share consumers among the nine others
		invisible, later time.Duration // later is the changed invisible time; 0 if unchanged
	}{
		{name: "POP", invisible: 1300 * ms},
		{name: "longer than many long polls", sharers: 4, invisible: 10010 * ms},
		{name: "extended", sharers: 4, invisible: 900 * ms, later: 2020 * ms},
		{name: "shortened", invisible: time.Hour, later: 310 * ms},
		{name: "shortened, for a share group", sharers: 9, invisible: time.Hour, later: 10 * ms},
		{name: "acquisition lock", shares: true, sharers: 9, invisible: shareLock},
		{name: "acquisition lock, for POP", shares: true, invisible: shareLock},
	} {
		t.Run(c.name, func(t *testing.T) {
			onOneQueue(t, func(t *testing.T, tasks *tasks, q client.Queue) {
				producer, popper, sharer := tasks.kafka("tasks", 91), newPopper(tasks, 100), newSharer(tasks, 120)
				defer producer.close()
				defer popper.close()
				defer sharer.close()
				tasks.write(producer, 1)
				due := time.Now().Add(c.invisible)
				var held []*popped
				if c.shares {
					sharer.acquire(0, 1, 0)
				} else {
					held = popper.pop(q, 1, c.invisible, 0)
				}
				stop := work(t, tasks, q, 9-c.sharers, c.sharers)
				defer stop()
				for range 40 {
					tasks.write(producer, 1)
				}
				if c.later > 0 {
					tasks.c.w.sleep(200 * ms) // the others are in long polls by then
					due = time.Now().Add(c.later)
					must.OK(t, popper.changeInvisibleTime(held[0], c.later))
				}
				tasks.c.w.sleep(time.Until(due) + time.Second)
				stop()
				if i := slices.IndexFunc(tasks.all[1:], func(k *task) bool {
					return len(k.deliveries) != 1 || k.accepted.IsZero() || k.accepted.After(due)
				}); i >= 0 {
					t.Errorf("a task has waited for the consumer that hangs: %+v", tasks.all[1+i])
				}
				got := tasks.all[0].deliveries
				if len(got) != 2 || got[1].attempt != 2 {
					t.Fatalf("its task was delivered %d times", len(got))
				}
				late := got[1].received.Sub(due)
				t.Logf("its task was redelivered %v after its due time", late)
				if late < -logTick || late > 100*ms {
					t.Error("that is not within 100 ms")
				}
			})
		})
	}
}

// onOneQueue runs a test on a cluster without faults whose task topic has one queue.
func onOneQueue(t *testing.T, test func(*testing.T, *tasks, client.Queue)) {
	bubble.Test(t, func(t *testing.T) {
		p := NewProfile(1)
		p.leasesOnly()
		p.partitions, p.delay, p.diskTime = 1, 200*time.Microsecond, time.Millisecond
		w := newWorld(1, p, nil)
		defer func() {
			w.end()
			if len(w.violations) > 0 {
				t.Error(w.violations)
			}
		}()
		c := newClients(w)
		if !w.awaitNodes(w.nodes()...) || !c.tasks.prepare() {
			return
		}
		w.sleep(10 * time.Second) // let the shards move to their preferred leaders
		r := newRocket(c, "test", 92)
		defer r.close()
		queues, err := r.queues(taskTopic)
		must.OK(t, err)
		test(t, c.tasks, queues[0])
	})
}

// work starts consumers that long-poll and acknowledge every task they receive.
func work(t *testing.T, tasks *tasks, q client.Queue, poppers, sharers int) (stop func()) {
	const wait = 1700 * time.Millisecond
	var all sync.WaitGroup
	goOn := func() bool { return !tasks.drained.Load() && tasks.c.w.ctx.Err() == nil }
	check := func(err error) {
		if err != nil {
			t.Error(fmt.Errorf("acknowledge: %w", err))
		}
	}
	for i := range poppers {
		p := newPopper(tasks, 101+i)
		all.Go(func() {
			defer p.close()
			for goOn() {
				for _, m := range p.pop(q, 1, time.Minute, wait) {
					check(p.ack(m))
				}
			}
		})
	}
	for i := range sharers {
		s := newSharer(tasks, 121+i)
		all.Go(func() {
			defer s.close()
			for goOn() {
				for _, r := range s.acquire(0, 1, wait) {
					check(s.accept(r))
				}
			}
		})
	}
	return func() {
		tasks.drained.Store(true)
		all.Wait()
	}
}

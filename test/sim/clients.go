package sim

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/duolog/duolog/test/harness/history"
)

// clients are all that use the cluster. Each has a machine and a goroutine of its own.
type clients struct {
	w       *World
	admin   *kafka
	closing chan struct{} // closed when they should finish what they have begun
	running sync.WaitGroup
	table   *table
	ledger  *ledger
	tasks   *tasks

	mu      sync.Mutex
	awaited map[history.Record]bool // guarded by mu; what was promised and comes later, or has come
}

func newClients(w *World) *clients {
	c := &clients{w: w, admin: w.newKafka("audit", 0), closing: make(chan struct{}), awaited: map[history.Record]bool{}}
	c.table, c.ledger, c.tasks = newTable(c), newLedger(c), &tasks{c: c}
	return c
}

// prepare waits until the cluster has the topics.
func (c *clients) prepare() bool {
	return c.insist("the topic can't be created", func() error { return c.admin.createTopic(c.w.profile.partitions) }) &&
		c.table.prepare() && c.ledger.prepare() && c.tasks.prepare()
}

// insist tries until it works, or the cluster has had time enough.
func (c *clients) insist(what string, try func() error) bool {
	deadline := time.Now().Add(c.w.profile.patience)
	for {
		err := try()
		if err == nil {
			return true
		}
		if time.Now().After(deadline) {
			c.w.violate("%s within %v: %v", what, c.w.profile.patience, err)
		}
		if !c.admin.pause() {
			return false
		}
	}
}

func (c *clients) start() {
	for i := range c.w.profile.producers {
		c.running.Go(newProducer(c, i+1).run)
	}
	c.running.Go(newConsumer(c, 11, "billing").run)
	c.running.Go(newDelayer(c, 21).run)
	c.running.Go(newDecider(c, 22).run)
	for i := range c.w.profile.plain {
		c.running.Go(newPlain(c, 31+i).run)
	}
	group := &rebalances{}
	for i := range c.w.profile.members {
		c.running.Go(newMember(c, 41+i, group).run)
	}
	division := newDivision(c, "shipping")
	for i := range c.w.profile.consumers {
		c.running.Go(newConsumerMember(c, 45+i, division).run)
	}
	for range c.w.profile.retriers {
		c.running.Go(newRetrier(c, 51).run)
	}
	if c.w.profile.smallSegments {
		c.running.Go(c.writeScratch)
	}
	c.table.start()
	c.ledger.start()
	c.tasks.start()
}

// over says that clients should not begin anything new.
func (c *clients) over() bool { return isClosed(c.closing) || c.w.ctx.Err() != nil }

// finish lets the clients end what they have begun.
func (c *clients) finish() bool {
	close(c.closing)
	done := make(chan struct{})
	go func() {
		c.running.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(c.w.profile.patience):
		c.w.violate("the clients get no answers within %v, though all faults are over", c.w.profile.patience)
	}
	<-done
	return c.w.ctx.Err() == nil
}

// await has the audit wait for a record that was promised for later.
func (c *clients) await(r history.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaited[r] = true
}

// come notes that the audit has found a record, and counts those that are still to come.
func (c *clients) come(r history.Record) (missing int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.awaited, r)
	return len(c.awaited)
}

// audit reads every queue from its first record to its end, and what was promised and has not come yet. What never comes is for the
// judge.
func (c *clients) audit() bool {
	defer c.admin.close()
	deadline := time.Now().Add(c.w.profile.patience)
	next := make([]int64, c.w.profile.partitions)
	for p := range c.w.profile.partitions {
		c.w.log("audit", history.Event{Verb: history.Start, Queue: queueName(p)})
	}
	failures := newAuditor(c, 1)
	defer failures.close()
	for {
		if !failures.audit() {
			return false
		}
		for p := range c.w.profile.partitions {
			if !c.auditQueue(p, &next[p]) {
				return false
			}
		}
		if c.come(history.Record{}) == 0 || time.Now().After(deadline) {
			return true
		}
		c.w.sleep(time.Second)
	}
}

// auditQueue reads a queue to its present end.
func (c *clients) auditQueue(partition int32, next *int64) bool {
	queue, end := queueName(partition), int64(0)
	c.w.log("audit", history.Event{Verb: history.Look, Queue: queue})
	if !c.insist("a queue's end can't be told", func() (err error) {
		end, err = c.admin.end(partition)
		return err
	}) {
		return false
	}
	c.w.log("audit", history.Event{Verb: history.End, Queue: queue, Offset: end})
	for *next < end {
		if !c.insist("a queue can't be read", func() error {
			records, err := c.admin.fetch(partition, *next)
			for _, r := range records {
				found := c.named(r.value)
				c.come(found)
				c.w.log("audit", history.Event{Verb: history.Found, Queue: queue, Offset: r.offset, Record: found})
				*next = r.offset + 1
			}
			if err == nil && len(records) == 0 {
				return fmt.Errorf("%v has nothing at %d and ends at %d", queue, *next, end)
			}
			return err
		}) {
			return false
		}
	}
	return true
}

// named is the record whose name a value is.
func (c *clients) named(value string) history.Record {
	r, err := history.ParseRecord(value)
	if err != nil {
		c.w.violate("a record holds what nobody has sent: %q", value)
	}
	return r
}

func queueName(partition int32) history.Queue {
	return history.Queue{Topic: topic, Name: strconv.Itoa(int(partition))}
}

// log notes an event of a client.
func (w *World) log(client string, e history.Event) {
	e.Client = client
	w.history.Add(e)
}

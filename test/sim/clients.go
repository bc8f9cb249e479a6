package sim

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/duolog/duolog/test/harness/history"
)

// clients are all clients of the cluster. Each has its own machine and goroutine.
type clients struct {
	w       *World
	admin   *kafka
	closing chan struct{} // closed when clients should finish their current work
	running sync.WaitGroup
	table   *table
	ledger  *ledger
	tasks   *tasks

	mu      sync.Mutex
	awaited map[history.Record]bool // guarded by mu; delayed records that the audit has not found yet
}

func newClients(w *World) *clients {
	c := &clients{w: w, admin: w.newKafka("audit", 0), closing: make(chan struct{}), awaited: map[history.Record]bool{}}
	c.table = newTable(c)
	c.ledger = newLedger(c)
	c.tasks = &tasks{c: c}
	return c
}

// prepare waits until the cluster has the topics.
func (c *clients) prepare() bool {
	return c.retry("topic creation failed", func() error {
		return c.admin.createTopic(c.w.profile.partitions, c.w.tierSettings()...)
	}) && c.table.prepare() && c.ledger.prepare() && c.tasks.prepare()
}

// retry retries until try succeeds or the recovery timeout expires.
func (c *clients) retry(description string, try func() error) bool {
	deadline := time.Now().Add(c.w.profile.recoveryTimeout)
	for {
		err := try()
		if err == nil {
			return true
		}
		if time.Now().After(deadline) {
			c.w.violate("%s within %v: %v", description, c.w.profile.recoveryTimeout, err)
		}
		if !c.admin.pause() {
			return false
		}
	}
}

func (c *clients) start() {
	if c.w.profile.tiered {
		c.running.Go(c.useScratchTopic)
	}
	for i := range c.w.profile.producers {
		c.running.Go(newProducer(c, i+1).run)
	}
	c.running.Go(newConsumer(c, 11, "billing").run)
	c.running.Go(newDelayer(c, 21).run)
	c.running.Go(newDecider(c, 22).run)
	for i := range c.w.profile.plain {
		c.running.Go(newPlainProducer(c, 31+i).run)
	}
	group := &rebalances{}
	for i := range c.w.profile.members {
		c.running.Go(newMember(c, 41+i, group).run)
	}
	division := newOwnership(c, "shipping")
	for i := range c.w.profile.consumers {
		c.running.Go(newConsumerMember(c, 45+i, division).run)
	}
	for range c.w.profile.retriers {
		c.running.Go(newRetrier(c, 51).run)
	}
	if c.w.profile.movesPartitions() {
		c.running.Go(newSleeper(c, 23).run)
	}
	if c.w.profile.smallSegments {
		c.running.Go(c.writeScratch)
	}
	if c.w.profile.mqtt {
		c.running.Go(c.runMQTT)
	}
	c.table.start()
	c.ledger.start()
	c.tasks.start()
}

// over reports whether clients should stop starting new work.
func (c *clients) over() bool { return isClosed(c.closing) || c.w.ctx.Err() != nil }

// finish waits for the clients to complete their current work.
func (c *clients) finish() bool {
	close(c.closing)
	done := make(chan struct{})
	go func() {
		c.running.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(c.w.profile.recoveryTimeout):
		c.w.violate("clients did not finish within %v after all faults ended", c.w.profile.recoveryTimeout)
	}
	<-done
	return c.w.ctx.Err() == nil
}

// await makes the audit wait for a record that will be delivered later.
func (c *clients) await(r history.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaited[r] = true
}

// markFound records that the audit has found a record, and returns the number of records still missing.
func (c *clients) markFound(r history.Record) (missing int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.awaited, r)
	return len(c.awaited)
}

// audit reads every queue from start to end, and waits for delayed records. Records that never arrive are reported by
// the history check.
func (c *clients) audit() bool {
	defer c.admin.close()
	deadline := time.Now().Add(c.w.profile.recoveryTimeout)
	next := make([]int64, c.w.profile.partitions)
	for p := range c.w.profile.partitions {
		c.w.log("audit", history.Event{Op: history.Start, Queue: queueName(p)})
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
		if c.markFound(history.Record{}) == 0 || time.Now().After(deadline) {
			return true
		}
		c.w.sleep(time.Second)
	}
}

// auditQueue reads a queue to its current end.
func (c *clients) auditQueue(partition int32, next *int64) bool {
	queue, end := queueName(partition), int64(0)
	c.w.log("audit", history.Event{Op: history.QueryEnd, Queue: queue})
	if !c.retry("reading a queue's end offset failed", func() (err error) {
		end, err = c.admin.end(partition)
		return err
	}) {
		return false
	}
	c.w.log("audit", history.Event{Op: history.End, Queue: queue, Offset: end})
	for *next < end {
		if !c.retry("reading a queue failed", func() error {
			records, err := c.admin.fetch(partition, *next)
			for _, r := range records {
				found := c.parseRecord(r.value)
				c.markFound(found)
				c.w.log("audit", history.Event{Op: history.Found, Queue: queue, Offset: r.offset, Record: found})
				*next = r.offset + 1
			}
			if err == nil && len(records) == 0 {
				return fmt.Errorf("%v returned no records at offset %d, but ends at %d", queue, *next, end)
			}
			return err
		}) {
			return false
		}
	}
	return true
}

// parseRecord parses a value into the record that it identifies.
func (c *clients) parseRecord(value string) history.Record {
	r, err := history.ParseRecord(value)
	if err != nil {
		c.w.violate("found a record that no client sent: %q", value)
	}
	return r
}

func queueName(partition int32) history.Queue {
	return history.Queue{Topic: topic, Name: strconv.Itoa(int(partition))}
}

// log records a client event.
func (w *World) log(client string, e history.Event) {
	e.Client = client
	w.history.Add(e)
}

package sim

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/test/harness/history"
)

// consumer repeatedly reads a queue from its group's committed offset and commits, keeping no state in between.
type consumer struct {
	c           *clients
	kafka       *kafka
	name, group string
	coordinator string      // address; empty if unknown
	membership  *membership // nil for a group without members, where any client may commit
}

func newConsumer(c *clients, number int, group string) *consumer {
	name := fmt.Sprintf("consumer-%d", number)
	return &consumer{c: c, name: name, group: group, kafka: c.w.newKafka(name, number)}
}

func (c *consumer) begin() {
	c.c.w.log(c.name, history.Event{Op: history.Join, Group: c.group})
}

func (c *consumer) run() {
	defer c.kafka.close()
	w := c.c.w
	c.begin()
	for !c.c.over() {
		c.visit(c.kafka.rng.Int32N(w.profile.partitions))
		w.sleep(time.Duration(c.kafka.rng.Int64N(int64(w.profile.think))))
	}
}

// visit consumes from one queue.
func (c *consumer) visit(partition int32) {
	w, queue := c.c.w, queueName(partition)
	w.log(c.name, history.Event{Op: history.FetchOffset, Group: c.group, Queue: queue})
	next, err := c.fetchOffset(partition)
	if err != nil {
		return
	}
	w.log(c.name, history.Event{Op: history.FetchedOffset, Group: c.group, Queue: queue, Offset: next})
	next = max(next, 0)
	w.log(c.name, history.Event{Op: history.Start, Queue: queue, Offset: next})
	for range 1 + c.kafka.rng.IntN(4) {
		records, err := c.kafka.fetch(partition, next)
		if err != nil {
			break
		}
		for _, r := range records {
			w.log(c.name,
				history.Event{Op: history.Read, Queue: queue, Offset: r.offset, Record: c.c.parseRecord(r.value)})
			next = r.offset + 1
		}
	}
	if c.membership.isStale() { // not recorded as a commit in the history
		if c.commit(partition, next) == nil {
			w.violate("%s committed in generation %d of group %s after generation %d had begun", c.name,
				c.membership.generation, c.group, c.membership.rebalances.known())
		}
		return
	}
	began := time.Now()
	w.log(c.name, history.Event{Op: history.Commit, Group: c.group, Queue: queue, Offset: next})
	if c.commit(partition, next) == nil {
		w.log(c.name, history.Event{Op: history.Committed, Group: c.group, Queue: queue, Offset: next})
		if c.membership != nil && c.membership.ownership != nil {
			c.membership.ownership.committed(c.membership.id, partition, began)
		}
	}
}

// request sends a request to the group's coordinator.
func (c *consumer) request(r kmsg.Request) (kmsg.Response, error) {
	if c.coordinator == "" {
		address, err := c.kafka.coordinator(groupCoordinator, c.group)
		if err != nil {
			return nil, err
		}
		c.coordinator = address
	}
	return c.kafka.request(c.coordinator, r)
}

func (c *consumer) fetchOffset(partition int32) (int64, error) {
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Version = 7
	r.Group = c.group
	r.RequireStable = true
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic, t.Partitions = topic, []int32{partition}
	r.Topics = append(r.Topics, t)
	response, err := c.request(r)
	if err == nil {
		result := response.(*kmsg.OffsetFetchResponse)
		if err = kerr.ErrorForCode(result.ErrorCode); err == nil {
			p := result.Topics[0].Partitions[0]
			if err = kerr.ErrorForCode(p.ErrorCode); err == nil {
				return p.Offset, nil
			}
		}
	}
	c.coordinator = ""
	return 0, err
}

func (c *consumer) commit(partition int32, offset int64) error {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version = 7
	r.Group = c.group
	r.Generation = -1
	if c.membership != nil {
		r.MemberID, r.Generation = c.membership.id, c.membership.generation
		if c.membership.ownership != nil {
			r.Version = 9
		}
	}
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = topic
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, offset
	t.Partitions = append(t.Partitions, p)
	r.Topics = append(r.Topics, t)
	response, err := c.request(r)
	if err == nil {
		err = kerr.ErrorForCode(response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}
	if err != nil {
		c.coordinator = ""
	}
	return err
}

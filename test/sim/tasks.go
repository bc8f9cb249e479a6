package sim

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// The topic whose records are leased, and the settings of the group that consumes it.
const (
	taskTopic   = "tasks"
	taskGroup   = "workers"
	maxAttempts = 3
	shareLock   = time.Second
)

// tasks models a topic that one group consumes both by POP and as a share group, with the history of each record. A
// record's value is its number.
type tasks struct {
	c       *clients
	id      [16]byte    // topic id
	drained atomic.Bool // the group has finished every task, and its members may stop

	mu   sync.Mutex // guards the fields below and the tasks
	all  []*task
	lost int // acquisitions without a response; each may have used a delivery attempt that no consumer saw
}

// prepare creates the topic and sets the same delivery limit for both protocols.
func (t *tasks) prepare() bool {
	if t.c.w.profile.poppers+t.c.w.profile.sharers == 0 {
		return true
	}
	k := t.kafka("tasks", 93)
	defer k.close()
	return t.c.retry("creating the task topic failed", func() error {
		return k.createTopic(t.c.w.profile.partitions, t.c.w.tierSettings()...)
	}) &&
		t.c.retry("configuring the task group failed", func() error { return t.configure(k) }) &&
		t.c.retry("looking up the task topic id failed", func() error { return t.findID(k) }) &&
		t.c.w.sleep(time.Second) // every node has applied the configs by then, because no fault has started yet
}

func (t *tasks) kafka(name string, number int) *kafka {
	k := t.c.w.newKafka(name, number)
	k.topic = taskTopic
	return k
}

func (t *tasks) configure(k *kafka) error {
	response, err := k.request(k.anyNode(),
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: taskGroup,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: controller.RetryMax, Value: new(strconv.Itoa(maxAttempts - 1))},
				{Name: controller.ShareDeliveries, Value: new(strconv.Itoa(maxAttempts))},
				{Name: controller.ShareReset, Value: new("earliest")},
			},
		}}})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

func (t *tasks) findID(k *kafka) error {
	response, err := k.request(k.anyNode(),
		&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(taskTopic)}}})
	if err != nil {
		return err
	}
	found := response.(*kmsg.MetadataResponse).Topics[0]
	t.id = found.TopicID
	return kerr.ErrorForCode(found.ErrorCode)
}

func (t *tasks) start() {
	p := t.c.w.profile
	if p.poppers+p.sharers > 0 {
		t.c.running.Go(t.run)
	}
	for i := range p.poppers {
		t.c.running.Go(newPopper(t, 100+i).run)
	}
	for i := range p.sharers {
		t.c.running.Go(newSharer(t, 140+i).run)
	}
}

// run writes tasks until the faults end, waits until the group has finished them, and reads its dead letters.
func (t *tasks) run() {
	w := t.c.w
	k := t.kafka("tasks", 91)
	r := newRocket(t.c, "tasks", 92)
	defer k.close()
	defer r.close()
	defer t.drained.Store(true)
	for !t.c.over() {
		t.write(k, 1+k.rng.IntN(3))
		w.sleep(time.Duration(k.rng.Int64N(int64(400 * time.Millisecond))))
	}
	for deadline := time.Now().Add(w.profile.recoveryTimeout * 2 / 3); w.sleep(500 * time.Millisecond); {
		err := t.checkFinished(r)
		if err == nil {
			err = t.readDeadLetters(r)
		}
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			w.violate("leases: the group does not finish: %v", err)
		}
	}
}

// write sends a batch once, so that no task is stored twice.
func (t *tasks) write(k *kafka, count int) {
	var records []message.Record
	t.mu.Lock()
	for range count {
		records = append(records,
			message.Record{Value: []byte(strconv.Itoa(len(t.all))), Timestamp: time.Now().UnixMilli()})
		t.all = append(t.all, &task{number: len(t.all)})
	}
	sent := t.all[len(t.all)-count:]
	t.mu.Unlock()
	_, err := k.produce(k.rng.Int32N(t.c.w.profile.partitions), message.Build(records, message.BuildOptions{}))
	t.update(func() {
		for _, one := range sent {
			one.stored = err == nil
		}
	})
}

// update modifies the history under the lock.
func (t *tasks) update(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
}

// checkFinished returns an error unless the group's committed offsets are at the end of every queue.
func (t *tasks) checkFinished(r *rocket) error {
	queues, err := r.queues(taskTopic)
	if err == nil && len(queues) < int(t.c.w.profile.partitions) {
		err = errNoQueue
	}
	for _, q := range queues {
		err = errors.Join(err, r.with(q.Address(), func(ctx context.Context, b *client.Client) error {
			_, end, err := b.Bounds(ctx, q)
			if err != nil {
				return err
			}
			response, err := b.Call(ctx, taskRequest(remoting.QueryConsumerOffset, q))
			if err != nil {
				return err
			}
			if at := response.Reader().Int64("offset"); at != end {
				return fmt.Errorf("committed offset is %d of %d in queue %d of %s", at, end, q.Number, q.Broker)
			}
			return nil
		}))
	}
	return err
}

// readDeadLetters reads the dead letters. It returns an error while a task is neither acknowledged nor among them,
// because a route may briefly lack a broker.
func (t *tasks) readDeadLetters(r *rocket) error {
	// the topic does not exist before the first dead letter
	queues, routeErr := r.queues(image.DeadLetterTopic(taskGroup))
	dead := map[string][]int{}
	for _, q := range queues {
		for next, more := int64(0), true; more; {
			page, err := r.pull(q, next)
			if err != nil {
				return err
			}
			for i := range page.Messages {
				m := &page.Messages[i]
				dead[string(m.Body)], next = append(dead[string(m.Body)], int(m.Reconsumed)), m.Offset+1
			}
			more = len(page.Messages) > 0
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, one := range t.all {
		one.dead = dead[strconv.Itoa(one.number)]
		if one.stored && !one.acceptSent && len(one.dead) == 0 {
			return errors.Join(fmt.Errorf("task %d is neither acknowledged nor a dead letter", one.number), routeErr)
		}
	}
	return nil
}

//go:build !race

package system

import (
	"sync"
	"testing"
	"time"
)

// order tracks the progress of an orderly group.
type order struct {
	t *testing.T

	mu       sync.Mutex
	changes  int // number of membership changes
	queues   [queues]orderedQueue
	consumed int // first deliveries
	repeated int
}

type orderedQueue struct {
	next    int64            // offset after the last started message
	holder  *consumerProcess // member that started it
	busy    *consumerProcess // member that is processing a message
	since   int              // value of changes at the last rewind or reassignment
	skipped bool             // an error was already reported
}

// work is the processing time per message.
const work = 2 * time.Millisecond

// judge consumes a message and checks that it is the queue's next one and that no other member is processing the queue.
func (o *order) judge(d delivery) string {
	o.begin(d)
	<-time.After(work)
	o.mu.Lock()
	defer o.mu.Unlock()
	if q := &o.queues[d.queue]; q.busy == d.member {
		q.busy = nil
	}
	return consumed
}

func (o *order) begin(d delivery) {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := &o.queues[d.queue]
	if q.busy != nil {
		o.t.Errorf("queue %d: %s begins message %d while %s has one in hand", d.queue, d.member.name, d.offset,
			q.busy.name)
	}
	back, hands := d.offset < q.next, q.holder != nil && q.holder != d.member
	switch {
	case d.offset > q.next && !q.skipped:
		q.skipped = true
		o.t.Errorf("queue %d: %s begins message %d, the next is %d", d.queue, d.member.name, d.offset, q.next)
	case (back || hands) && q.since == o.changes:
		o.t.Errorf("queue %d: %s begins message %d after %s, the next is %d, though membership is unchanged since "+
			"the queue was reassigned",
			d.queue, d.member.name, d.offset, q.holder.name, q.next)
	}
	if back || hands {
		q.since = o.changes
	}
	if back {
		o.repeated += int(q.next - d.offset)
		o.consumed -= int(q.next - d.offset)
	}
	o.consumed++
	q.next, q.holder, q.busy = d.offset+1, d.member, d.member
}

// change notes that a member is about to join or leave.
func (o *order) change() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.changes++
}

func (o *order) done() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.consumed
}

// TestOrderly lets members of an orderly group join, leave and crash. Each queue must be consumed in order by one
// member at a time, resuming at or after the committed offset after a change.
func TestOrderly(t *testing.T) {
	t.Parallel()
	w := openForConsumers(t)
	o := &order{t: t}
	w.produce(0, 40)
	produced, joined := 40, 0
	var present []*consumerProcess
	start := func() {
		r := w.role(joined)
		r.Orderly, r.Retries = true, -1
		joined++
		o.change()
		present = append(present, join(t, r, o.judge))
	}
	start()
	start()
	for i := range *changes {
		eventually(t.Context(), t, "the group has gone on", func() bool { return o.done() >= produced-20 })
		w.produce(produced, 200)
		produced += 200
		eventually(t.Context(), t, "it is at work", func() bool { return o.done() >= produced-160 })
		switch principal := w.random.IntN(len(present)); {
		case len(present) < 2 || len(present) < 4 && i%3 == 0:
			start()
		default:
			m := present[principal]
			present = append(present[:principal], present[principal+1:]...)
			o.change()
			if i%3 == 1 {
				m.crash()
			} else {
				m.leave()
			}
		}
	}
	eventually(t.Context(), t, "everything is consumed", func() bool { return o.done() == produced })
	t.Logf("%d messages, %d of them again; %d members came, %d are left", produced, o.repeated, joined, len(present))
}

package sim

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transformer is a consume-transform-produce loop: it writes one output per input record and commits its input offset
// in the same transaction.
type transformer struct {
	*transactor
	input *consumer
}

// Groups whose offsets are committed in transactions.
const (
	// rivalGroup has no members. Two processes share one transactional id and fence each other whenever they start
	// (KIP-98).
	rivalGroup = "bookkeeping"
	// processorGroup divides the partitions among processes that each have their own transactional id (KIP-447).
	processorGroup = "assembly"
)

func newRival(l *ledger, number int) *transformer {
	return &transformer{newTransactor(l, number, rivalGroup), newConsumer(l.c, number+10, rivalGroup)}
}

// runProcessor runs a transformer that is a member of a group.
func runProcessor(l *ledger, number int, d *ownership) {
	m := newConsumerMember(l.c, number+10, d)
	t := &transformer{newTransactor(l, number, fmt.Sprint(d.group, "-", number)), m.consumer}
	defer t.kafka.close()
	m.work = t.transform
	m.run()
}

func (t *transformer) run() {
	defer t.kafka.close()
	defer t.input.kafka.close()
	w := t.l.c.w
	for !t.l.c.over() {
		t.transform(t.kafka.rng.Int32N(w.profile.partitions))
		w.sleep(time.Duration(t.kafka.rng.Int64N(int64(w.profile.think))))
	}
}

// transform processes the next records of one queue.
func (t *transformer) transform(from int32) {
	if !t.ready && !t.begin() {
		return
	}
	next, err := t.input.fetchOffset(from)
	if err != nil {
		return
	}
	next = max(next, 0)
	records, err := t.input.kafka.fetch(from, next)
	if err != nil || len(records) == 0 {
		return
	}
	x := t.open()
	var notes []string
	for _, r := range records[:min(len(records), 1+t.kafka.rng.IntN(8))] {
		notes = append(notes, inputOf(t.input.group, from, r.offset))
		next = r.offset + 1
	}
	if !t.write(x, t.kafka.rng.Int32N(ledgerPartitions), notes...) || !t.commitInput(from, next) {
		t.recover(x)
		return
	}
	if t.kafka.rng.IntN(20) == 0 {
		t.ready = false // it crashes and restarts immediately
		return
	}
	t.end(x, t.kafka.rng.IntN(4) > 0)
}

// commitInput commits an offset in the transaction.
func (t *transformer) commitInput(partition int32, offset int64) bool {
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version = 3
	r.TransactionalID = t.self.transactionalID
	r.Group = t.input.group
	r.ProducerID = t.self.producer
	r.ProducerEpoch = t.self.epoch
	if m := t.input.membership; m != nil {
		r.MemberID, r.Generation = m.id, m.generation
	}
	if t.self.v2 {
		r.Version = 5
	} else if _, err := t.retry(t.addGroup); err != nil {
		return false
	}
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, offset
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}},
	}
	unsure, err := t.retry(func() error {
		response, err := t.input.request(r)
		if err == nil {
			err = kerr.ErrorForCode(response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		}
		if err != nil {
			t.input.coordinator = ""
		}
		return err
	})
	t.bumpEpochIfUnsure(unsure)
	return err == nil
}

func (t *transformer) addGroup() error {
	r := kmsg.NewPtrAddOffsetsToTxnRequest()
	r.Version = 3
	r.TransactionalID = t.self.transactionalID
	r.ProducerID = t.self.producer
	r.ProducerEpoch = t.self.epoch
	r.Group = t.input.group
	response, err := t.request(r)
	if err != nil {
		return err
	}
	return t.checkCode(response.(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
}

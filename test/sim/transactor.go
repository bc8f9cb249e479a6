package sim

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/rocketcore/message"
)

// transactor is a Kafka producer with a transactional id. It crashes in the middle of transactions, restarts with the
// same id, and lets transactions time out.
type transactor struct {
	l      *ledger
	kafka  *kafka
	name   string
	number int // number of the last transaction
	ready  bool
	self   identity
	zombie *identity // its identity before the last crash, not used since
}

// identity is a producer's identity and state in the cluster.
type identity struct {
	transactionalID string
	// transactions version 2 (KIP-890): brokers add partitions implicitly, and each transaction has its own epoch
	v2          bool
	producer    int64
	epoch       int16
	coordinator string          // address; empty if unknown
	sequences   map[int32]int32 // next sequence number, by partition
	added       map[int32]bool  // partitions added to the transaction, for version 1
}

func newTransactor(l *ledger, number int, id string) *transactor {
	k := l.newKafka(fmt.Sprintf("transactor-%d", number), number)
	return &transactor{l: l, kafka: k, name: k.name, self: identity{transactionalID: id, v2: k.rng.IntN(2) == 0}}
}

func (t *transactor) run() {
	defer t.kafka.close()
	w := t.l.c.w
	for !t.l.c.over() {
		if t.ready || t.begin() {
			t.transact()
		}
		w.sleep(time.Duration(t.kafka.rng.Int64N(int64(w.profile.think))))
	}
	// After the faults it must complete a transaction. It then leaves one open forever.
	for done := false; !done && w.ctx.Err() == nil; t.kafka.pause() {
		if t.ready || t.begin() {
			x := t.open()
			done = t.write(x, 0, "") && t.end(x, true)
		}
	}
	if t.ready {
		t.write(t.open(), 0, "")
	}
}

// transact runs one transaction, unless the producer crashes first.
func (t *transactor) transact() {
	rng, x := t.kafka.rng, t.open()
	for range 1 + rng.IntN(3) {
		if !t.write(x, rng.Int32N(ledgerPartitions), make([]string, 1+rng.IntN(2))...) {
			t.recover(x)
			return
		}
		t.runZombie()
		switch rng.IntN(40) {
		case 0, 1, 2:
			t.crash()
			return
		case 3:
			// then continues, unaware of the timeout
			t.l.c.w.sleep(transactionTimeout + time.Duration(rng.Int64N(int64(2*time.Second))))
		}
	}
	t.end(x, rng.IntN(3) > 0)
}

// crash discards the transactor's state. Its old instance may keep running as a zombie.
func (t *transactor) crash() {
	old := t.self
	old.sequences, old.added = maps.Clone(old.sequences), maps.Clone(old.added)
	t.zombie, t.ready = &old, false
	t.l.c.w.sleep(time.Duration(t.kafka.rng.Int64N(int64(time.Second))))
}

// recover handles an error as producers do: it aborts or re-initializes.
func (t *transactor) recover(x *transaction) {
	ended := t.ready && t.kafka.rng.IntN(2) == 0 && t.end(x, false)
	// in version 1 a batch may still be in flight, so its sequence may or may not be used
	t.ready = t.ready && ended && t.self.v2
}

// runZombie lets the old instance continue its transaction after the new one has written. All of its requests must
// fail.
func (t *transactor) runZombie() {
	if t.zombie == nil {
		return
	}
	w := t.l.c.w
	self := t.self
	x := t.open()
	t.self, t.zombie = *t.zombie, nil
	partition := t.kafka.rng.Int32N(ledgerPartitions)
	if offset, err := t.produce(partition, t.l.send(x, partition, "")); err == nil {
		w.violate("%s was fenced, but a batch of epoch %d is stored on partition %d at %d", t.name, t.self.epoch,
			partition, offset)
	}
	if err := t.endOnce(true); err == nil {
		w.violate("%s was fenced, but epoch %d committed a transaction", t.name, t.self.epoch)
	}
	t.self = self
}

// open begins a transaction locally, without a request.
func (t *transactor) open() *transaction {
	t.number++
	t.self.added = map[int32]bool{}
	return t.l.open(fmt.Sprintf("%s/%d", t.name, t.number))
}

// begin initializes the transactional id, which fences its previous owner.
func (t *transactor) begin() bool {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version = 4
	r.TransactionalID = &t.self.transactionalID
	r.TransactionTimeoutMillis = int32(transactionTimeout.Milliseconds())
	response, err := t.request(r)
	if err == nil {
		result := response.(*kmsg.InitProducerIDResponse)
		if err = t.checkCode(result.ErrorCode); err == nil {
			t.self.producer = result.ProducerID
			t.self.epoch = result.ProducerEpoch
			t.self.sequences = map[int32]int32{}
			t.ready = true
		}
	}
	return err == nil
}

// request sends a request to the coordinator of the transactional id.
func (t *transactor) request(r kmsg.Request) (response kmsg.Response, err error) {
	if t.self.coordinator == "" {
		address, err := t.kafka.coordinator(transactionCoordinator, t.self.transactionalID)
		if err != nil {
			return nil, err
		}
		t.self.coordinator = address
	}
	if response, err = t.kafka.request(t.self.coordinator, r); err != nil {
		t.self.coordinator = ""
	}
	return response, err
}

// checkCode converts a coordinator's error code. After an error, the next request looks up the coordinator again.
func (t *transactor) checkCode(code int16) error {
	err := kerr.ErrorForCode(code)
	if err != nil {
		t.self.coordinator = ""
	}
	return err
}

// isFinal reports whether the producer cannot continue its transaction, because it was fenced or the transaction has
// ended.
func isFinal(err error) bool {
	for _, final := range []error{
		kerr.InvalidProducerEpoch, kerr.ProducerFenced, kerr.InvalidProducerIDMapping, kerr.InvalidTxnState,
		kerr.TransactionAbortable, kerr.UnknownProducerID,
		kerr.OutOfOrderSequenceNumber,
	} {
		if errors.Is(err, final) {
			return true
		}
	}
	return false
}

// retry retries until try succeeds, the error is final, or the producer gives up.
func (t *transactor) retry(try func() error) (unsure bool, err error) {
	for {
		if err = try(); err == nil || isFinal(err) {
			if err != nil {
				t.ready = false
			}
			return unsure, err
		}
		unsure = true
		if !t.kafka.pause() || t.kafka.rng.IntN(10) == 0 {
			return unsure, err
		}
	}
}

// write produces one record for each note. If it returns false, the outcome is unknown and the transaction cannot be
// committed.
func (t *transactor) write(x *transaction, partition int32, notes ...string) bool {
	records := t.l.send(x, partition, notes...)
	if !t.self.v2 && !t.self.added[partition] {
		if _, err := t.retry(func() error { return t.add(partition) }); err != nil {
			return false
		}
		t.self.added[partition] = true
	}
	var offset int64
	if _, err := t.retry(func() (err error) {
		offset, err = t.produce(partition, records)
		return err
	}); err != nil {
		if errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			t.l.c.w.violate("%s: an in-sequence batch on partition %d was rejected: %v", t.name, partition, err)
		}
		return false
	}
	t.self.sequences[partition] += int32(len(records))
	t.l.stored(x, partition, offset, records)
	return true
}

func (t *transactor) add(partition int32) error {
	r := kmsg.NewPtrAddPartitionsToTxnRequest()
	r.Version = 3
	r.TransactionalID = t.self.transactionalID
	r.ProducerID = t.self.producer
	r.ProducerEpoch = t.self.epoch
	r.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: ledgerTopic, Partitions: []int32{partition}}}
	response, err := t.request(r)
	if err != nil {
		return err
	}
	return t.checkCode(response.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode)
}

// produce sends a batch once.
func (t *transactor) produce(partition int32, records []message.Record) (int64, error) {
	version := int16(9)
	if t.self.v2 {
		version = 12
	}
	return t.kafka.produceAs(version, &t.self.transactionalID, partition, message.Build(records, message.BuildOptions{
		Producer: &message.Producer{
			ID: t.self.producer, Epoch: t.self.epoch, Sequence: t.self.sequences[partition],
		},
		Transactional: true,
	}))
}

// end commits or aborts a transaction. It returns false unless that was confirmed.
func (t *transactor) end(x *transaction, commit bool) bool {
	if commit {
		t.l.decide(x, requested)
	}
	unsure, err := t.retry(func() error { return t.endOnce(commit) })
	switch {
	case err == nil && commit:
		t.l.decide(x, committed)
	case err != nil && !unsure:
		t.l.decide(x, undecided) // the commit was rejected
	}
	t.ready = t.ready && err == nil
	t.bumpEpochIfUnsure(unsure)
	return err == nil
}

// bumpEpochIfUnsure makes a version 1 producer get a new epoch before its next transaction if a request of this one may
// still be in flight. Nothing else distinguishes the two transactions.
func (t *transactor) bumpEpochIfUnsure(unsure bool) { t.ready = t.ready && (t.self.v2 || !unsure) }

func (t *transactor) endOnce(commit bool) error {
	r := kmsg.NewPtrEndTxnRequest()
	r.Version = 4
	r.TransactionalID = t.self.transactionalID
	r.ProducerID = t.self.producer
	r.ProducerEpoch = t.self.epoch
	r.Commit = commit
	if t.self.v2 {
		r.Version = 5
	}
	response, err := t.request(r)
	if err != nil {
		return err
	}
	result := response.(*kmsg.EndTxnResponse)
	if err := t.checkCode(result.ErrorCode); err != nil {
		return err
	}
	if t.self.v2 {
		t.self.producer = result.ProducerID
		t.self.epoch = result.ProducerEpoch
		t.self.sequences = map[int32]int32{}
	}
	return nil
}

package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/test/harness/history"
)

const (
	// transactors is the number of transactional clients that write to one topic.
	transactors = 6
	// transactionTimeout is short, so that faults outlast transactions.
	transactionTimeout = 5 * time.Second
	// transactorTimeout is how long a client tries to finish a transaction or take over from its predecessor. franz-go
	// keeps using an unresponsive coordinator; the next client looks it up again.
	transactorTimeout = 3 * clientTimeout
	// lifetime is the maximum number of transactions per client before another client takes over its transactional id.
	lifetime = 100
)

// transactor is a transactional id across its successive clients. Each transaction appends to a few queues, reads
// others, and commits the read offsets for its own group. A client may stop at any point in a transaction; the next
// client infers the outcome from the group's offsets.
type transactor struct {
	w             *Workload
	client, group string
	topic         string
	topicID       [16]byte
	begun         int
	committed     map[int32]int64 // the group's offsets
	zombie        *unfinished     // a client that was replaced without knowing it
	responses     sync.WaitGroup  // pending produce responses, including those of closed clients
}

// unfinished is a transaction that its client may still try to commit.
type unfinished struct {
	c    *kgo.Client
	name string
}

// transact starts one transactor.
func (w *Workload) transact(name, topic string, id [16]byte) error {
	t := &transactor{
		w: w, client: w.name(name), group: w.name(name + "-group"), topic: w.name(topic), topicID: id,
		committed: map[int32]int64{},
	}
	w.log.Add(history.Event{Client: t.client, Op: history.Is, Words: history.Transactional})
	w.producers.Go(func() {
		defer t.responses.Wait()
		for !w.stopped() {
			t.note(t.runClient())
		}
		for !t.finish() {
			<-time.After(backoff)
		}
	})
	return nil
}

// note logs why a client stopped, and records a problem if the error is unexpected.
func (t *transactor) note(err error) {
	if err == nil {
		return
	}
	t.w.log.Add(history.Event{Client: t.client, Op: history.Note, Words: err.Error()})
	if !isExpected(err) {
		t.w.problem("%s: %w", t.client, err)
	}
	t.w.pause(backoff)
}

// isExpected reports whether a transactional client may fail with err during node faults, because it or part of the
// cluster was unavailable for too long.
func isExpected(err error) bool {
	for _, expected := range []error{
		errCrashed, errReplaced, context.DeadlineExceeded, kgo.ErrRecordTimeout, kerr.InvalidProducerEpoch,
		kerr.ProducerFenced,
		kerr.OperationNotAttempted, kerr.TransactionAbortable,
	} {
		if errors.Is(err, expected) {
			return true
		}
	}
	return isRetriable(err)
}

// Client failures injected by the workload.
var (
	errCrashed  = errors.New("the client crashes")
	errReplaced = errors.New("the client hangs, and another one takes its place")
)

func (t *transactor) connect() (*kgo.Client, error) {
	return kgo.NewClient(append(t.w.franzOptions(t.client), kgo.TransactionalID(t.client),
		kgo.TransactionTimeout(transactionTimeout),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(clientTimeout),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(clientTimeout/2))...)
}

// runClient runs one client until it stops.
func (t *transactor) runClient() error {
	c, err := t.connect()
	if err != nil {
		return err
	}
	if err := t.takeOver(c); err != nil {
		c.Close()
		return err
	}
	t.seek(c)
	for range 1 + rand.N(lifetime) {
		if t.w.stopped() {
			break
		}
		name, err := t.run(c)
		if errors.Is(err, errReplaced) {
			t.zombie = &unfinished{c, name}
			return err
		}
		if err != nil {
			c.Close()
			return err
		}
		t.w.pause(t.w.cfg.Pause)
	}
	c.Close()
	return nil
}

// finish completes any open transaction. It returns false if it must be retried.
func (t *transactor) finish() bool {
	c, err := t.connect()
	if err == nil {
		defer c.Close()
		err = t.takeOver(c)
	}
	t.note(err)
	if err == nil {
		t.wake()
	}
	return err == nil
}

// takeOver makes the cluster complete the previous client's transaction, and fetches the outcome.
func (t *transactor) takeOver(c *kgo.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), transactorTimeout)
	defer cancel()
	if _, _, err := c.ProducerID(ctx); err != nil {
		return fmt.Errorf("taking over: %w", err)
	}
	for p := range t.w.cfg.Partitions {
		t.w.log.Add(history.Event{
			Client: t.client, Op: history.FetchOffset, Group: t.group, Queue: partition(t.topic, p),
		})
	}
	reported, err := kadm.NewClient(c).FetchOffsets(ctx, t.group)
	if err == nil {
		err = reported.Error()
	}
	if err != nil {
		return fmt.Errorf("fetching offsets: %w", err)
	}
	for p := range t.w.cfg.Partitions {
		offset := history.None
		if at, ok := reported.Lookup(t.topic, p); ok {
			offset = at.At
		}
		t.committed[p] = max(offset, 0)
		t.w.log.Add(history.Event{
			Client: t.client, Op: history.FetchedOffset, Group: t.group, Queue: partition(t.topic, p), Offset: offset,
		})
	}
	return nil
}

// wake lets a fenced client try to commit, which must fail.
func (t *transactor) wake() {
	z := t.zombie
	if z == nil {
		return
	}
	t.zombie = nil
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	defer z.c.Close()
	if err := t.end(ctx, z.c, z.name, kgo.TryCommit); err == nil {
		t.w.problem("%s was committed by a client that had been replaced", z.name)
	}
}

// seek makes the client read two queues, each from the group's offset or a random earlier one.
func (t *transactor) seek(c *kgo.Client) {
	from := map[int32]kgo.Offset{}
	for range 2 {
		p := rand.N(t.w.cfg.Partitions)
		offset := t.committed[p]
		if rand.N(4) == 0 {
			offset = rand.N(offset + 1)
		}
		from[p] = kgo.NewOffset().At(offset)
		t.w.log.Add(history.Event{Client: t.client, Op: history.Start, Queue: partition(t.topic, p), Offset: offset})
	}
	c.AddConsumePartitions(map[string]map[int32]kgo.Offset{t.topic: from})
}

// run begins a transaction, fills it and ends it.
func (t *transactor) run(c *kgo.Client) (name string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), transactorTimeout)
	defer cancel()
	t.begun++
	name = fmt.Sprint(t.client, ".", t.begun)
	began := time.Now()
	t.w.log.Add(history.Event{Client: t.client, Op: history.Begin, Transaction: name})
	if err := c.BeginTransaction(); err != nil {
		return name, fmt.Errorf("begin: %w", err)
	}
	t.wake()
	a := &appends{t: t, c: c, name: name, to: map[int32]bool{}}
	reached := map[int32]int64{}
	a.append(ctx)
	for range rand.N(5) {
		if rand.N(3) == 0 {
			t.read(ctx, c, reached)
		} else {
			a.append(ctx)
		}
	}
	if rand.N(50) == 0 {
		return name, errCrashed
	}
	if err := a.wait(); err != nil {
		return name, fmt.Errorf("append: %w", err)
	}
	if err := t.commitOffsets(ctx, c, reached); err != nil {
		return name, fmt.Errorf("offsets: %w", err)
	}
	if t.zombie == nil && rand.N(50) == 0 {
		return name, errReplaced
	}
	how := kgo.TransactionEndTry(rand.N(5) > 0)
	if rand.N(50) == 0 { // the request is in flight and its response will be lost
		ctx, cancel := context.WithTimeout(ctx, rand.N(20*time.Millisecond))
		defer cancel()
		_ = t.end(ctx, c, name, how)
		return name, errCrashed
	}
	if err := t.end(ctx, c, name, how); err != nil {
		return name, fmt.Errorf("end: %w", err)
	}
	if how == kgo.TryCommit {
		for p, offset := range reached {
			t.committed[p] = max(t.committed[p], offset)
		}
		for p := range a.to {
			t.w.noteWrite(partition(t.topic, p), began)
		}
	}
	return name, nil
}

func (t *transactor) end(ctx context.Context, c *kgo.Client, name string, how kgo.TransactionEndTry) error {
	words := "abort"
	if how == kgo.TryCommit {
		words = "commit"
	}
	t.w.log.Add(history.Event{Client: t.client, Op: history.Try, Transaction: name, Words: words})
	err := c.EndTransaction(ctx, how)
	if err == nil {
		t.w.log.Add(history.Event{Client: t.client, Op: history.Done, Transaction: name, Words: words})
	}
	return err
}

// read polls once and updates reached.
func (t *transactor) read(ctx context.Context, c *kgo.Client, reached map[int32]int64) {
	ctx, cancel := context.WithTimeout(ctx, backoff)
	defer cancel()
	c.PollRecords(ctx, 100).EachRecord(func(r *kgo.Record) {
		t.w.arrived(t.client, history.Read, partition(r.Topic, r.Partition), r.Offset, string(r.Key), r.Value)
		reached[r.Partition] = r.Offset + 1
	})
}

// commitOffsets adds the read offsets that exceed the group's offsets to the transaction.
func (t *transactor) commitOffsets(ctx context.Context, c *kgo.Client, reached map[int32]int64) error {
	topic := kmsg.NewTxnOffsetCommitRequestTopic()
	topic.Topic, topic.TopicID = t.topic, t.topicID
	for p, offset := range reached {
		if offset <= t.committed[p] {
			continue
		}
		partitionOf := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		partitionOf.Partition, partitionOf.Offset = p, offset
		topic.Partitions = append(topic.Partitions, partitionOf)
		t.w.log.Add(history.Event{
			Client: t.client, Op: history.Commit, Group: t.group, Queue: partition(t.topic, p), Offset: offset,
		})
	}
	if len(topic.Partitions) == 0 {
		return nil
	}
	id, epoch, err := c.ProducerID(ctx)
	if err != nil {
		return err
	}
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID = t.client
	add.ProducerID = id
	add.ProducerEpoch = epoch
	add.Group = t.group
	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID = t.client
	commit.ProducerID = id
	commit.ProducerEpoch = epoch
	commit.Group = t.group
	commit.Topics = append(commit.Topics, topic)
	return t.retry(ctx, func() error {
		added, err := add.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(added.ErrorCode); err != nil {
			return err
		}
		done, err := commit.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		for _, p := range done.Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
		}
		return nil
	})
}

// retry repeats a call while its error is retriable.
func (t *transactor) retry(ctx context.Context, call func() error) error {
	for {
		err := call()
		if err == nil || ctx.Err() != nil || !isRetriable(err) {
			return err
		}
		select {
		case <-time.After(backoff):
		case <-ctx.Done():
		}
	}
}

// appends are the records of one transaction.
type appends struct {
	t       *transactor
	c       *kgo.Client
	name    string
	sent    uint64
	to      map[int32]bool
	pending sync.WaitGroup

	mu     sync.Mutex // guards failed
	failed error
}

// append sends the next record to a random queue.
func (a *appends) append(ctx context.Context) {
	a.sent++
	record := history.Record{Producer: a.name, Number: a.sent}
	p := rand.N(a.t.w.cfg.Partitions)
	log := a.t.w.log
	a.to[p] = true
	log.Add(history.Event{Client: a.t.client, Op: history.Send, Record: record})
	a.pending.Add(1)
	a.t.responses.Add(1)
	r := &kgo.Record{
		Topic: a.t.topic, Partition: p, Key: []byte(record.String()), Value: body(record, a.t.w.cfg.MaxBytes),
	}
	a.c.Produce(ctx, r, func(r *kgo.Record, err error) {
		defer a.t.responses.Done()
		defer a.pending.Done()
		if err == nil {
			log.Add(history.Event{
				Client: a.t.client, Op: history.Ack, Record: record, Queue: partition(r.Topic, r.Partition),
				Offset: r.Offset,
			})
			return
		}
		log.Add(history.Event{Client: a.t.client, Op: history.Fail, Record: record, Words: err.Error()})
		a.mu.Lock()
		defer a.mu.Unlock()
		a.failed = errors.Join(a.failed, err)
	})
}

// wait returns when all records have a response.
func (a *appends) wait() error {
	a.pending.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failed
}

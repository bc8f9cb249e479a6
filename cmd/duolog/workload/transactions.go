package workload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Transactions commits transactions of Options.Each records, spread over the topic's partitions, for Options.Time. Each
// client has its own transactional id and waits for a commit before it begins the next transaction. Latency is commit
// latency. p may be nil.
func Transactions(ctx context.Context, o Options, p *Progress) (Result, error) {
	if p == nil {
		p = NewProgress()
	}
	if o.Protocol != Kafka {
		return Result{}, fmt.Errorf("transactions require the kafka protocol, not %s", o.Protocol)
	}
	if o.Each < 1 {
		return Result{}, fmt.Errorf("records per transaction is %d, must be at least 1", o.Each)
	}
	b, err := newKafka(&o)
	if err != nil {
		return Result{}, err
	}
	defer b.close()
	if err := o.createAll(ctx, b); err != nil {
		return Result{}, err
	}
	clients := make([]transactor, max(o.Clients, 1))
	for i := range clients {
		c, err := o.transactor(ctx, i)
		if err != nil {
			return Result{}, err
		}
		defer c.client.Close()
		clients[i] = c
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &failures{stop: cancel}
	go p.awaitProgress(ctx, func(ctx context.Context) error { return b.probeWrite(ctx, o.topics()[0]) }, cancel)
	began := time.Now()
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			for ctx.Err() == nil && time.Since(began) < o.Time {
				f.note(clients[i].commit(ctx, &o, p))
			}
		})
	}
	all.Wait()
	r := o.result("transactions", p, time.Since(began), true)
	r.Transactions = p.Times.Count()
	return r, failed(ctx)
}

// transactor is a producer with a transactional id.
type transactor struct {
	client *kgo.Client
	fill   []byte
}

// transactor creates a producer and commits one transaction, so that it has a producer id before the measurement.
func (o *Options) transactor(ctx context.Context, number int) (transactor, error) {
	options := []kgo.Opt{
		kgo.TransactionalID(fmt.Sprintf("%s-%s-%d", clientID, o.Topic, number)),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
	}
	if o.OldTransactions {
		options = append(options, kgo.MaxVersions(kversion.V3_9_0()))
	}
	client, err := kgo.NewClient(o.kafka(options...)...)
	if err != nil {
		return transactor{}, err
	}
	t := transactor{client, filler(o.Size)}
	if err := t.commit(ctx, o, NewProgress()); err != nil {
		client.Close()
		return transactor{}, err
	}
	return t, nil
}

// commit writes one transaction and commits it.
func (t *transactor) commit(ctx context.Context, o *Options, p *Progress) error {
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	topics, written := o.topics(), &kgo.FirstErrPromise{}
	p.sent.Add(int64(o.Each))
	for i := range o.Each {
		t.client.Produce(ctx, &kgo.Record{Topic: topics[i%len(topics)], Value: t.fill}, written.Promise())
	}
	if err := errors.Join(t.client.Flush(ctx), written.Err()); err != nil {
		return err
	}
	began := time.Now()
	if err := t.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("commit transaction: %w", err)
	}
	p.Times.Add(time.Since(began))
	p.Records.Add(int64(o.Each))
	return nil
}

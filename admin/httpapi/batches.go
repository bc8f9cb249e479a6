package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service"
	"github.com/duolog/duolog/service/produce"
)

// batcher groups the messages of a request into as few sends per queue as their order allows.
type batcher struct {
	*store
	now     time.Time
	batches map[client.Queue][]*batch
	count   int // messages added
}

// batch is one send.
type batch struct {
	*produce.Send
	indexes []int // of its messages in the request
	bytes   int
	open    bool // more messages may join
	wait    service.Wait[produce.Sent]
}

// add appends a message to the last batch of its queue, or begins a new one.
func (b *batcher) add(q client.Queue, m *client.Outgoing) error {
	send := b.newSend(q, m, b.now)
	t, err := b.service.Router.Require(&b.caller, send.Topic)
	if err == nil {
		// A caller without permission must not learn the topic's limit.
		if err = b.service.Produce.CheckSize(send, t); err != nil {
			err = cmp.Or(b.service.Guard.Authorize(&b.caller, b.service.Guard.ToSend(&b.caller, send.Topic)...), err)
		}
	}
	if err != nil {
		return err
	}
	// Properties count toward the limit, so that a batch of small bodies stays near it too.
	next := &batch{
		Send: send, indexes: []int{b.count}, bytes: len(m.Body) + len(send.Items[0].Properties), open: send.Batchable(),
	}
	b.count++
	if all := b.batches[q]; len(all) > 0 {
		last := all[len(all)-1]
		if last.open && next.open && last.FromKafka == next.FromKafka && last.BornTime == next.BornTime &&
			last.bytes+next.bytes <= b.service.Produce.SizeLimit(t) {
			last.Batch, last.Items = true, append(last.Items, next.Items...)
			last.indexes, last.bytes = append(last.indexes, next.indexes...), last.bytes+next.bytes
			return nil
		}
	}
	b.batches[q] = append(b.batches[q], next)
	return nil
}

// flush starts all sends and then awaits them. rejected is the error of the message after the last one added, or nil.
func (b *batcher) flush(ctx context.Context, rejected error) ([]admin.Sent, error) {
	for _, all := range b.batches {
		for _, one := range all {
			one.wait = b.service.Send.Start(one.Send)
		}
	}
	results, errs := make([]admin.Sent, b.count), make([]error, b.count)
	var queues sync.WaitGroup
	for q, all := range b.batches {
		queues.Go(func() { // a forwarded send runs when it is awaited, so only one queue's sends are awaited in order
			for _, one := range all {
				sent, err := one.wait(ctx)
				for i, index := range one.indexes {
					results[index], errs[index] = admin.SentTo(q, sent.QueueOffset+int64(i)), err
				}
			}
		})
	}
	queues.Wait()
	err := cmp.Or(cmp.Or(errs...), rejected)
	if err == nil {
		return results, nil
	}
	var stored []int
	for i := range errs {
		if errs[i] == nil {
			stored = append(stored, i)
		}
	}
	err = fmt.Errorf("%w (%s already stored)", err, text.Count(len(stored), "message"))
	if n := len(stored); n > 0 && stored[n-1] >= n { // the count alone does not tell the client what to retry
		err = fmt.Errorf("%w; their indexes are %v", err, stored)
	}
	return nil, err
}

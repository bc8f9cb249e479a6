package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transaction describes a Kafka transactional id and its latest transaction.
type Transaction struct {
	ID          string                 `json:"transactionalId"`
	State       string                 `json:"state"`
	ProducerID  int64                  `json:"producerId"`
	Epoch       int16                  `json:"producerEpoch"`
	Coordinator int32                  `json:"coordinator"`
	TimeoutMS   int32                  `json:"timeoutMs"`
	Started     int64                  `json:"started,omitempty"` // milliseconds; 0 if not started
	Partitions  []TransactionPartition `json:"partitions"`
}

// TransactionPartition is a partition in a transaction. Offset commits appear as partitions of __consumer_offsets.
type TransactionPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// InProgress reports whether the transaction has started and is not yet complete.
func (t *Transaction) InProgress() bool {
	return t.State == "Ongoing" || t.State == "PrepareCommit" || t.State == "PrepareAbort"
}

// Transactions describes the given transactional ids, or all if none is given, sorted by id.
func (c *Client) Transactions(ctx context.Context, ids ...string) ([]Transaction, error) {
	if len(ids) == 0 {
		listed, err := c.admin.ListTransactions(ctx, nil, nil)
		if err != nil {
			return nil, err
		}
		for _, t := range listed.Sorted() {
			ids = append(ids, t.TxnID)
		}
	}
	all := []Transaction{}
	if len(ids) == 0 {
		return all, nil
	}
	described, err := c.admin.DescribeTransactions(ctx, ids...)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		d := described[id]
		if d.Err != nil {
			return nil, responseError(d.Err, "transactional id "+id+": "+d.Err.Error())
		}
		all = append(all, transactionOf(&d))
	}
	slices.SortFunc(all, func(a, b Transaction) int { return strings.Compare(a.ID, b.ID) })
	return all, nil
}

// OpenTransactions lists the transactions in progress.
func (c *Client) OpenTransactions(ctx context.Context) (all []Transaction, err error) {
	err = retryOnLeaderChange(ctx, electionTimeout, func() error {
		all, err = c.Transactions(ctx)
		return err
	})
	return slices.DeleteFunc(all, func(t Transaction) bool { return !t.InProgress() }), err
}

func transactionOf(d *kadm.DescribedTransaction) Transaction {
	t := Transaction{
		ID: d.TxnID, State: d.State, ProducerID: d.ProducerID, Epoch: d.ProducerEpoch, Coordinator: d.Coordinator,
		TimeoutMS: d.TimeoutMillis,
		Started:   max(d.StartTimestamp, 0), Partitions: []TransactionPartition{},
	}
	d.Topics.Each(func(topic string, partition int32) {
		t.Partitions = append(t.Partitions, TransactionPartition{topic, partition})
	})
	slices.SortFunc(t.Partitions, func(a, b TransactionPartition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return t
}

// AbortTransaction aborts the open transaction of a transactional id and fences its producer, as a new producer with
// the same id would.
func (c *Client) AbortTransaction(ctx context.Context, id string) error {
	if _, err := c.Transactions(ctx, id); err != nil { // InitProducerID would create an unknown id
		return err
	}
	for {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &id, 1
		resp, err := req.RequestWith(ctx, c.kafka)
		if err != nil {
			return err
		}
		if err = kerr.ErrorForCode(resp.ErrorCode); !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return err
		}
	}
}

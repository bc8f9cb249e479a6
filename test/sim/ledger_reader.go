package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/rocketcore/message"
)

// ledgerSource is a client that reads the ledger.
type ledgerSource interface {
	reader() string
	chance(n int) int
	// readLedger returns the records that the reader sees in a partition from an offset.
	readLedger(partition int32, from int64) (page, error)
	close()
}

// The kinds of readers, in the order of ledger.sources.
const (
	committedKind = iota
	uncommittedKind
	rocketKind
)

var ledgerKinds = [...]string{committedKind: "committed", uncommittedKind: "uncommitted", rocketKind: "rocketmq"}

// sources returns one client of each kind.
func (l *ledger) sources(number int) []ledgerSource {
	c := l.newKafka("ledger-"+ledgerKinds[committedKind], number)
	u := l.newKafka("ledger-"+ledgerKinds[uncommittedKind], number+1)
	c.isolation = readCommitted
	return []ledgerSource{
		ledgerKafka{c}, ledgerKafka{u}, ledgerRocket{newRocket(l.c, "ledger-"+ledgerKinds[rocketKind], number+2)},
	}
}

// ledgerReader reads each partition sequentially, and sometimes seeks back.
type ledgerReader struct {
	l      *ledger
	source ledgerSource
	next   [ledgerPartitions]int64
}

func newLedgerReader(l *ledger, source ledgerSource) *ledgerReader {
	return &ledgerReader{l: l, source: source}
}

func (r *ledgerReader) run() {
	defer r.source.close()
	for !r.l.c.over() {
		partition := int32(r.source.chance(ledgerPartitions))
		if next := &r.next[partition]; *next > 0 && r.source.chance(10) == 0 {
			*next = int64(r.source.chance(int(*next))) // possibly in the middle of a transaction
		}
		if p, err := r.source.readLedger(partition, r.next[partition]); err == nil {
			r.l.read(p)
			r.next[partition] = p.next
		}
		r.l.c.w.sleep(time.Duration(r.source.chance(int(r.l.c.w.profile.think))))
	}
}

// ledgerKafka reads as a Kafka consumer, with the client's isolation level.
type ledgerKafka struct{ *kafka }

func (k ledgerKafka) reader() string   { return k.name }
func (k ledgerKafka) chance(n int) int { return k.rng.IntN(n) }

func (k ledgerKafka) readLedger(partition int32, from int64) (page, error) {
	p := page{reader: k.name, uncommitted: k.isolation == readUncommitted, partition: partition, from: from, next: from}
	result, err := k.fetchBatches(partition, from)
	if err != nil {
		return p, err
	}
	batches, err := message.Split(result.RecordBatches)
	if err != nil {
		return p, err
	}
	aborted, passed := slices.Clone(result.AbortedTransactions), map[int64]bool{}
	slices.SortFunc(aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return int(a.FirstOffset - b.FirstOffset)
	})
	for _, b := range batches {
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= int64(b.LastOffset()); aborted = aborted[1:] {
			passed[aborted[0].ProducerID] = true
		}
		records, err := b.Records(message.Limits{})
		if err != nil {
			return p, err
		}
		p.next = max(p.next, int64(b.LastOffset())+1)
		if b.IsControl() {
			if isAbort(&records[0]) {
				delete(passed, b.ProducerID())
			}
			continue
		}
		if b.IsTransactional() && passed[b.ProducerID()] {
			continue
		}
		for _, r := range records {
			if at := int64(b.BaseOffset()) + int64(r.OffsetDelta); at >= from {
				p.records = append(p.records, record{offset: at, value: string(r.Value)})
			}
		}
	}
	return p, nil
}

// isAbort reports whether a control record is an abort marker.
func isAbort(r *message.Record) bool { return len(r.Key) == 4 && r.Key[3] == 0 }

// ledgerRocket reads as a RocketMQ consumer.
type ledgerRocket struct{ *rocket }

func (r ledgerRocket) reader() string   { return r.name }
func (r ledgerRocket) chance(n int) int { return r.rng.IntN(n) }

func (r ledgerRocket) readLedger(partition int32, from int64) (page, error) {
	p := page{reader: r.name, partition: partition, from: from, next: from}
	queues, err := r.queues(ledgerTopic)
	if err != nil {
		return p, err
	}
	i := slices.IndexFunc(queues, func(q client.Queue) bool { return q.Partition == partition })
	if i < 0 {
		return p, errNoQueue // its shard has no leader
	}
	found, err := r.pull(queues[i], from)
	if err != nil {
		return p, err
	}
	for j := range found.Messages {
		m := &found.Messages[j]
		p.records = append(p.records, record{offset: m.Offset, value: string(m.Body)})
		p.next = m.Offset + 1
	}
	p.next = max(p.next, found.Next)
	return p, nil
}

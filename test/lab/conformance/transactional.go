package conformance

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A copier copies records between topics in transactions, as described at copiesInTransactions, and returns the
// client's errors.
type copier func(s *stage, from, to, group string) findings

func transactionScenarios() []scenario {
	return []scenario{
		{"confluent-kafka/transactions", copiesInTransactions(func(s *stage, from, to, group string) findings {
			return s.found(s.python("", "transactions", from, to, group))
		}, `"_FENCED"`, `"_FENCED"`)},
		{"kafkajs/transactions", copiesInTransactions(func(s *stage, from, to, group string) findings {
			return s.found(s.js("", "transactions", from, to, group))
		}, `["INVALID_PRODUCER_EPOCH"]`, `["INVALID_PRODUCER_EPOCH"]`)},
		{"java/transactions", copiesInTransactions(func(s *stage, from, to, group string) findings {
			return s.found(s.java("", "transactions", from, to, group))
		}, `"ProducerFencedException"`, `"InvalidProducerEpochException"`)},
		{"sarama/transactions", copiesInTransactions(copySarama, "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH")},
		{"franz-go/transactions", copiesInTransactions(copyFranz, "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH")},
	}
}

// copiesInTransactions runs the same steps for every client. Of four records, one transaction copies two and commits
// the group's offset, and the next copies the rest and aborts. A second producer with the same transactional id then
// starts while the first has an uncommitted "fenced" record, and commits "second". Finally, a producer writes "late"
// until its transaction times out, and its replacement commits "after". fenced and late are the errors expected by the
// fenced and the timed-out producer.
func copiesInTransactions(copies copier, fenced, late string) func(*stage) {
	return func(s *stage) {
		from := s.newTopic("from", 1)
		to := s.newTopic("to", 2)
		group := s.own("group")
		var records []*kgo.Record
		for i := range 4 {
			records = append(records, &kgo.Record{Topic: from, Value: fmt.Append(nil, i)})
		}
		s.write(s.runner.kafka, records...)
		s.expect(copies(s, from, to, group), "fenced", fenced, "late", late)
		s.equal("the group's offsets", s.offsets(group), map[string]int64{from + "/0": 2})
		s.awaitValues("committed records", to, kgo.ReadCommitted(),
			[2][]string{{"0", "second", "after"}, {"1", "second", "after"}})
		everything := s.follow(to, kgo.FetchIsolationLevel(kgo.ReadUncommitted()))
		s.eventually("all records", [2][]string{
			{"0", "2", "fenced", "second", "late", "after"}, {"1", "3", "fenced", "second", "late", "after"},
		},
			func() (any, error) {
				var got [2][]string
				for _, r := range everything() {
					got[r.Partition] = append(got[r.Partition], string(r.Value))
				}
				for i := range got {
					got[i] = slices.Compact(got[i]) // the number of "late" records varies
				}
				return got, nil
			})
	}
}

// pace is the write interval of the producer whose transaction must time out.
const pace = 100 * time.Millisecond

func copyFranz(s *stage, from, to, group string) findings {
	opts := func(id string, timeout time.Duration) []kgo.Opt {
		return []kgo.Opt{
			kgo.SeedBrokers(s.runner.kafka), kgo.TransactionalID(id), kgo.TransactionTimeout(timeout),
			kgo.RecordPartitioner(kgo.ManualPartitioner()),
		}
	}
	begin := func(id string, timeout time.Duration) *kgo.Client {
		client := s.franz(opts(id, timeout)...)
		s.check(client.BeginTransaction(), "franz-go begins")
		return client
	}
	put := func(client *kgo.Client, value string) error {
		return client.ProduceSync(s.ctx, &kgo.Record{Topic: to, Value: []byte(value)},
			&kgo.Record{Topic: to, Partition: 1, Value: []byte(value)}).FirstErr()
	}
	first, err := kgo.NewGroupTransactSession(append(opts(group, time.Minute), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(from),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	s.check(err, "franz-go's session")
	s.atEnd(first.Close)
	s.check(first.Begin(), "franz-go begins")
	for i, commit := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		for partition := range int32(2) {
			fetched := first.PollRecords(s.ctx, 1)
			s.check(fetched.Err(), "franz-go reads")
			value := fetched.Records()[0].Value
			s.equal("the record read", string(value), fmt.Sprint(2*i+int(partition)))
			s.check(first.ProduceSync(s.ctx, &kgo.Record{Topic: to, Partition: partition, Value: value}).FirstErr(),
				"franz-go writes")
		}
		committed, err := first.End(s.ctx, commit)
		s.check(err, "franz-go ends a transaction")
		s.equal("franz-go has committed", committed, bool(commit))
		s.check(first.Begin(), "franz-go begins again")
	}
	s.check(put(first.Client(), "fenced"), "franz-go writes before being fenced")
	second := begin(group, time.Minute)
	s.check(put(second, "second"), "franz-go's second producer writes")
	s.check(second.EndTransaction(s.ctx, kgo.TryCommit), "franz-go's second producer commits")
	_, err = first.End(s.ctx, kgo.TryCommit)
	found := findings{"fenced": franzError(err)}

	late := begin(group+"-late", time.Second)
	err = put(late, "late")
	s.check(err, "franz-go writes in time")
	for ; err == nil; err = put(late, "late") {
		time.Sleep(pace)
	}
	found["late"] = franzError(err)
	after := begin(group+"-late", time.Minute)
	s.check(put(after, "after"), "franz-go writes after the timeout")
	s.check(after.EndTransaction(s.ctx, kgo.TryCommit), "franz-go commits after the timeout")
	return found
}

// franzError returns the Kafka protocol name of an error, if it has one.
func franzError(err error) string {
	if known := (*kerr.Error)(nil); errors.As(err, &known) {
		return known.Message
	}
	return fmt.Sprint(err)
}

func copySarama(s *stage, from, to, group string) findings {
	open := func(id string, timeout time.Duration) sarama.SyncProducer {
		config := saramaConfig()
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Producer.Idempotent = true
		config.Net.MaxOpenRequests = 1
		config.Producer.Partitioner, config.Producer.Return.Successes = sarama.NewManualPartitioner, true
		config.Producer.Transaction.ID, config.Producer.Transaction.Timeout = id, timeout
		producer, err := sarama.NewSyncProducer([]string{s.runner.kafka}, config)
		s.check(err, "sarama's producer")
		s.atEnd(func() { _ = producer.Close() }) // some producers repeat an error that was already checked
		s.check(producer.BeginTxn(), "sarama begins")
		return producer
	}
	put := func(producer sarama.SyncProducer, values ...string) error {
		var messages []*sarama.ProducerMessage
		for partition, value := range values {
			messages = append(messages,
				&sarama.ProducerMessage{Topic: to, Partition: int32(partition), Value: sarama.StringEncoder(value)})
		}
		return producer.SendMessages(messages)
	}
	offset := func(o int64) map[string][]*sarama.PartitionOffsetMetadata {
		return map[string][]*sarama.PartitionOffsetMetadata{from: {{Offset: o, LeaderEpoch: -1}}}
	}
	first := open(group, time.Minute)
	s.check(put(first, "0", "1"), "sarama writes")
	s.check(first.AddOffsetsToTxn(offset(2), group), "sarama adds offsets")
	s.check(first.CommitTxn(), "sarama commits")
	s.check(first.BeginTxn(), "sarama begins again")
	s.check(put(first, "2", "3"), "sarama writes records to abort")
	s.check(first.AddOffsetsToTxn(offset(4), group), "sarama adds offsets that it aborts")
	s.check(first.AbortTxn(), "sarama aborts")
	s.check(first.BeginTxn(), "sarama begins a third time")
	s.check(put(first, "fenced", "fenced"), "sarama writes before being fenced")
	second := open(group, time.Minute)
	s.check(put(second, "second", "second"), "sarama's second producer writes")
	s.check(second.CommitTxn(), "sarama's second producer commits")
	found := findings{"fenced": saramaError(first.CommitTxn())}

	late := open(group+"-late", time.Second)
	err := put(late, "late", "late")
	s.check(err, "sarama writes in time")
	for ; err == nil; err = put(late, "late", "late") {
		time.Sleep(pace)
	}
	found["late"] = saramaError(err)
	after := open(group+"-late", time.Minute)
	s.check(put(after, "after", "after"), "sarama writes after the timeout")
	s.check(after.CommitTxn(), "sarama commits after the timeout")
	return found
}

// saramaError returns the Kafka protocol name of an error, if it has one.
func saramaError(err error) string {
	if messages := (sarama.ProducerErrors)(nil); errors.As(err, &messages) {
		err = messages[0].Err
	}
	if code := sarama.ErrNoError; errors.As(err, &code) {
		return franzError(kerr.ErrorForCode(int16(code)))
	}
	return fmt.Sprint(err)
}

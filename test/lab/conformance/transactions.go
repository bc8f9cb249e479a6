package conformance

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// springTransactions is the number of transactions that Spring begins. It aborts every third.
const springTransactions = 9

// springInTransaction writes to two partitions per transaction with Spring's KafkaTemplate. An exception aborts some
// transactions.
func springInTransaction(s *stage) {
	topic := s.newTopic("orders", 2)
	s.must("", "java", s.launcher(s.runner.programs.spring+":"+s.runner.installed.Spring+"/*", "InTransaction",
		s.runner.kafka, topic, fmt.Sprint(springTransactions))...)
	var all, committed [2][]string
	for i := range springTransactions {
		for partition, place := range []string{"first", "second"} {
			record := fmt.Sprint(i, " ", place)
			all[partition] = append(all[partition], record)
			if i%3 != 2 {
				committed[partition] = append(committed[partition], record)
			}
		}
	}
	s.awaitValues("committed records", topic, kgo.ReadCommitted(), committed)
	s.awaitValues("all records", topic, kgo.ReadUncommitted(), all)
}

// awaitValues waits until consumers with the isolation level see these values in a two-partition topic.
func (s *stage) awaitValues(description, topic string, level kgo.IsolationLevel, want [2][]string) {
	records := s.follow(topic, kgo.FetchIsolationLevel(level))
	s.eventually(description, want, func() (any, error) {
		var got [2][]string
		for _, r := range records() {
			got[r.Partition] = append(got[r.Partition], string(r.Value))
		}
		return got, nil
	})
}

// flinkRecords is the number of records that Flink copies. Copying takes several seconds and so spans several
// transactions.
const flinkRecords = 1500

// flinkExactlyOnce copies a topic with Flink. The job fails once during a transaction and resumes from its last
// checkpoint.
func flinkExactlyOnce(s *stage) {
	from := s.newTopic("from", 1)
	to := s.newTopic("to", 1)
	records := make([]*kgo.Record, flinkRecords)
	for i := range records {
		records[i] = &kgo.Record{Topic: from, Value: fmt.Append(nil, i)}
	}
	s.write(s.runner.kafka, records...)
	opens := []string{
		"--add-opens", "java.base/java.util=ALL-UNNAMED", "--add-opens", "java.base/java.lang=ALL-UNNAMED",
	}
	r := s.must("", "java", append(opens, s.launcher(s.runner.programs.flink+":"+s.runner.installed.Flink+"/*",
		"ExactlyOnce", s.runner.kafka, from, to)...)...)
	s.expect(s.found(r), "failures", "1")
	copied := s.follow(to, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	s.eventually("records that Flink has committed", flinkRecords, func() (any, error) { return len(copied()), nil })
	for i, r := range copied() {
		s.equal(fmt.Sprint("record ", i), string(r.Value), fmt.Sprint(i))
	}
	everything := s.follow(to)
	s.eventually("aborted records exist", true, func() (any, error) { return len(everything()) > flinkRecords, nil })
}

package conformance

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A kafkaClient is a client that can produce and consume sample records.
type kafkaClient struct {
	name   string
	codecs []string // supported compression codecs
	// write produces records and returns them with their assigned offsets, or nil if the client does not report
	// offsets.
	write func(s *stage, records []record) []record
	// read consumes n records as a group member and commits.
	read func(s *stage, group string, n int, topics []string) []record
}

var allCodecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// sampleCount is the number of records in each topic of an exchange.
const sampleCount = 42

// kafkaClients returns all clients that take part in the exchanges.
func kafkaClients() []kafkaClient {
	return []kafkaClient{
		{"sarama", allCodecs, writeSarama, readSarama},
		{"franz-go", allCodecs, writeFranz, readFranz},
		{"confluent-kafka", allCodecs, writePython, readPython},
		{"kafkajs", []string{"none", "gzip", "snappy"}, writeJS, readJS},
		{"java", allCodecs, writeJava, readJava},
	}
}

// exchanges returns two scenarios per client. In one, the client produces with each codec and franz-go consumes. In the
// other, another client produces with each codec and the client consumes as a group member and commits.
func exchanges() []scenario {
	var list []scenario
	for _, speaker := range kafkaClients() {
		list = append(list,
			scenario{speaker.name + "/writes", func(s *stage) { s.writes(speaker) }},
			scenario{speaker.name + "/reads", func(s *stage) { s.reads(speaker) }})
	}
	return list
}

// filteredReads check that each client receives only the records that match its group's filter.
func filteredReads() []scenario {
	var list []scenario
	for _, speaker := range kafkaClients() {
		list = append(list, scenario{speaker.name + "/filtered", func(s *stage) { s.filtered(speaker) }})
	}
	return list
}

func (s *stage) filtered(r kafkaClient) {
	all, topics := s.samplesIn(r.codecs)
	writeFranz(s, all)
	group := s.own("group")
	const expression = "h1 STARTSWITH 'value-' OR KEYS = 'key-0'"
	s.must("", s.runner.binary, "group", "alter", group, "--config", "consumer.filter="+expression, "--bootstrap",
		s.runner.kafka)
	want := slices.DeleteFunc(all, func(w record) bool {
		return len(w.Headers) < 2 && (w.Key == nil || *w.Key != "key-0")
	})
	s.sameRecords("read by "+r.name, r.read(s, group, len(want), topics), want)
}

func (s *stage) writes(w kafkaClient) {
	want, topics := s.samplesIn(w.codecs)
	if reported := w.write(s, want); reported != nil {
		s.sameRecords("offsets reported to "+w.name, reported, want)
	}
	s.sameRecords("written by "+w.name, s.fetchAll(len(want), topics...), want)
}

func (s *stage) reads(r kafkaClient) {
	author := writeFranz
	if r.name == "franz-go" {
		author = writeSarama
	}
	want, topics := s.samplesIn(r.codecs)
	author(s, want)
	group := s.own("group")
	s.sameRecords("read by "+r.name, r.read(s, group, len(want), topics), want)
	s.committed(group, want)
}

// samplesIn creates a topic and sample records for each codec.
func (s *stage) samplesIn(codecs []string) (records []record, topics []string) {
	for _, codec := range codecs {
		topic := s.newTopic(codec, samplePartitions)
		records, topics = append(records, samples(topic, codec, sampleCount)...), append(topics, topic)
	}
	return records, topics
}

// fetchAll reads n records of topics without a group.
func (s *stage) fetchAll(n int, topics ...string) []record {
	client := s.franz(kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	return s.poll(client, n)
}

// committed asserts that the group has committed past all of the records.
func (s *stage) committed(group string, records []record) {
	want := map[string]int64{}
	for _, r := range records {
		want[fmt.Sprintf("%s/%d", r.Topic, r.Partition)] = r.Offset + 1
	}
	s.equal("committed offsets of "+group, s.offsets(group), want)
}

// offsets returns a group's committed offsets, keyed by "topic/partition".
func (s *stage) offsets(group string) map[string]int64 {
	fetched, err := s.admin().FetchOffsets(s.ctx, group)
	s.check(err, "the offsets of %s", group)
	got := map[string]int64{}
	fetched.Each(func(o kadm.OffsetResponse) { got[fmt.Sprintf("%s/%d", o.Topic, o.Partition)] = o.At })
	return got
}

func writePython(s *stage, records []record) []record {
	return s.decodeLines(s.python(encodeLines(records), "write").stdout)
}

func readPython(s *stage, group string, n int, topics []string) []record {
	args := append([]string{group, strconv.Itoa(n), "range,roundrobin"}, topics...)
	return s.decodeLines(s.python("", "read", args...).stdout)
}

// writeJS produces with kafkajs, which reports only base offsets.
func writeJS(s *stage, records []record) []record {
	f := s.found(s.js(encodeLines(records), "write"))
	for codec, batch := range byCodec(records) {
		topic := batch[0].Topic
		s.expect(f, codec, fmt.Sprintf(`[["%s",0,0,"0"],["%s",1,0,"0"],["%s",2,0,"0"]]`, topic, topic, topic))
	}
	return nil
}

func readJS(s *stage, group string, n int, topics []string) []record {
	return s.decodeLines(s.js("", "read", append([]string{group, strconv.Itoa(n)}, topics...)...).stdout)
}

func writeJava(s *stage, records []record) []record {
	return s.decodeLines(s.java(encodeLines(records), "write").stdout)
}

func readJava(s *stage, group string, n int, topics []string) []record {
	args := slices.Concat([]string{group, strconv.Itoa(n), "RangeAssignor", ""}, topics)
	return s.decodeLines(s.java("", "read", args...).stdout)
}

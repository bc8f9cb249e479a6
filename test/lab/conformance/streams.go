package conformance

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Topic names hard-coded in Kafka's word count example.
const (
	streamsInput  = "streams-plaintext-input"
	streamsOutput = "streams-wordcount-output"
)

// streamsProperties make the example commit often and its group detect a killed member quickly.
const streamsProperties = `bootstrap.servers=%s
application.id=%s
state.dir=%s
processing.guarantee=%s
commit.interval.ms=200
session.timeout.ms=6000
heartbeat.interval.ms=1500
`

// streamsKills is the number of times the program is killed during exactly-once processing.
const streamsKills = 10

// streamsWordCount runs the Kafka Streams word count with each processing guarantee. The program is killed and its
// state directory deleted, and the restarted program must restore the counts from the changelog.
func streamsWordCount(s *stage) {
	_, err := s.admin().CreateTopics(s.ctx, 1, 1, nil, streamsInput, streamsOutput)
	s.check(err, "create the topics of the example")
	produced := map[string]int64{}
	atLeastOnce(s, produced)
	exactlyOnce(s, produced)
}

// atLeastOnce kills the program only when it is idle, because words would otherwise be counted twice.
func atLeastOnce(s *stage, produced map[string]int64) {
	w := s.countWords("at_least_once", produced)
	w.produce("all streams lead to kafka", "hello kafka streams", "join kafka summit")
	w.begin()
	w.program.expect("the counts of words", maps.Clone(produced), w.latest)
	// Words pass through a repartition topic.
	w.program.expect("committed offsets", map[string]int64{
		streamsInput + "/0": 3, w.id + "-KSTREAM-AGGREGATE-STATE-STORE-0000000003-repartition/0": 11,
	}, func() (any, error) { return s.offsets(w.id), nil })
	w.program.kill()
	s.check(os.RemoveAll(w.state), "delete the state directory")
	w.produce("hello again kafka", "all is well")
	w.begin()
	w.program.expect("the counts of words after the program was killed", produced, w.latest)
	w.end()
}

// exactlyOnce kills the program repeatedly while lines arrive. A read_committed consumer must see each count of each
// word once, in order.
func exactlyOnce(s *stage, produced map[string]int64) {
	w := s.countWords("exactly_once_v2", produced)
	for kill := range streamsKills {
		w.begin()
		before := len(w.output())
		w.program.expect(fmt.Sprint("new counts before kill ", kill+1), true, func() (any, error) {
			w.produce(strings.Repeat("to be or not to be ", 20), fmt.Sprint("kill ", kill))
			return len(w.output()) > before, nil
		})
		w.program.kill()
		if kill == streamsKills/2 { // the open transaction is orphaned and times out
			s.check(os.RemoveAll(w.state), "delete the state directory")
		}
	}
	w.begin()
	w.program.expect("the counts of words after all kills", produced, w.latest)
	next := map[string]int64{}
	for i, r := range w.output() {
		word := string(r.Key)
		next[word]++
		if got, err := count(r); err != nil || got != next[word] {
			s.fatal("record %d of what is committed has the count %d of %q, expected %d (%v)", i, got, word, next[word],
				err)
		}
	}
	w.end()
}

// wordCount runs the example with one guarantee. It counts all words in the topic, including those written before it
// started.
type wordCount struct {
	s         *stage
	id, state string
	conf      string // file path
	produced  map[string]int64
	input     *kgo.Client
	output    func() []*kgo.Record // returns the records committed so far
	program   *companion
}

// countWords prepares the example. produced holds the word counts already in the topic, and produce updates it.
func (s *stage) countWords(guarantee string, produced map[string]int64) *wordCount {
	w := &wordCount{
		s: s, id: s.own(guarantee), state: filepath.Join(s.dir, guarantee), produced: produced, input: s.franz(),
	}
	w.conf = s.file(guarantee+".properties", fmt.Sprintf(streamsProperties, s.runner.kafka, w.id, w.state, guarantee))
	ends, err := s.admin().ListEndOffsets(s.ctx, streamsOutput)
	s.check(err, "list end offsets of %s", streamsOutput)
	begin, _ := ends.Lookup(streamsOutput, 0)
	all := s.follow(streamsOutput, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	w.output = func() []*kgo.Record {
		records := all()
		from := slices.IndexFunc(records, func(r *kgo.Record) bool { return r.Offset >= begin.Offset })
		if from < 0 {
			return nil
		}
		return records[from:]
	}
	return w
}

func (w *wordCount) begin() {
	w.program = w.s.launchJVM("streams", "org.apache.kafka.streams.examples.wordcount.WordCountDemo", w.conf)
}

// end stops the program and checks the topics that it created.
func (w *wordCount) end() {
	w.program.kill()
	topics, err := w.s.admin().ListTopics(w.s.ctx)
	w.s.check(err, "list topics")
	changelogs := 0
	for _, topic := range topics.Names() {
		if strings.HasPrefix(topic, w.id) && strings.HasSuffix(topic, "-changelog") {
			w.s.compacted(topic)
			changelogs++
		}
	}
	w.s.equal("changelog topics of the program", changelogs, 1)
}

// produce writes input lines for the program.
func (w *wordCount) produce(lines ...string) {
	records := make([]*kgo.Record, len(lines))
	for i, line := range lines {
		records[i] = &kgo.Record{Topic: streamsInput, Value: []byte(line)}
		for word := range strings.FieldsSeq(line) {
			w.produced[word]++
		}
	}
	w.s.check(w.input.ProduceSync(w.s.ctx, records...).FirstErr(), "write lines")
}

// latest returns the latest count of each word.
func (w *wordCount) latest() (any, error) {
	latest := map[string]int64{}
	for _, r := range w.output() {
		number, err := count(r)
		if err != nil {
			return nil, err
		}
		latest[string(r.Key)] = number
	}
	return latest, nil
}

// count decodes the count in an output record.
func count(r *kgo.Record) (int64, error) {
	if len(r.Value) != 8 {
		return 0, fmt.Errorf("the count of %q is %q, which is not a 64-bit integer", r.Key, r.Value)
	}
	return int64(binary.BigEndian.Uint64(r.Value)), nil
}

// write produces records to a broker. Records may specify their partition.
func (s *stage) write(broker string, records ...*kgo.Record) {
	client := s.franz(kgo.SeedBrokers(broker))
	s.check(client.ProduceSync(s.ctx, records...).FirstErr(), "write to %s", records[0].Topic)
}

// follow consumes a topic from the beginning. The returned function returns all records received so far.
func (s *stage) follow(topic string, opts ...kgo.Opt) func() []*kgo.Record {
	return s.followAt(s.runner.kafka, topic, opts...)
}

package migration

import (
	"encoding/binary"
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Topic names that are fixed in Kafka's word count example.
const (
	streamsInput  = "streams-plaintext-input"
	streamsOutput = "streams-wordcount-output"
)

const streamsProperties = `bootstrap.servers=%s
application.id=words
state.dir=%s
processing.guarantee=exactly_once_v2
commit.interval.ms=200
session.timeout.ms=6000
heartbeat.interval.ms=1500
`

// wordCount runs the word count example of Kafka Streams with exactly-once processing.
type wordCount struct {
	*lab
	produced map[string]int64
}

func (w *wordCount) start(address, name string) (stop func()) {
	_, stop = w.java(name, "400m", "org.apache.kafka.streams.examples.wordcount.WordCountDemo",
		fmt.Sprintf(streamsProperties, address, w.dir+"/"+name))
	return stop
}

func (w *wordCount) produce(k *kgo.Client, line string) {
	check(k.ProduceSync(w.ctx, &kgo.Record{Topic: streamsInput, Value: []byte(line)}).FirstErr())
	for word := range strings.FieldsSeq(line) {
		w.produced[word]++
	}
}

// counts returns the latest count of each word, and checks that no count was skipped or repeated.
func (w *wordCount) counts(address string) map[string]int64 {
	counts := map[string]int64{}
	for _, r := range w.records(address, streamsOutput, kgo.ReadCommitted()) {
		if word := string(r.Key); !r.Attrs.IsControl() {
			counts[word]++
			got := int64(binary.BigEndian.Uint64(r.Value))
			require(got == counts[word], "offset %d counts %q %d times, want %d", r.Offset, word, got, counts[word])
		}
	}
	return counts
}

func (w *wordCount) expectAll(address string) {
	w.eventually(func() {
		counts := w.counts(address)
		require(maps.Equal(counts, w.produced), "the word counts are %v, want %v", counts, w.produced)
	})
	w.logf("the Streams application continued its counts without a gap or a repetition, to be=%d", w.produced["be"])
}

package conformance

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// compactionSettings make a topic compact quickly and drop tombstones immediately.
var compactionSettings = map[string]string{
	"cleanup.policy": "compact", "segment.ms": "500", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "0",
}

// compactedTopic writes ten keys five times, deletes two of them, and waits until only the latest record of each key
// remains, at its original offset. It keeps writing tick records, because Apache Kafka compacts a topic again only
// after a write.
func compactedTopic(s *stage) {
	topic, settings := s.own("values"), map[string]*string{}
	for name, value := range compactionSettings {
		settings[name] = &value
	}
	_, err := s.admin().CreateTopic(s.ctx, 1, 1, settings, topic)
	s.check(err, "create %s", topic)
	const keys, rounds = 10, 5
	var records []*kgo.Record
	var left []string
	for i := range keys * rounds {
		records = append(records,
			&kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "key-%d", i%keys), Value: fmt.Appendf(nil, "value-%d", i)})
		if i >= keys*(rounds-1)+2 {
			left = append(left, fmt.Sprintf("%d key-%d value-%d", i, i%keys, i))
		}
	}
	for i := range 2 {
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "key-%d", i)})
	}
	s.write(s.runner.kafka, records...)

	client, ticks := s.franz(), 0
	s.eventually("kcat output for the compacted topic", left, func() (any, error) {
		if err := client.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Key: []byte("tick"), Value: []byte("…")}).
			FirstErr(); err != nil {
			return nil, err
		}
		ticks++
		return withoutTicks(s.mustKcat("", "-C", "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q", "-f",
			"%o %k %s\n")), nil
	})
	out := s.mustTool("consumer.ConsoleConsumer", "--topic", topic, "--from-beginning", "--max-messages",
		fmt.Sprint(len(left)),
		"--formatter-property", "print.offset=true", "--formatter-property", "print.key=true", "--formatter-property",
		"key.separator= ")
	s.equal("console consumer output", withoutTicks(strings.ReplaceAll(out, "Offset:", "")), left)

	ends, err := s.admin().ListEndOffsets(s.ctx, topic)
	s.check(err, "list end offsets of %s", topic)
	end, _ := ends.Lookup(topic, 0)
	s.equal("log end offset", end.Offset, int64(len(records)+ticks))
}

// withoutTicks returns a consumer's output lines without the tick records that trigger compaction.
func withoutTicks(text string) []string {
	var lines []string
	for line := range strings.Lines(text) {
		if !strings.Contains(line, " tick ") {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// record is a test record that clients produce and consume. Drivers read and write it as one JSON line.
type record struct {
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	Offset    int64       `json:"offset"` // unset when written
	Key       *string     `json:"key"`
	Value     *string     `json:"value"`
	Headers   [][]*string `json:"headers"` // name and value
	Timestamp int64       `json:"timestamp"`
	Codec     string      `json:"codec,omitempty"` // codec to produce with; not compared
}

func (r record) String() string {
	line, err := json.Marshal(r)
	if err != nil {
		panic(err) // strings and numbers always marshal
	}
	return string(line)
}

// sampleTime is the timestamp of the first sample, in ms.
const sampleTime = 1_760_000_000_000

// samplePartitions is the partition count of a sample topic.
const samplePartitions = 3

// samples returns n records spread round-robin over a topic's partitions. They vary in size, include non-ASCII text,
// and come with and without keys, values and headers.
func samples(topic, codec string, n int) []record {
	records := make([]record, n)
	counts := [samplePartitions]int64{}
	for i := range records {
		r := record{
			Topic: topic, Partition: int32(i % samplePartitions), Timestamp: sampleTime + int64(i),
			Headers: [][]*string{}, Codec: codec,
		}
		r.Offset = counts[r.Partition]
		counts[r.Partition]++
		if i%5 != 1 {
			r.Key = text("key-%d", i)
		}
		switch {
		case i%7 == 2:
			r.Value = nil
		case i%7 == 3:
			r.Value = text("")
		case i%7 == 4:
			r.Value = text("%d %s", i, strings.Repeat("long ", 2000))
		default:
			r.Value = text("Wert-%d grüßt 世界", i)
		}
		for h := range i % 3 {
			r.Headers = append(r.Headers, []*string{text("h%d", h), text("value-%d-%d", i, h)})
		}
		records[i] = r
	}
	return records
}

func text(format string, args ...any) *string {
	t := fmt.Sprintf(format, args...)
	return &t
}

// encodeLines encodes records as driver input.
func encodeLines(records []record) string {
	var b strings.Builder
	for _, r := range records {
		b.WriteString(r.String())
		b.WriteByte('\n')
	}
	return b.String()
}

// byCodec groups records by codec.
func byCodec(records []record) map[string][]record {
	split := map[string][]record{}
	for _, r := range records {
		split[r.Codec] = append(split[r.Codec], r)
	}
	return split
}

// decodeLines decodes driver output, ignoring lines that are not JSON objects.
func (s *stage) decodeLines(text string) []record {
	var records []record
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "{") {
			continue
		}
		var r record
		s.check(json.Unmarshal([]byte(line), &r), "parse driver record: %s", line)
		records = append(records, r)
	}
	return records
}

// sameRecords compares consumed and produced records. Order matters only within a partition.
func (s *stage) sameRecords(description string, got, want []record) {
	if len(got) != len(want) {
		s.fatal("%s: expected %d records, got %d", description, len(want), len(got))
	}
	byPlace := func(records []record) []record {
		sorted := slices.Clone(records)
		for i := range sorted {
			sorted[i].Codec = ""
		}
		slices.SortStableFunc(sorted, func(a, b record) int {
			if c := strings.Compare(a.Topic, b.Topic); c != 0 {
				return c
			}
			return int(a.Partition - b.Partition)
		})
		return sorted
	}
	g := byPlace(got)
	w := byPlace(want)
	for i := range w {
		if g[i].String() != w[i].String() {
			s.fatal("%s: expected the record\n%s\ngot\n%s", description, clip(w[i].String()), clip(g[i].String()))
		}
	}
}
